# What a process sees in its pod.
.steps:
  - &ready {wait: pods/a, has: {status: {conditions: [{type: Ready, status: "True"}]}}}

plain:
  - create:
      kind: Pod
      metadata: {name: a}
      spec: {subdomain: sub, hostAliases: [{ip: 203.0.113.1, hostnames: [one, two]}], containers: [{name: main}]}
  - *ready
  - inside: a
    as: sees
    see:
      addresses: ip -4 -o address | awk '{sub("/.*", "", $4); print $2, $4}'
      hostname: hostname; hostname -f; cat /etc/hostname
      hosts: cat /etc/hosts
      resolver: grep -o 'search .* cluster.local\|^nameserver.*\|ndots:.' /etc/resolv.conf | sort
      variables: tr '\0' '\n' </proc/1/environ | sort
      user: id; pwd
      process: grep -E '^(Umask|CapEff|CapBnd|CapAmb|NoNewPrivs):' /proc/1/status
      seccomp: grep -w Seccomp /proc/1/status
      streams: for fd in 0 1 2; do stat -Lc %F /proc/1/fd/$fd; done
      root: ls -A / | xargs
      devices: ls /dev | grep -vx core | xargs
      shm: df -k /dev/shm | awk 'NR == 2 {print $2}'
      modes: stat -c '%n %a %u:%g' /etc/hosts /etc/hostname /etc/resolv.conf /dev/termination-log /dev/shm
      account: cd /var/run/secrets/kubernetes.io/serviceaccount; stat -Lc '%n %a %u:%g' *
      ports: cat /proc/sys/net/ipv4/ip_unprivileged_port_start /proc/sys/net/ipv4/ping_group_range
  - {run: "kubectl exec a -- sh -c 'printf \"a\\377\\r\\n\"; echo b >&2; exit 5'", as: exec}
  - {run: kubectl exec a -- missing, as: exec of a missing program, without: [.stderr]}

volumes:
  - create: {kind: ConfigMap, metadata: {name: config}, data: {key: value, other.key: other}}
  - create: {kind: Secret, metadata: {name: secret}, stringData: {key: value}}
  - create:
      kind: Pod
      metadata: {name: a, labels: {app: a, tier: b}}
      spec:
        securityContext: {runAsUser: 1000, fsGroup: 2000, supplementalGroups: [3000]}
        containers:
          - name: main
            envFrom: [{prefix: MY_, configMapRef: {name: config}}]
            env:
              - {name: MY_TEXT, value: $(MY_key) $$(MY_key) $(UNSET)}
              - {name: MY_ADDRESSES, valueFrom: {fieldRef: {fieldPath: status.podIPs}}}
              - {name: MY_MEMORY, valueFrom: {resourceFieldRef: {resource: requests.memory, divisor: 1Mi}}}
            resources: {requests: {memory: 10M}}
            volumeMounts:
              - {name: config, mountPath: /v/config}
              - {name: config, mountPath: /v/file, subPath: key}
              - {name: secret, mountPath: /v/secret}
              - {name: pod, mountPath: /v/pod}
              - {name: empty, mountPath: /v/empty}
              - {name: empty, mountPath: /v/part, subPath: part}
              - {name: memory, mountPath: /v/memory}
        volumes:
          - {name: config, configMap: {name: config}}
          - {name: secret, secret: {secretName: secret, defaultMode: 0400}}
          - {name: pod, downwardAPI: {items: [{path: in/labels, fieldRef: {fieldPath: metadata.labels}}]}}
          - {name: empty, emptyDir: {}}
          - {name: memory, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
  - *ready
  - inside: a
    as: sees
    see:
      user: id; echo $HOME
      variables: tr '\0' '\n' </proc/1/environ | grep ^MY_ | sort
      directories: cd /v; stat -c '%n %a %u:%g' *
      files: cd /v; stat -Lc '%n %a %u:%g' config/* secret/* empty/* pod/in/*
      inner: stat -Lc '%a %u:%g' /v/pod/in
      links: readlink /v/config/key; readlink /v/pod/in
      labels: cat /v/pod/in/labels; echo .
      writable: for path in /v/*; do touch $path 2>/dev/null && echo $path; done
      memory: df -k /v/memory | awk 'NR == 2 {print $2}'
      token: stat -Lc '%a %u:%g' /var/run/secrets/kubernetes.io/serviceaccount/token

token-of-one-user:
  - create: {kind: Pod, metadata: {name: a}, spec: {containers: [{name: main, securityContext: {runAsUser: 1234}}]}}
  - *ready
  - inside: a
    as: sees
    see:
      user: id; echo $HOME
      account: cd /var/run/secrets/kubernetes.io/serviceaccount; stat -Lc '%n %a %u:%g' *

# In a command, $$ stands for one dollar sign.
requests:
  - create:
      kind: Pod
      metadata: {name: a}
      spec:
        containers:
          - name: main
            command:
              - sh
              - -c
              - |
                cat >/tmp/serve <<'END'
                read -r method path version
                { echo "$method $path $version"; while read -r line && [ ${#line} -gt 1 ]; do echo "$line"; done | sort; } >/tmp/$$$$
                mv /tmp/$$$$ /tmp${path%%\?*}
                printf 'HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n'
                END
                nc -ll -p 8080 -e sh /tmp/serve &
                until [ -e /tmp/end ]; do sleep 1; done
            startupProbe:
              httpGet: {port: 8080, path: /startup, httpHeaders: [{name: Host, value: shop}, {name: Accept, value: ""}, {name: X-Key, value: a}]}
              periodSeconds: 1
              timeoutSeconds: 60
              failureThreshold: 300
            readinessProbe: {httpGet: {port: 8080, path: "ready?full=1"}, periodSeconds: 2, timeoutSeconds: 60}
            lifecycle: {preStop: {httpGet: {port: 8080, path: /stop}}}
        terminationGracePeriodSeconds: 300
  - *ready
  - {delete: pods/a}
  - run: kubectl exec a -- ls /tmp/stop
  - inside: a
    as: sees
    see:
      startup: sed 's,\(kube-[a-z]*\)/1\.[0-9]*,\1/VERSION,' /tmp/startup
      readiness: sed 's,\(kube-[a-z]*\)/1\.[0-9]*,\1/VERSION,' /tmp/ready
      hook: sed 's,\(kube-[a-z]*\)/1\.[0-9]*,\1/VERSION,' /tmp/stop
  - run: kubectl exec a -- touch /tmp/end || true

logs:
  - create:
      kind: Pod
      metadata: {name: a}
      spec:
        restartPolicy: Never
        containers:
          - {name: long, command: [sh, -c, "echo first; yes x | head -n 40000 | tr -d '\\n'; echo; yes € | head -n 6000 | tr -d '\\n'; echo"]}
          - {name: bytes, command: [printf, 'a\377b\r\n\n\033[0m\nno end']}
  - {wait: pods/a, has: {status: {phase: Succeeded}}}
  - {run: "kubectl logs a -c long | LC_ALL=C awk '{print length}'", as: long lines}
  - {run: "kubectl logs a -c long --timestamps | tr -s x | sed 's/€//g'", as: timestamps}
  - {run: kubectl logs a -c bytes, as: bytes}
  - {run: kubectl logs a -c long --limit-bytes 8, as: limit}

signals:
  - create:
      kind: Pod
      metadata: {name: a}
      spec:
        os: {name: linux}
        terminationGracePeriodSeconds: 300
        containers:
          - name: main
            command: [sh, -c, 'for name in TERM USR1; do trap "echo $name >>/tmp/seen" $name; done; touch /tmp/seen; until [ -e /tmp/end ]; do sleep 1; done']
            lifecycle: {stopSignal: SIGUSR1, preStop: {exec: {command: [sh, -c, echo hook >>/tmp/seen]}}}
  - *ready
  - run: kubectl exec a -- ls /tmp/seen
  - {delete: pods/a}
  - run: kubectl exec a -- grep -v hook /tmp/seen
  - {inside: a, see: {order: cat /tmp/seen}, as: sees}
  - run: kubectl exec a -- touch /tmp/end || true

name-and-variables-from-a-file:
  - create:
      kind: Pod
      metadata: {name: a}
      spec:
        hostnameOverride: db.example.com
        hostname: ignored
        subdomain: sub
        initContainers:
          - {name: init, command: [sh, -c, "printf '# note\\nPLAIN=a b\\n' >/data/env"], volumeMounts: [{name: data, mountPath: /data}]}
        containers:
          - name: main
            env:
              - {name: MY_PLAIN, valueFrom: {fileKeyRef: {volumeName: data, path: env, key: PLAIN}}}
              - {name: MY_UNSET, valueFrom: {fileKeyRef: {volumeName: data, path: env, key: UNSET, optional: true}}}
        volumes: [{name: data, emptyDir: {}}]
  - *ready
  - {inside: a, see: {variables: env | grep ^MY_, hostname: hostname; echo $HOSTNAME; tail -n 1 /etc/hosts}, as: sees}
