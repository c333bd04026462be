global:
  evaluation_interval: 15s

rule_files:
  - caddylock/alerts.yml

scrape_configs:
  - job_name: caddylock
    scrape_interval: 15s
    scheme: https
    tls_config:
      ca_file: caddylock/ca.pem
    basic_auth:
      username: prometheus
      password_file: caddylock/password
    file_sd_configs:
      - files: [caddylock/targets.yml]
