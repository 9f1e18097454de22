# Runs a three-node cluster, Alertmanager, and Grafana with the dashboards, for trying Barograph on one machine:
#
#   docker compose -f compose.yml up -d
#
# Barograph is at http://localhost:11013, Alertmanager at http://localhost:9093, and Grafana at http://localhost:3000 (user
# and password: admin). This needs Docker Compose 2.23.1 or newer, and the image barograph:0.9.0.
name: barograph

x-node: &node
  image: barograph:0.9.0
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]
  stop_grace_period: 30s
  # Only this machine and these containers can reach the nodes. Before you publish a port on another address, add users and a
  # cluster key, and remove both variables.
  environment:
    BAROGRAPH_OPEN_ACCESS: "true"
    BAROGRAPH_TRUSTED_NETWORK: "true"
  entrypoint:
    - /usr/bin/barograph
    - serve
    - --config.file=/etc/barograph/compose.barograph.yml
    - --cluster.name=compose
    - --cluster.join=n1:11015,n2:11015,n3:11015
    - --cluster.bootstrap-expect=3

services:
  n1:
    <<: *node
    hostname: n1
    ports: ["127.0.0.1:11013:11013"]
    volumes: ["n1:/data", ".:/etc/barograph:ro"]
  n2:
    <<: *node
    hostname: n2
    volumes: ["n2:/data", ".:/etc/barograph:ro"]
  n3:
    <<: *node
    hostname: n3
    volumes: ["n3:/data", ".:/etc/barograph:ro"]

  alertmanager:
    image: prom/alertmanager:v0.28.1
    restart: unless-stopped
    ports: ["127.0.0.1:9093:9093"]
    configs:
      - source: alertmanager.yml
        target: /etc/alertmanager/alertmanager.yml
    volumes: ["alertmanager:/alertmanager"]

  grafana:
    image: grafana/grafana:12.0.0
    restart: unless-stopped
    ports: ["127.0.0.1:3000:3000"]
    configs:
      - source: datasource.yml
        target: /etc/grafana/provisioning/datasources/barograph.yml
    volumes:
      - grafana:/var/lib/grafana
      - ../grafana:/usr/share/barograph/grafana:ro
      - ../grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/barograph.yml:ro

volumes:
  n1:
  n2:
  n3:
  alertmanager:
  grafana:

configs:
  alertmanager.yml:
    content: |
      # Alerts appear in the Alertmanager UI, but no notifications are sent.
      route: {receiver: page}
      receivers: [{name: page}]
  datasource.yml:
    content: |
      apiVersion: 1
      datasources:
        - name: Barograph
          uid: barograph
          type: prometheus
          access: proxy
          url: http://n1:11013
          isDefault: true
          jsonData: {httpMethod: POST, timeInterval: 15s}
