# Goes to /etc/grafana/provisioning/datasources/. It is not the default: Grafana does not start with two of them.
apiVersion: 1
datasources:
  - name: Barograph
    uid: barograph
    type: prometheus
    access: proxy
    url: http://localhost:11013
    jsonData:
      httpMethod: POST
      timeInterval: 15s # the scrape interval
    # Once the node has users, which it needs to serve other machines:
    # basicAuth: true
    # basicAuthUser: grafana
    # secureJsonData: {basicAuthPassword: TOKEN}
  # All regions as one, if barograph.regions has others. Dashboards go on without a region that is down, and show a warning:
  # - name: Barograph, all regions
  #   uid: barograph-all-regions
  #   type: prometheus
  #   access: proxy
  #   url: http://localhost:11013/partial/region/all
  #   jsonData: {httpMethod: POST, timeInterval: 15s}
  # Alert rules ignore warnings, so their queries must fail instead:
  # - name: Barograph, all regions, for alerts
  #   uid: barograph-all-regions-alerts
  #   type: prometheus
  #   access: proxy
  #   url: http://localhost:11013/region/all
  #   jsonData: {httpMethod: POST, timeInterval: 15s}
