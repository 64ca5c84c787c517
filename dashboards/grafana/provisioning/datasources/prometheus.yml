apiVersion: 1
datasources:
  - name: Prometheus
    uid: kvorum-prometheus
    type: prometheus
    access: proxy
    url: http://127.0.0.1:9090
    isDefault: true
    jsonData:
      # $__rate_interval is four times this: keep it at prometheus.yml's scrape_interval.
      timeInterval: 1s
