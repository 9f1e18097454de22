# The keys are those of prometheus.yml, and Barograph's own below `barograph:`. After a change:
#
#   sudo barograph check config /etc/barograph/barograph.yml
#   sudo systemctl reload barograph

global:
  scrape_interval: 15s

# Recording rules and alerts. Names are relative to this file. Examples are in /usr/share/barograph/examples.
rule_files:
  - rules/*.yml

# alerting:
#   alertmanagers:
#     - static_configs:
#         - targets: [localhost:9093]

# A node stores its own metrics without a job for them.
# scrape_configs:
#   - job_name: node
#     static_configs:
#       - targets: [localhost:9100]

# barograph:
#   # Without users, the node serves only this machine. `barograph token new` prints an entry for this list.
#   access:
#     users:
#       - {name: grafana, roles: [read], scope: all, token_sha256: HASH}
#   # Samples are kept for 30 days. A size also limits them.
#   retention:
#     time: 30d
#     size: 500GiB
