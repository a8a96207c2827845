//! Clients that know the API from reflection alone, and have their libraries' default limits.

use std::{path::Path, process::Command};

use skep_tests::{Cluster, SLEEPER, assert_contains, kubernetes::in_repository, words};

use super::{ADMINISTRATOR, EDITOR, add_user, output_of};

#[test]
fn default_clients_read_the_largest_answer_and_the_longest_error_of_each_rpc() {
    let cluster = Cluster::start_listening(&[]);
    cluster.ok(&["create", "namespace", "shop"]);
    let [editor, administrator] = ["editor", "administrator"].map(|name| cluster.path(name));
    add_user(|args| cluster.ok(args), &editor, EDITOR);
    add_user(|args| cluster.ok(args), &administrator, ADMINISTRATOR);

    check_grpcurl(&editor, cluster.address());
    output_of(
        Command::new(in_repository("target/python/bin/python"))
            .args([in_repository("tests/grpc/limits.py"), editor, administrator])
            .arg(SLEEPER),
    );
}

fn check_grpcurl(login: &Path, server: &str) {
    let grpcurl = |flags: &[&str], verb: &str| {
        output_of(
            Command::new(in_repository("target/grpcurl/bin/grpcurl"))
                .current_dir(login)
                .args(words("-cacert ca.crt -cert tls.crt -key tls.key"))
                .args(flags)
                .arg(server)
                .args(words(verb)),
        )
    };
    let services = grpcurl(&[], "list");
    let own = Vec::from_iter(services.lines().filter(|name| !name.starts_with("grpc.")));
    assert_eq!(own, ["skep.v1.Access", "skep.v1.Cluster", "skep.v1.Metrics"]);
    assert_contains(&grpcurl(&[], "describe skep.v1.Cluster"), "rpc ApplyPlan");
    assert_contains(&grpcurl(&[], "grpc.health.v1.Health/Check"), r#""SERVING""#);

    let request = r#"{"object_json": "{\"apiVersion\": \"v1\", \"kind\": \"Secret\", \"metadata\": {\"name\": \"a\", \"namespace\": \"shop\"}}"}"#;
    let answer = grpcurl(&["-d", request], "skep.v1.Cluster/Create");
    assert_contains(&answer, "WRITE_RESULT_CREATED");
}
