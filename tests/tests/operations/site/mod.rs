//! A whole site through the command line alone: backups and restores, the manual's recoveries, and drawn lives.

mod apps;
mod devices;
mod endurance;
mod engine;
mod identity;
mod life;
mod lists;
mod manual;
mod matrix;
mod notifications;
mod recovery;
mod repositories;
mod restores;
mod shutdown;
mod stacks;
mod traffic;
mod trial;
mod upgrade;

use skep_tests::Site;

/// Applies the schedule `nightly` with these further fields. It is suspended, so that the test decides when backups are made.
fn schedule(fields: &str) -> String {
    format!(
        "skep apply -f - <<END
{{apiVersion: v1, kind: Secret, metadata: {{name: backup, namespace: kube-system}}, stringData: {{RESTIC_PASSWORD: $RESTIC_PASSWORD}}}}
---
{{apiVersion: skep.io/v1, kind: BackupSchedule, metadata: {{name: nightly}},
  spec: {{schedule: '@daily', suspend: true, repository: /mnt/backup, secretName: backup, server: $(hostname), {fields}}}}}
END
"
    )
}

/// A site whose first machine runs a cluster.
fn founded() -> Site {
    found(Site::new())
}

fn found(mut site: Site) -> Site {
    site.found(1);
    site.ok(1, apps::SERVE_GIT);
    site
}

/// Boots a machine, and runs the line of an invitation there; false if it is refused.
fn join(site: &mut Site, inviter: u8, machine: u8, role: &str) -> bool {
    site.boot(machine);
    site.ok(machine, apps::SERVE_GIT);
    let line = site.run(inviter, &format!("skep invite --role {role} --uses 1"));
    let has_joined = line.code == 0 && site.up(machine, &line.stdout);
    if has_joined {
        site.until(inviter, &format!("skep get node m{machine} | grep -w Ready"));
    }
    has_joined
}
