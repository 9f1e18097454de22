scrape_configs:
  - job_name: included
    scrape_interval: 2s
    static_configs: [{targets: ['a:1']}]
    metric_relabel_configs: [{source_labels: [queue], regex: print, action: drop}]
