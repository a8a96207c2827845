# shellcheck shell=bash
# Commits a release of a root, and waits for it. Its first wave has the variables of its second, where a chart from a Helm repository
# takes its values from Git. Renaming that child must keep the chart's claim.
: "${name:?}" "${version:?}" "${child:?}" "${command:?}" "${timeout:?}"
server=http://127.0.0.1:8000
url=$server/cgi-bin/git/$name/.git

if [ ! -e "/mnt/charts/$name/index.yaml" ]; then
  echo '{apiVersion: v2, name: db, version: 1.0.0}' >Chart.yaml
  sed -i "s/command: [^]]*]/command: {{ toJson .Values.command }}/; s/value: '[0-9]*'/value: '{{ .Values.version }}'/" templates/all.yaml
  helm package . -d "/mnt/charts/$name"
  helm repo index "/mnt/charts/$name"
fi

git init -qb main "/mnt/git/$name"
cd "/mnt/git/$name" || exit
mkdir -p root settings
cat >values.yaml <<END
command: $command
version: \${VERSION#v}
END
cat >settings/map.yaml <<'END'
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {VERSION: "v${RELEASE}"}}
END
cat >root/children.yaml <<END
apiVersion: skep.io/v1
kind: Application
metadata: {name: settings}
spec:
  source:
    git: {url: "$url"}
    path: settings
    substitute: {RELEASE: "$version"}
    serviceAccountName: skep-app-$name
    interval: 24h
---
apiVersion: skep.io/v1
kind: Application
metadata: {name: $child, annotations: {argocd.argoproj.io/sync-wave: "1"}}
spec:
  source:
    git: {url: "$url"}
    chart: {repository: "$server/charts/$name", name: db}
    helm: {releaseName: db, values: {release: $version}}
    valuesFiles: [values.yaml]
    substituteFrom: [{kind: ConfigMap, name: settings}]
    dependsOn: [{name: settings}]
    serviceAccountName: skep-app-$name
    interval: 24h
END
rm -f .git/*.lock
git add .
git -c user.name=ci -c user.email=ci@example.com commit -qm next --allow-empty

skep get namespace "$name" >/dev/null 2>&1 || skep create namespace "$name"
skep annotate namespace "$name" --overwrite "skep.io/allow-sources=$server/"
skep app add "$name" -n "$name" --git "$url" --path root --interval 24h --wait=false
skep app sync "$name" -n "$name" --timeout "$timeout"
