# Prometheus on http://127.0.0.1:9090 and Grafana on http://127.0.0.1:3000 for the cluster on this machine:
#
#   docker compose up
#
# Anonymous users can view. To edit a dashboard, sign in as admin with the password below.
#
# Both containers use the host's network, because the members listen on loopback only. That works with Docker Engine on
# Linux, and in Docker Desktop with "Enable host networking" (Settings, Resources, Network). `kvorum dashboards --up`
# runs the same images and settings without that requirement.
#
# label=disable lets the containers read their mounts under SELinux. The mount option z would relabel your files instead,
# including the certificates of a TLS cluster.
services:
  prometheus:
    image: prom/prometheus:v3.17.0
    network_mode: host
    security_opt:
      - label=disable
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --web.listen-address=127.0.0.1:9090
    volumes:
      - ./prometheus:/etc/prometheus:ro
  grafana:
    image: grafana/grafana:13.3.3
    network_mode: host
    security_opt:
      - label=disable
    environment:
      GF_SERVER_HTTP_ADDR: 127.0.0.1
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?set it, or write this file with kvorum dashboards --out}
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/kvorum/dashboards/cluster.json
      GF_DASHBOARDS_MIN_REFRESH_INTERVAL: 1s
      # No telemetry, update checks or downloads. Prometheus has none to turn off.
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_ANALYTICS_FEEDBACK_LINKS_ENABLED: "false"
      GF_NEWS_NEWS_FEED_ENABLED: "false"
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
      GF_PLUGINS_PREINSTALL_AUTO_UPDATE: "false"
      GF_PLUGINS_PUBLIC_KEY_RETRIEVAL_DISABLED: "true"
      GF_SECURITY_DISABLE_GRAVATAR: "true"
      GF_SNAPSHOTS_EXTERNAL_ENABLED: "false"
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ./grafana/dashboards:/etc/kvorum/dashboards:ro
