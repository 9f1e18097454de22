# What TestPods adds to the manual's values. The guest is small, and its CPU is emulated.
adminAPI: true
resources:
  requests: {cpu: 100m, memory: 256Mi}
config:
  global: {scrape_interval: 2m, scrape_timeout: 110s}
