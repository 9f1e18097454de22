apiVersion: v2
name: barograph
description: A clustered, Prometheus-compatible time-series database
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.30.0-0"
