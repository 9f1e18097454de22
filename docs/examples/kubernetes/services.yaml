# Generated from the chart in cmd/dist/chart by `make dist-manifests`, for the namespace default.
# Allows only one pod to be evicted at a time, for example while Kubernetes nodes are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: barograph
  labels:
    app.kubernetes.io/instance: barograph
    app.kubernetes.io/name: barograph
    app.kubernetes.io/version: 0.9.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: barograph
---
# The service for clients, such as Grafana, remote write and pushes.
apiVersion: v1
kind: Service
metadata:
  name: barograph
  labels:
    app.kubernetes.io/instance: barograph
    app.kubernetes.io/name: barograph
    app.kubernetes.io/version: 0.9.0
spec:
  selector:
    app.kubernetes.io/name: barograph
  ports:
    - name: http
      port: 11013
---
# The headless service for traffic between nodes, which must be able to find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: barograph-nodes
  labels:
    app.kubernetes.io/instance: barograph
    app.kubernetes.io/name: barograph
    app.kubernetes.io/version: 0.9.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: barograph
  ports:
    - name: rpc
      port: 11014
    - name: gossip
      port: 11015
    - name: gossip-udp
      port: 11015
      protocol: UDP
