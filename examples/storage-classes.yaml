# Three classes of local storage, with the names and the usual rates of a cloud's. The rates are ceilings: the disk has to deliver them.
# To put a class on another disk, add the parameter `path` with a directory that exists on the nodes.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: gp3-ssd}
provisioner: skep.io/local
parameters: {limit: loop, iops: '3000', throughput: 125Mi}
allowVolumeExpansion: true
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: io2-perf}
provisioner: skep.io/local
parameters: {limit: loop, iops: '16000', throughput: 1000Mi}
allowVolumeExpansion: true
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: standard-hdd}
provisioner: skep.io/local
parameters: {limit: loop, iops: '500', throughput: 40Mi}
allowVolumeExpansion: true
