//! Jobs on a real engine: they complete, fail and keep their last words, and a cron job starts them.

use std::time::Duration;

use skep_tests::{Cluster, SLEEPER, eventually};

const SOON: Duration = Duration::from_secs(60);

/// Beyond the next full minute.
const A_MINUTE: Duration = Duration::from_secs(100);

/// A job of this name that runs a shell command, with more fields of its spec.
fn job(name: &str, command: &str, spec: &str, restart: &str) -> String {
    format!(
        r#"
apiVersion: batch/v1
kind: Job
metadata: {{name: {name}}}
spec:
  {spec}
  template:
    spec:
      restartPolicy: {restart}
      terminationGracePeriodSeconds: 1
      containers: [{{name: main, image: '{SLEEPER}', command: [sh, -c, '{command}']}}]
"#
    )
}

fn wait(cluster: &Cluster, condition: &str, name: &str) {
    let condition = format!("--for=condition={condition}");
    cluster.ok(&["wait", &condition, name, "--timeout=90s"]);
}

#[test]
fn a_job_completes_and_its_log_stays_until_it_is_deleted() {
    let cluster = Cluster::start();
    let image = format!("--image={SLEEPER}");
    cluster.ok(&[
        "create",
        "job",
        "sum",
        &image,
        "--",
        "sh",
        "-c",
        "echo $((1 + 2))",
    ]);
    wait(&cluster, "complete", "job/sum");
    assert_eq!(cluster.ok(&["logs", "job/sum"]), "3\n");
    let table = cluster.ok(&["get", "jobs"]);
    assert!(table.contains("Complete") && table.contains("1/1"), "{table}");

    let spec = "completions: 3\n  parallelism: 2\n  completionMode: Indexed";
    cluster.apply(&job(
        "parts",
        "echo $JOB_COMPLETION_INDEX on $(busybox hostname)",
        spec,
        "Never",
    ));
    wait(&cluster, "complete", "job/parts");
    assert_eq!(cluster.object("job/parts")["status"]["completedIndexes"], "0-2");
    let log = cluster.ok(&["logs", "-l", "job-name=parts"]);
    let mut lines: Vec<&str> = log.lines().collect();
    lines.sort_unstable();
    assert_eq!(lines, ["0 on parts-0", "1 on parts-1", "2 on parts-2"]);

    cluster.ok(&["delete", "job", "sum", "parts"]);
    eventually("the pods are gone with their jobs", SOON, || {
        cluster
            .ok(&["get", "pods", "-o", "name"])
            .is_empty()
            .then_some(())
    });
}

#[test]
fn a_job_that_fails_reports_why_and_keeps_the_last_log() {
    let cluster = Cluster::start();
    let words = "echo last words; exit 3";
    cluster.apply(&job("restarted", words, "backoffLimit: 1", "OnFailure"));
    let policy = "podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [3]}}]}";
    cluster.apply(&job("hopeless", words, policy, "Never"));
    wait(&cluster, "failed", "job/hopeless");
    wait(&cluster, "failed", "job/restarted");
    for name in ["job/hopeless", "job/restarted"] {
        assert_eq!(cluster.ok(&["logs", name]), "last words\n", "{name}");
    }
    let described = cluster.ok(&["describe", "job", "hopeless"]);
    assert!(described.contains("container main exited with 3"), "{described}");
    let described = cluster.ok(&["describe", "job", "restarted"]);
    assert!(described.contains("BackoffLimitExceeded"), "{described}");
}

#[test]
fn a_cron_job_starts_a_job_each_minute_and_one_by_hand() {
    let cluster = Cluster::start();
    let image = format!("--image={SLEEPER}");
    cluster.ok(&[
        "create",
        "cronjob",
        "tick",
        &image,
        "--schedule=* * * * *",
        "--",
        "sh",
        "-c",
        "echo tick",
    ]);
    let described = cluster.ok(&["describe", "cronjob", "tick"]);
    assert!(
        described.contains("* * * * * (UTC)") && described.contains("Next Run:"),
        "{described}"
    );
    cluster.ok(&["create", "job", "by-hand", "--from=cronjob/tick"]);
    wait(&cluster, "complete", "job/by-hand");
    let name = eventually("a job was started", A_MINUTE, || {
        let jobs = cluster.ok(&["get", "jobs", "-o", "name"]);
        jobs.lines()
            .find(|name| name.contains("/tick-"))
            .map(str::to_owned)
    });
    wait(&cluster, "complete", &name);
    assert_eq!(cluster.ok(&["logs", &name]), "tick\n");
    cluster.ok(&["delete", "cronjob", "tick"]);
    eventually("the jobs are gone with their cron job", SOON, || {
        cluster
            .ok(&["get", "jobs,pods", "-o", "name"])
            .is_empty()
            .then_some(())
    });
}
