# A Prometheus configuration for a secured Troupe cluster. Paths are relative to this file.

global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yaml

scrape_configs:
  # Add one job for each cluster.
  - job_name: troupe-shop
    # For a cluster without certificates, remove `scheme` and `tls_config`.
    scheme: https
    tls_config:
      ca_file: ca.crt
    authorization:
      # troupe secrets token ./secrets prometheus --may status > prometheus.token
      credentials_file: prometheus.token
    static_configs:
      # List every node, not a load balancer: each node reports only its own metrics.
      - targets: [node-1.example.com:7070, node-2.example.com:7070, node-3.example.com:7070]
        labels:
          # The alerts and the dashboard select and group by this label.
          troupe_cluster: shop
