//! One small application in each way of installing it: a pod `db` with `$VERSION` and its data in `/data`, in a namespace of its own.

/// Serves the repositories in `/mnt/git` and `/mnt/charts` on a machine's loopback.
pub(super) const SERVE_GIT: &str = r"mkdir -p /run/www/cgi-bin; cd /run/www; ln -sfn /mnt/charts charts
printf '#!/bin/sh\nGIT_PROJECT_ROOT=/mnt/git GIT_HTTP_EXPORT_ALL=1 exec git http-backend\n' >cgi-bin/git; chmod +x cgi-bin/git
busybox httpd -p 127.0.0.1:8000";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flavour {
    Manifest,
    Chart,
    Bundle,
    /// Pulled from the server of [`SERVE_GIT`].
    Git,
    /// As `Git`, by the children of a root: `root.sh`. It is not among [`Self::ALL`].
    Root,
    /// With `./data`.
    StackPath,
    /// With a Docker volume of a given name.
    StackDocker,
    /// With a named volume, and a migration that it waits for.
    StackJob,
}

/// The installed release.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Release {
    pub version: u32,
    /// Part of the name of a Deployment.
    pub renames: u32,
    /// Its container ends at once.
    pub is_broken: bool,
    /// Its manifest is `recent-api.yaml`, with the kinds and fields of Kubernetes 1.34 to 1.36.
    pub uses_recent_api: bool,
}

impl Flavour {
    pub(super) const ALL: [Self; 7] = [
        Self::Manifest,
        Self::Chart,
        Self::Bundle,
        Self::Git,
        Self::StackPath,
        Self::StackDocker,
        Self::StackJob,
    ];

    pub(super) fn is_stack(self) -> bool {
        matches!(self, Self::StackPath | Self::StackDocker | Self::StackJob)
    }

    pub(super) fn is_pulled(self) -> bool {
        matches!(self, Self::Git | Self::Root)
    }

    /// Commands that write the files, and change to their directory.
    pub(super) fn files(self, name: &str, release: Release) -> String {
        let write = |file: &str, text: String| {
            format!("mkdir -p {name}/templates; cd {name}; cat >{file} <<END\n{text}\nEND\n")
        };
        if self.is_stack() {
            write("compose.yaml", self.compose(name, release))
        } else {
            write("templates/all.yaml", manifest(name, release))
        }
    }

    /// Commands that write the files, install or update the application, and wait for it.
    pub(super) fn install(self, name: &str, release: Release) -> String {
        let timeout = if release.is_broken { "8s" } else { "90s" };
        self.files(name, release)
            + &match self {
                Self::Manifest => format!(
                    "skep get namespace {name} >/dev/null 2>&1 || skep create namespace {name}\nskep apply -f templates; skep rollout status deployment/db0 -n {name} --timeout {timeout}"
                ),
                Self::Chart => format!(
                    "echo '{{apiVersion: v2, name: db, version: 1.0.0}}' >Chart.yaml\nhelm upgrade --install db . -n {name} --create-namespace --wait --timeout {timeout}"
                ),
                Self::Bundle => format!(
                    "rm -f {name}.bundle; skep bundle create --no-programs -f templates -o {name}.bundle\nskep bundle install {name}.bundle -q --app {name} -n {name} --wait --timeout {timeout}"
                ),
                Self::Git => format!(
                    "git init -qb main /mnt/git/{name}; cp templates/* /mnt/git/{name}; cd /mnt/git/{name}; rm -f .git/*.lock
git add .; git -c user.name=ci -c user.email=ci@example.com commit -qm next --allow-empty
skep get namespace {name} >/dev/null 2>&1 || skep create namespace {name}
skep app add {name} -n {name} --git http://127.0.0.1:8000/cgi-bin/git/{name}/.git --interval 24h --timeout {timeout} --wait=false
skep app sync {name} -n {name} --timeout {timeout}"
                ),
                Self::Root => format!(
                    "name={name} version={} child=db{} command='{}' timeout={}\n{}",
                    release.version,
                    release.renames,
                    command(release),
                    if release.is_broken { "30s" } else { "150s" },
                    include_str!("root.sh")
                ),
                _ => format!("skep stack deploy {name} --detach=false --timeout {timeout}"),
            }
    }

    fn compose(self, name: &str, release: Release) -> String {
        let (source, more) = match self {
            Self::StackPath => ("./data", String::new()),
            Self::StackDocker => ("data", format!("volumes: {{data: {{name: {name}-rows}}}}")),
            _ => (
                "data",
                "    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate: {image: '$IMAGE', entrypoint: [sh, -c, 'echo once >>/data/migrated'], volumes: ['data:/data']}
volumes: {data: {}}"
                    .to_owned(),
            ),
        };
        format!(
            "services:
  db:
    image: $IMAGE
    entrypoint: {}
    restart: always
    stop_grace_period: 1s
    environment: {{VERSION: '{}'}}
    volumes: ['{source}:/data']
{more}",
            command(release),
            release.version
        )
    }
}

/// A command that runs a script, which has no single quotes, in the application's pod.
pub(super) fn exec(name: &str, script: &str) -> String {
    format!(
        "skep exec -n {name} $(skep get pods -n {name} | awk '/^db.* 1.1 .*Running/ {{print $1; exit}}') -- sh -ec '{script}'"
    )
}

fn command(release: Release) -> &'static str {
    if release.is_broken {
        "[no-such-program]"
    } else {
        "[sleep, 1d]"
    }
}

fn manifest(name: &str, release: Release) -> String {
    let Release { version, renames, .. } = release;
    if release.uses_recent_api {
        return include_str!("recent-api.yaml")
            .replace("$NAME", name)
            .replace("$WORKLOAD", &format!("db{renames}"))
            .replace("$VERSION", &version.to_string())
            .replace(
                "$PROGRAM",
                if release.is_broken {
                    "no-such-program"
                } else {
                    "busybox"
                },
            );
    }
    format!(
        "apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: data, namespace: {name}}}
spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}} }} }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: db{renames}, namespace: {name}}}
spec:
  strategy: {{type: Recreate}}
  selector: {{matchLabels: {{app: db{renames}}} }}
  template:
    metadata: {{labels: {{app: db{renames}}} }}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{{name: db, image: '$IMAGE', command: {}, env: [{{name: VERSION, value: '{version}'}}], volumeMounts: [{{name: data, mountPath: /data}}]}}]
      volumes: [{{name: data, persistentVolumeClaim: {{claimName: data}} }}]",
        command(release)
    )
}
