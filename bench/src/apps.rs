//! Benchmark: applications that follow a Git or Helm repository. The time from a webhook to the new pod, and the cost of many that do not change.

use std::{fs, os::unix::fs::PermissionsExt, path::Path, process::Command, time::Duration};

use skep_tests::{
    ControlPlane, GitHost, Host, Loopback, SLEEPER, as_soon_as, eventually, kubernetes::in_repository,
    skep_binary,
};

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

/// Makes an index of 30 MB, as the largest public repositories have.
const OTHER_VERSIONS: usize = 20_000;

/// This machine, with Helm in a directory that the user `nobody` can use.
struct WithHelm<'a>(&'a Path);

impl Host for WithHelm<'_> {
    fn command(&self, program: &Path) -> Command {
        let mut command = Loopback.command(program);
        command
            .env("PATH", format!("{}:/usr/bin:/bin", self.0.display()))
            .env("TMPDIR", self.0);
        command
    }

    fn address(&self) -> String {
        Loopback.address()
    }
}

pub(crate) fn run(report: &mut Report, rounds: usize, count: usize) {
    with_server(|plane, host| {
        webhook(report, rounds, plane, host);
        unchanged(report, count, plane, host);
    });
    with_server(|plane, host| unchanged_charts(report, count, plane, host));
}

fn with_server(measure: impl FnOnce(&ControlPlane, &GitHost)) {
    let programs = tempfile::tempdir().expect("a directory");
    fs::set_permissions(&programs, PermissionsExt::from_mode(0o1777)).expect("it is this user's");
    fs::copy(
        in_repository("target/clients/bin/helm"),
        programs.path().join("helm"),
    )
    .expect("Helm is installed");
    let mut plane = ControlPlane::new();
    plane.add_server(&WithHelm(programs.path()), &[]);
    plane.wait_for_voters(1);
    let directory = tempfile::tempdir().expect("a directory");
    let host = GitHost::start(directory.path());
    let skep = format!(
        "skep() {{ SKEP_CONFIG={} {} \"$@\"; }}",
        plane.config().display(),
        skep_binary().display()
    );
    host.run(&format!("{skep}; {}", GitHost::SECRETS));
    measure(&plane, &host);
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
    install(plane, &String::from_iter(manifests), count + 1);
    watch(
        report,
        plane,
        &format!("{count} unchanged applications, Git's included"),
    );
}

/// Each application has a chart of its own from one repository, and its values from Git.
fn unchanged_charts(report: &mut Report, count: usize, plane: &ControlPlane, host: &GitHost) {
    eprintln!("apps: installing {count} charts");
    let helm = in_repository("target/clients/bin/helm");
    let filler = "    - a-keyword-of-this-chart\\n".repeat(45);
    host.run(&format!(
        r#"for number in $(seq {count}); do mkdir -p charts/$number/templates
          echo "{{apiVersion: v2, name: chart-$number, version: 1.0.0}}" >charts/$number/Chart.yaml
          echo "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: map-$number}}}}" >charts/$number/templates/map.yaml
        done
        {helm} package charts/* -d files; {helm} repo index files
        (echo '  other:'; for number in $(seq {OTHER_VERSIONS}); do
          printf "  - version: 1.0.$number\n    digest: a%063d\n    urls: [other-1.0.$number.tgz]\n    keywords:\n{filler}" $number
        done) >others; sed -i '/^entries:/r others' files/index.yaml"#,
        helm = helm.display()
    ));
    commit(host, "replicas: 1");
    plane.ok(&[
        "create",
        "rolebinding",
        "charts",
        "--clusterrole=edit",
        "--serviceaccount=default:default",
    ]);
    let url = &host.https;
    let manifests = (1..=count).map(|number| {
        format!(
            "---\n{{apiVersion: skep.io/v1, kind: Application, metadata: {{name: app-{number}}}, spec: {{source: {{\
             chart: {{repository: '{url}/files', name: chart-{number}, version: 1.x, secretName: https}}, \
             git: {{url: '{url}/work/.git'}}, valuesFiles: [web.yaml], secretName: https, serviceAccountName: default}}}}}}\n"
        )
    });
    let manifests = String::from_iter(manifests);
    let seconds = timed(|| install(plane, &manifests, count));
    eprintln!("apps: they were installed in {seconds:.0} s");
    host.run(": >access.log");
    watch(
        report,
        plane,
        &format!("{count} unchanged charts of an index of 30 MB"),
    );
    host.run("grep 'index.yaml - 304' access.log; ! grep -e 'index.yaml - 200' -e tgz access.log");
}

fn install(plane: &ControlPlane, manifests: &str, total: usize) {
    plane.apply(manifests);
    eventually("all are synced", WITHIN, || {
        (plane.ok(&["app", "ls"]).matches("Synced").count() >= total).then_some(())
    });
}

fn watch(report: &mut Report, plane: &ControlPlane, subject: &str) {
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
    let row = format!("processor time of one core with {subject}, against the bound");
    report.add(Row::new("apps", row, [percent, 1.0], "%", 1.0));
}

fn deployment(round: usize) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web}}, spec: {{strategy: {{type: Recreate}}, selector: {{matchLabels: {{app: web}}}}, \
         template: {{metadata: {{labels: {{app: web, round: r{round}}}}}, spec: {{containers: [{{name: web, image: '{SLEEPER}'}}]}}}}}}}}"
    )
}
