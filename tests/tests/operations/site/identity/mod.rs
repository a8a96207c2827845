//! A name is not the thing: late and swapped disks, old images, and restores that find other data under the old names.

mod disks;
mod nodes;
mod restores;
mod series;

use skep_tests::Site;

/// Installs the Deployment `db` with this volume at `/data`, in a namespace of its own. It begins with the row `new`.
fn install(namespace: &str, volume: &str) -> String {
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: db}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Mi}}}}\n---";
    format!(
        "skep create namespace {namespace}; skep apply -n {namespace} -f - <<END
{}
{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: db}}, spec: {{strategy: {{type: Recreate}}, selector: {{matchLabels: {{app: db}}}},
  template: {{metadata: {{labels: {{app: db}}}}, spec: {{terminationGracePeriodSeconds: 1, volumes: [{{name: data, {volume}}}],
    containers: [{{name: db, image: '$IMAGE', command: [sh, -c, '[ -e /data/rows ] || echo new >/data/rows; exec sleep 9999'], volumeMounts: [{{name: data, mountPath: /data}}]}}]}}}}}}}}
END
skep rollout status -n {namespace} deployment/db --timeout 90s
",
        if volume == CLAIM { claim } else { "" }
    )
}

const CLAIM: &str = "persistentVolumeClaim: {claimName: db}";

fn write(site: &Site, namespace: &str, row: &str) {
    site.until(
        1,
        &format!(
            "skep exec -n {namespace} deployment/db -- sh -c 'test -s /data/rows && echo {row} >/data/rows'"
        ),
    );
}

fn await_row(site: &Site, namespace: &str, row: &str) {
    site.until(
        1,
        &format!("skep exec -n {namespace} deployment/db -- grep -x {row} /data/rows"),
    );
}

/// The machine comes back without its mounts, and without skep.
fn reboot(site: &mut Site) {
    site.cut_power(1);
    site.boot(1);
}
