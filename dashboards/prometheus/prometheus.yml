# Scrapes every member of one kvorum (or etcd) cluster. The job is named etcd and the targets have a `cluster` label, so
# that etcd's own dashboards and alert rules work unmodified. The member addresses are in targets.json, which Prometheus
# reloads when it changes.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - rules/*.yml

scrape_configs:
  - job_name: etcd
    # With TLS (--cert-file), set scheme: https and tls_config: { ca_file, cert_file, key_file }. Alternatively, serve
    # the metrics without TLS (--listen-metrics-urls http://…) and list those addresses in targets.json.
    file_sd_configs:
      - files: [targets.json]
