# Waves and hooks. The names sort against their order.
apiVersion: v1
kind: ConfigMap
metadata:
  name: a-post
  labels: {test: order}
  annotations: {argocd.argoproj.io/hook: PostSync, argocd.argoproj.io/sync-wave: "-9"}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: b-helm-post
  labels: {test: order}
  annotations: {helm.sh/hook: post-upgrade}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: c-ten
  labels: {test: order}
  annotations: {argocd.argoproj.io/sync-wave: "10"}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: d-two
  labels: {test: order}
  annotations: {argocd.argoproj.io/sync-wave: "2", helm.sh/hook-weight: "20"}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: e-both
  labels: {test: order}
  annotations: {argocd.argoproj.io/hook: Sync, helm.sh/hook: pre-install, helm.sh/hook-weight: "1"}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: f-plain
  labels: {test: order}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: g-early
  labels: {test: order}
  annotations: {argocd.argoproj.io/sync-wave: "-1"}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: h-pre
  labels: {test: order}
  annotations: {argocd.argoproj.io/hook: PreSync, argocd.argoproj.io/sync-wave: "5", argocd.argoproj.io/hook-delete-policy: HookFailed}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: i-helm-pre
  labels: {test: order}
  annotations: {helm.sh/hook: pre-install, helm.sh/hook-weight: "-5"}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: j-deleted
  labels: {test: order}
  annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: hook-succeeded}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: k-failure
  labels: {test: order}
  annotations: {argocd.argoproj.io/hook: SyncFail}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: l-skipped
  labels: {test: order}
  annotations: {argocd.argoproj.io/hook: Skip}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: m-test
  labels: {test: order}
  annotations: {helm.sh/hook: test}
