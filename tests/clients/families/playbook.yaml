# Uses the cluster of KUBECONFIG through kubernetes.core. The variable `image` names an image with BusyBox.
- hosts: localhost
  gather_facts: false
  module_defaults:
    group/kubernetes.core.k8s: {namespace: default}
  tasks:
    - kubernetes.core.k8s:
        apply: true
        definition:
          apiVersion: apps/v1
          kind: Deployment
          metadata: {name: web}
          spec:
            replicas: 0
            selector: {matchLabels: {app: web}}
            template:
              metadata: {labels: {app: web}}
              spec: {containers: [{name: main, image: "{{ image }}"}]}
    - kubernetes.core.k8s_scale: {api_version: apps/v1, kind: Deployment, name: web, replicas: 1, wait_sleep: 1, wait_timeout: 120}
    - kubernetes.core.k8s_info: {kind: Pod, label_selectors: [app=web], wait: true, wait_sleep: 1}
      register: pods
    - kubernetes.core.k8s_exec: {pod: "{{ pods.resources[0].metadata.name }}", command: busybox ln -s busybox /bin/tar}
    - kubernetes.core.k8s_cp: {pod: "{{ pods.resources[0].metadata.name }}", content: copied, remote_path: /tmp/note}
    # The copy does not wait for its tar.
    - kubernetes.core.k8s_exec: {pod: "{{ pods.resources[0].metadata.name }}", command: cat /tmp/note}
      register: note
      until: note.stdout == "copied"
      retries: 20
      delay: 1
