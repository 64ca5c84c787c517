# The relabeling gives each member's series the labels that kvorum's dashboards and alerts need.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - ../node_modules/kvorum/dashboards/prometheus/rules/*.yml

scrape_configs:
  - job_name: flags
    static_configs:
      - targets: ["127.0.0.1:3000"]
    metric_relabel_configs:
      - source_labels: [__name__, member]
        regex: (?:etcd_.*|kvorum_.*|grpc_server_.*);(.+)
        target_label: __tmp_member
      - { source_labels: [__tmp_member, instance], regex: ".+;(.+)", target_label: cluster }
      - { source_labels: [__tmp_member], regex: (.+), target_label: job, replacement: etcd }
      - { source_labels: [__tmp_member], regex: (.+), target_label: instance }
      - { source_labels: [__name__], regex: kvorum_member_up, target_label: __name__, replacement: up }
      - { action: labeldrop, regex: __tmp_member }
