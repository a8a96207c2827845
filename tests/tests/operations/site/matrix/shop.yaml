# What the client uses: a web server on each machine, and one writer of rows on the machine VICTIM.
{apiVersion: skep.io/v1, kind: AddressPool, metadata: {name: shop}, spec: {addresses: [192.168.99.200-192.168.99.201]}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: ssd}, provisioner: skep.io/local, volumeBindingMode: WaitForFirstConsumer, parameters: {path: /srv/ssd}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: rows}, spec: {storageClassName: ssd, accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Mi}}}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: pages}
data:
  name: |
    #!/bin/sh
    busybox timeout 3 busybox nslookup -type=a kubernetes.default.svc.cluster.local >/dev/null && printf 'Content-Type: text/plain\n\nok\n'
  outside: |
    #!/bin/sh
    busybox timeout 6 busybox nslookup -type=a "n$$.test." >/dev/null && printf 'Content-Type: text/plain\n\nok\n'
  row: |
    #!/bin/sh
    for disk in /data /path; do
      dd if=/dev/zero of=$disk/row$$ bs=64k count=1 conv=fsync 2>/dev/null || exit
      busybox rm -f $(busybox ls -t $disk/row* | busybox tail -n +32)
    done
    printf 'Content-Type: text/plain\n\nok\n'
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: LoadBalancer, loadBalancerIP: 192.168.99.200, selector: {app: web}, ports: [{port: 8080}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {type: LoadBalancer, loadBalancerIP: 192.168.99.201, selector: {app: db}, ports: [{port: 8080}]}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web}, spec: {defaultBackend: {service: {name: web, port: {number: 8080}}}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: IMAGE
          command: [sh, -c, 'dd if=/dev/zero of=/www/large bs=1k count=200; exec httpd -f -p 8080 -h /www']
          volumeMounts: [{name: pages, mountPath: /www/cgi-bin}]
      volumes: [{name: pages, configMap: {name: pages, defaultMode: 493}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      nodeSelector: {kubernetes.io/hostname: VICTIM}
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: IMAGE
          command: [httpd, -f, -p, "8080", -h, /www]
          volumeMounts: [{name: pages, mountPath: /www/cgi-bin}, {name: data, mountPath: /data}, {name: path, mountPath: /path}]
      volumes:
        - {name: pages, configMap: {name: pages, defaultMode: 493}}
        - {name: data, persistentVolumeClaim: {claimName: rows}}
        - {name: path, hostPath: {path: /srv/path}}
