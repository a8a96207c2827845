//! The stories of `tests/beside/judge`, compared with the recordings of a whole Kubernetes.

use std::{env, process::Command};

use skep_tests::{
    Cluster, Engine,
    kubernetes::{Tool, in_repository},
};

#[test]
fn stories_go_as_on_a_whole_kubernetes() {
    let image = Command::new(in_repository("tests/beside/judge/image")).status();
    assert!(image.expect("bash starts").success(), "the image is made");
    let mut cluster = Cluster::prepare(Engine::shared());
    cluster.listen();
    cluster.set_args(&["--kubelet-dir", cluster.path("kubelet").to_str().unwrap()]);
    cluster.up_and_wait();
    let config = cluster.path("config");
    let clients = in_repository("target/clients/bin");
    let path = format!("{}:{}", clients.display(), env::var("PATH").unwrap_or_default());
    let status = Tool::at(in_repository("target/python/bin/python"), &config)
        .command(&["-B"])
        .args([in_repository("tests/beside/judge/judge.py"), config.clone()])
        .env("PATH", path)
        .status();
    assert!(status.expect("Python starts").success(), "the stories differ");
}
