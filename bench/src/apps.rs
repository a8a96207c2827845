//! Benchmark: applications that follow a Git repository. The time from a webhook to the new pod, and the cost of many that do not change.

use std::time::Duration;

use skep_tests::{ControlPlane, GitHost, SLEEPER, as_soon_as, eventually, skep_binary};

use crate::{
    process::cpu_seconds_with_children,
    report::{Report, Row},
    rounds::{median, timed, wait},
};

/// The default interval: every application is reconciled once in it.
const WATCHED: Duration = Duration::from_secs(180);
const WITHIN: Duration = Duration::from_secs(1200);

/// As in a company's repository, several applications are directories of one.
const APPS_PER_REPOSITORY: usize = 10;

pub(crate) fn run(report: &mut Report, rounds: usize, count: usize) {
    let plane = ControlPlane::on_loopback(1);
    let directory = tempfile::tempdir().expect("a directory");
    let host = GitHost::start(directory.path());
    let skep = format!(
        "skep() {{ SKEP_CONFIG={} {} \"$@\"; }}",
        plane.config().display(),
        skep_binary().display()
    );
    host.run(&format!("{skep}; {}", GitHost::SECRETS));
    webhook(report, rounds, &plane, &host);
    unchanged(report, count, &plane, &host);
}

fn commit(host: &GitHost, manifest: &str) {
    host.run(&format!("echo \"{manifest}\" >work/web.yaml; git -C work add -A; git -C work commit -q --allow-empty -m change"));
}

fn webhook(report: &mut Report, rounds: usize, plane: &ControlPlane, host: &GitHost) {
    commit(host, &deployment(0));
    let url = format!("{}/work/.git", host.https);
    plane.ok(&[
        "app",
        "add",
        "web",
        "--git",
        &url,
        "--path",
        "web.yaml",
        "--secret",
        "https",
        "--wait=false",
    ]);
    let appears = |round: usize| {
        let selector = format!("round=r{round}");
        as_soon_as("the pod exists", WITHIN, || {
            (!plane.pods(&selector).is_empty()).then_some(())
        });
    };
    appears(0);
    let hook = format!(
        "curl -fsk --noproxy '*' -X POST -H 'X-Gitlab-Token: hush' https://{}/hooks/applications/default/web",
        plane.addresses[0]
    );
    let measure = |round: usize| {
        // The last release is followed by a comparison of its objects.
        wait(Duration::from_secs(4));
        commit(host, &deployment(round));
        timed(|| {
            host.run(&hook);
            appears(round);
        })
    };
    let seconds = median(&mut Vec::from_iter((1..=rounds).map(measure)));
    report.add(Row::new(
        "apps",
        "from a webhook until the new pod exists, against the bound".to_owned(),
        [seconds, 2.0],
        "s",
        1.0,
    ));
}

fn unchanged(report: &mut Report, count: usize, plane: &ControlPlane, host: &GitHost) {
    eprintln!("apps: installing {count} applications");
    host.run(&format!(
        r#"for number in $(seq 0 {count}); do echo "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: map-$number}}}}" >work/$number.yaml; done"#
    ));
    commit(host, &deployment(0));
    plane.ok(&["app", "sync", "web", "--wait=false"]);
    host.run(&format!(
        "for number in $(seq 0 {}); do ln -s work repository-$number; done",
        count / APPS_PER_REPOSITORY
    ));
    let manifests = (0..count).map(|number| {
        let git = format!("{{url: '{}/repository-{}/.git'}}", host.https, number / APPS_PER_REPOSITORY);
        format!(
            "---\n{{apiVersion: skep.io/v1, kind: Application, metadata: {{name: app-{number}}}, \
             spec: {{source: {{git: {git}, path: {number}.yaml, secretName: https, serviceAccountName: skep-app-web}}}}}}\n"
        )
    });
    plane.apply(&String::from_iter(manifests));
    eventually("all are synced", WITHIN, || {
        (plane.ok(&["app", "ls"]).matches("Synced").count() > count).then_some(())
    });
    eprintln!("apps: watching the server for {WATCHED:?}");
    let versions = || {
        plane.ok(&[
            "get",
            "apps",
            "-o",
            "jsonpath={.items[*].metadata.resourceVersion}",
        ])
    };
    let written = versions();
    let pid = plane.servers[0].pid();
    let before = cpu_seconds_with_children(pid);
    wait(WATCHED);
    let percent = (cpu_seconds_with_children(pid) - before) / WATCHED.as_secs_f64() * 100.0;
    assert_eq!(
        versions(),
        written,
        "an application that has not changed was written"
    );
    let row = format!(
        "processor time of one core with {count} unchanged applications, Git's included, against the bound"
    );
    report.add(Row::new("apps", row, [percent, 1.0], "%", 1.0));
}

fn deployment(round: usize) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web}}, spec: {{strategy: {{type: Recreate}}, selector: {{matchLabels: {{app: web}}}}, \
         template: {{metadata: {{labels: {{app: web, round: r{round}}}}}, spec: {{containers: [{{name: web, image: '{SLEEPER}'}}]}}}}}}}}"
    )
}
