# Example Prometheus configuration for three nodes.
rule_files:
  - alerts.yml

scrape_configs:
  - job_name: cached
    static_configs:
      - targets: ["10.0.0.1:9121", "10.0.0.2:9121", "10.0.0.3:9121"]
    # With --http-tls yes:
    # scheme: https
    # If the nodes have a password. With requirepass alone, the user name is "default".
    # basic_auth:
    #   username: metrics
    #   password_file: /etc/prometheus/cached.password
