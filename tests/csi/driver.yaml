# The tests' CSI driver. Words in capitals are replaced.
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: test.csi.example.com}
spec:
  podInfoOnMount: true
  volumeLifecycleModes: [Persistent, Ephemeral]
  tokenRequests: [{audience: storage}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: driver}
spec:
  selector: {matchLabels: {app: driver}}
  template:
    metadata: {labels: {app: driver}}
    spec:
      hostNetwork: true
      containers:
      - name: driver
        image: IMAGE
        command: [/driver, KUBELET_DIR, /store, $(HOST)]
        env: [{name: HOST, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        securityContext: {privileged: true}
        volumeMounts:
        - {name: registry, mountPath: KUBELET_DIR/plugins_registry}
        - {name: plugins, mountPath: KUBELET_DIR/plugins, mountPropagation: Bidirectional}
        - {name: pods, mountPath: KUBELET_DIR/pods, mountPropagation: Bidirectional}
        - {name: store, mountPath: /store}
        - {name: dev, mountPath: /dev}
        - {name: program, mountPath: /driver, readOnly: true}
        - {name: lib, mountPath: /lib, readOnly: true}
        - {name: lib64, mountPath: /lib64, readOnly: true}
      volumes:
      - {name: registry, hostPath: {path: KUBELET_DIR/plugins_registry, type: Directory}}
      - {name: plugins, hostPath: {path: KUBELET_DIR/plugins, type: Directory}}
      - {name: pods, hostPath: {path: KUBELET_DIR/pods, type: Directory}}
      - {name: store, hostPath: {path: STORE, type: Directory}}
      - {name: dev, hostPath: {path: /dev}}
      - {name: program, hostPath: {path: PROGRAM, type: File}}
      - {name: lib, hostPath: {path: /usr/lib}}
      - {name: lib64, hostPath: {path: /usr/lib64}}
