# Prometheus on http://127.0.0.1:9090 and Grafana on http://127.0.0.1:3000 for the cluster on this machine:
#
#   docker compose up
#
# Anonymous users can view. To edit a dashboard, sign in as admin with the password admin.
#
# Both containers use the host's network, because the members listen on loopback only. That works on Linux, and in
# Docker Desktop with "Enable host networking" (Settings, Resources, Network). Without host networking:
#
#   - in prometheus/targets.json, replace 127.0.0.1 with host.docker.internal
#   - in grafana/provisioning/datasources/prometheus.yml, set `url: http://prometheus:9090`
#   - below, replace each network_mode with `ports: ['9090:9090']` or `ports: ['3000:3000']`, and 127.0.0.1 with 0.0.0.0
services:
  prometheus:
    image: prom/prometheus:v3.5.0
    network_mode: host
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --web.listen-address=127.0.0.1:9090
    volumes:
      - ./prometheus:/etc/prometheus:ro
  grafana:
    image: grafana/grafana:12.0.0
    network_mode: host
    environment:
      GF_SERVER_HTTP_ADDR: 127.0.0.1
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/kvorum/dashboards/cluster.json
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ./grafana/dashboards:/etc/kvorum/dashboards:ro
