- targets: ['a:1', 'b:1']
  labels: {team: a, __scheme__: https, __scrape_interval__: 2s, __scrape_timeout__: 1s, __param_module: http}
- targets: ['c:1']
