# Generated from the chart in cmd/dist/chart by `make dist-manifests`, for the namespace default.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: barograph
  labels:
    app.kubernetes.io/instance: barograph
    app.kubernetes.io/name: barograph
    app.kubernetes.io/version: 0.9.0
automountServiceAccountToken: true
