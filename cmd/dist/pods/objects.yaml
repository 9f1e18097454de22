# A way into the guest, and a pod to scrape.
apiVersion: v1
kind: Service
metadata: {name: outside}
spec:
  type: NodePort
  selector: {app.kubernetes.io/name: barograph}
  ports: [{port: 11013, nodePort: 30002}]
---
apiVersion: v1
kind: Pod
metadata:
  name: target
  annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8080", prometheus.io/path: /own}
spec:
  containers:
    - name: web
      image: localhost/pause:1
      command: [sh, -c, "mkdir /www; echo 'target_value 1' >/www/own; exec httpd -f -p 8080 -h /www"]
