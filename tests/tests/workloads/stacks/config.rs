//! `skep stack config` beside Docker Compose. Needs no cluster.

use std::process::Command;

use skep_tests::{Outcome, kubernetes::in_repository, skep_binary};

#[test]
fn projects_are_read_as_docker_compose_reads_them() {
    let compose = in_repository("target/compose/bin/docker-compose");
    assert!(compose.exists(), "Docker Compose is missing: run ./dev test");
    let mut python = Command::new(in_repository("target/python/bin/python"));
    python.arg("-B");
    python.args([in_repository("tests/beside/compose.py"), compose, skep_binary()]);
    let Outcome { code, stdout, stderr } = python.output().unwrap().into();
    assert_eq!(code, 0, "{stdout}{stderr}");
}
