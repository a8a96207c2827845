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

/// Runs a shell command in `tests/clients/families`. `$0` is the directory of their packages, and `$1` an image.
fn run_family(command: &str) {
    let cluster = Cluster::start_listening(&[]);
    let [packages, scripts] = ["target/client-families", "tests/clients/families"].map(in_repository);
    let script = format!(r#"cd "$2" && LC_ALL=C.UTF-8 {command}"#);
    Tool::at("sh", &cluster.path("config")).ok(&[
        "-c",
        &script,
        packages.to_str().unwrap(),
        WEB_V1,
        scripts.to_str().unwrap(),
    ]);
}

#[test]
fn the_family_of_fabric8_works() {
    run_family(r#"java -cp "$(echo "$0"/lib/*/site-packages/pyspark/jars)/*" Fabric8.java "$1""#);
}

#[test]
fn the_family_of_kr8s_works() {
    run_family(r#""$0/bin/python" kr8s_client.py "$1""#);
}

#[test]
fn the_family_of_ansible_works() {
    run_family(r#""$0/bin/ansible-playbook" playbook.yaml -e image="$1""#);
}
