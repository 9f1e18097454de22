# Generated from the chart in cmd/dist/chart by `make dist-manifests`, for the namespace default.
# A change takes effect within a minute or two.
apiVersion: v1
kind: ConfigMap
metadata:
  name: barograph
  labels:
    app.kubernetes.io/instance: barograph
    app.kubernetes.io/name: barograph
    app.kubernetes.io/version: 0.9.0
data:
  barograph.yml: |
    barograph:
      access:
        users:
        - name: admin
          roles:
          - admin
          scope: all
          token_file: /etc/barograph-tokens/admin
        - name: reader
          roles:
          - read
          scope: all
          token_file: /etc/barograph-tokens/reader
        - name: writer
          roles:
          - write
          scope: all
          token_file: /etc/barograph-tokens/writer
    global:
      scrape_interval: 15s
    # end
