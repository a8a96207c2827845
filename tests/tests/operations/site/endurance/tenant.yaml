# The contents of a namespace that lives for one round.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Secret
metadata: {name: key}
stringData: {key: sesame}
---
apiVersion: v1
kind: Service
metadata: {name: work}
spec: {type: NodePort, selector: {job-name: work}, ports: [{port: 80}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: closed}
spec: {podSelector: {}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: work}
spec:
  template:
    spec:
      restartPolicy: Never
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}, {name: key, secret: {secretName: key}}]
      containers:
      - name: work
        image: $IMAGE
        command: [sh, -c, 'cat /key/key >/data/copy; sleep 2; cat /data/copy']
        volumeMounts: [{name: data, mountPath: /data}, {name: key, mountPath: /key}]
