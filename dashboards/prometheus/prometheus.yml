# Scrapes every member of one kvorum (or etcd) cluster. The job is named etcd, so that etcd's own dashboards and alert
# rules work unmodified. targets.json has each member's address and its `cluster` and `member` labels; Prometheus reloads
# that file when it changes.
global:
  scrape_interval: 1s
  evaluation_interval: 1s

rule_files:
  - rules/*.yml

scrape_configs:
  - job_name: etcd
    file_sd_configs:
      - files:
          - targets.json
