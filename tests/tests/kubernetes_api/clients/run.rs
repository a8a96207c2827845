//! `skep run` beside `kubectl run`.

use skep_tests::{Cluster, SLEEPER, eventually};

use super::WITHIN;

#[test]
fn run_passes_input_output_and_exit_code_and_removes_its_pod() {
    let cluster = Cluster::start_listening(&[]);
    let script = "read word; echo got $word; exit 3";
    let run = |name| {
        [
            "run",
            name,
            "-i",
            "--rm",
            "--quiet",
            "--restart=Never",
            "--image",
            SLEEPER,
            "--command",
            "--",
            "sh",
            "-c",
            script,
        ]
    };
    for outcome in [
        cluster.skep_with_input(&run("by-skep"), "honey\n"),
        cluster
            .tool("kubectl")
            .run_with_input(&run("by-kubectl"), "honey\n"),
    ] {
        assert_eq!(
            (outcome.code, outcome.stdout.as_str()),
            (3, "got honey\n"),
            "{outcome:?}"
        );
    }
    eventually("the pods are gone", WITHIN, || {
        cluster
            .ok(&["get", "pods", "-o", "name"])
            .is_empty()
            .then_some(())
    });
}
