//! The scripts of `tests/clients`, which make their own assertions.

use skep_tests::{
    Cluster, WEB_V1,
    kubernetes::{Tool, in_repository},
};

#[test]
fn the_python_client_works() {
    let cluster = Cluster::start_listening(&[]);
    let script = in_repository("tests/clients/python_client.py");
    let python = Tool::at(in_repository("target/python/bin/python"), &cluster.path("config"));
    python.ok(&[script.to_str().unwrap(), WEB_V1]);
}

#[test]
fn the_javascript_client_works() {
    let cluster = Cluster::start_listening(&[]);
    let script = in_repository("tests/clients/javascript-client.mjs");
    Tool::at("node", &cluster.path("config")).ok(&[script.to_str().unwrap(), WEB_V1]);
}
