# One release. The words in capitals are filled in.
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: ssd}, provisioner: skep.io/local, volumeBindingMode: WaitForFirstConsumer, parameters: {path: /srv/ssd}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: CLAIM}, spec: {storageClassName: ssd, accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Mi}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{port: 8080}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  minReadySeconds: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db, month: "MONTH"}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: IMAGE
          command: [sh, -c, 'echo db logs in with $password; PROGRAM']
          envFrom: [{secretRef: {name: login}}]
          resources: {requests: {memory: MEMORYMi}}
          volumeMounts: [{name: data, mountPath: /data}, {name: path, mountPath: /path}]
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: CLAIM}}
        - {name: path, hostPath: {path: /srv/path}}
