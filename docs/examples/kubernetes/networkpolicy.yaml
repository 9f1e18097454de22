# Generated from the chart in cmd/dist/chart by `make dist-manifests`, for the namespace default.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: barograph
  labels:
    app.kubernetes.io/instance: barograph
    app.kubernetes.io/name: barograph
    app.kubernetes.io/version: 0.9.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: barograph
  policyTypes: [Ingress]
  ingress:
    # The nodes may reach each other on all ports.
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: barograph
    - ports:
        - port: 11013
