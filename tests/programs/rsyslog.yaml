# rsyslog tails the node's log files, takes pod and container from their names, and asks the API for the pod's labels.
{ apiVersion: v1, kind: ServiceAccount, metadata: { name: shipper } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: rsyslog }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view }
subjects: [{ kind: ServiceAccount, name: shipper, namespace: rsyslog }]
---
apiVersion: v1
kind: ConfigMap
metadata: { name: shipper }
data:
  rsyslog.conf: |
    global(workDirectory="/tmp")
    module(load="imfile")
    module(load="mmjsonparse")
    module(load="mmkubernetes" tls.cacert="/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"
           tokenfile="/var/run/secrets/kubernetes.io/serviceaccount/token")
    template(name="line" type="string"
             string="%$!kubernetes!namespace_name%/%$!kubernetes!pod_name%/%$!kubernetes!container_name% %$!kubernetes!labels!team% %$!log%")
    ruleset(name="pods") {
      action(type="mmjsonparse" cookie="")
      action(type="mmkubernetes")
      action(type="omfile" file="/tmp/shipped" template="line")
    }
    input(type="imfile" file="/var/log/containers/*.log" tag="pods" addMetadata="on" ruleset="pods")
---
apiVersion: v1
kind: Pod
metadata: { name: shipper }
spec:
  serviceAccountName: shipper
  containers:
  - name: rsyslog
    image: skep-test/programs:1
    command: [rsyslogd, -n, -f, /config/rsyslog.conf]
    resources: { requests: { cpu: 100m } }
    volumeMounts:
    - { name: config, mountPath: /config }
    - { name: links, mountPath: /var/log, readOnly: true }
    - { name: files, mountPath: ENGINE_DATA/containers, readOnly: true }
  volumes:
  - { name: config, configMap: { name: shipper } }
  - { name: links, hostPath: { path: /var/log } }
  - { name: files, hostPath: { path: ENGINE_DATA/containers } }
