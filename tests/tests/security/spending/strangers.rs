//! Walks all routes and RPCs without a login, and with an account without roles, under a cap on memory.

use std::{fs, process::Command};

use bytes::Bytes;
use skep_tests::{Cluster, eventually, free_port};

use super::{
    SOON, Site,
    bodies::Shape,
    cap_memory,
    client::{Answer, Client, GRPC, JSON, Request},
    routes,
};

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];

const REST_BYTES_MAX: usize = 3 << 20;
const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// The largest bodies that a stranger may send: to the sign-in, and to the rest.
const SMALL_BYTES: [usize; 2] = [8 << 10, 64 << 10];

/// Such a body, the window of its stream, and the client's own buffer.
const TAKEN_BYTES_MAX: usize = 512 << 10;

const SPARE_MIB: u64 = 256;

/// The calls that succeed for an account without roles, whatever their texts are.
const OPEN_RPCS: [&str; 8] = [
    "/grpc.health.v1.Health/Check",
    "/grpc.health.v1.Health/Watch",
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
    "/skep.v1.Cluster/ApiResources",
    "/skep.v1.Cluster/Info",
    "/skep.v1.Join/Clock",
    "/skep.v1.SealingKeys/Current",
];

fn start() -> (Site, [Client; 2]) {
    let site = Site::start();
    let clients = [site.client(None), site.account("team", "nobody", None)];
    cap_memory(site.plane.servers[0].pid(), SPARE_MIB);
    (site, clients)
}

/// Sends the largest body, and each costly one that the route may read. Returns the answer to the largest.
async fn walk(client: &Client, method: &str, path: &str, largest: &Bytes) -> Answer {
    let request = Request::new(method, path, JSON, largest.clone());
    let answer = client.send(&request).await;
    // A webhook's signature covers its body, which is hashed as it arrives.
    assert!(
        answer.taken_bytes <= TAKEN_BYTES_MAX || path.starts_with("/hooks/"),
        "{}: {answer:?}",
        request.name()
    );
    if answer.code != 200 {
        answer.assert_in_proportion(&Request::new(method, path, JSON, ""));
    }
    // Else the refusal has come before the body.
    if answer.code == 400 || answer.text.contains("sends at most") {
        for (shape, bytes) in Shape::ALL
            .into_iter()
            .flat_map(|shape| SMALL_BYTES.map(|bytes| (shape, bytes)))
        {
            let request = Request::new(method, path, shape.media_type(), shape.document(bytes, 0));
            client.send(&request).await.assert_in_proportion(&request);
        }
    }
    answer
}

#[test]
fn every_resource_refuses_a_stranger_before_the_body() {
    let (mut site, clients) = start();
    let largest = Bytes::from(Shape::Dense.document(REST_BYTES_MAX, 0));
    site.runtime.block_on(async {
        let resources = routes::resources(&site).await;
        assert!(resources.contains(&(
            "POST",
            "/api/v1/namespaces/team/serviceaccounts/a/token".to_owned()
        )));
        for (client, refusal) in clients.iter().zip([401, 403]) {
            for (method, path) in &resources {
                let answer = walk(client, method, path, &largest).await;
                assert_eq!(answer.code, refusal, "{method} {path}: {answer:?}");
            }
        }
    });
    site.assert_serves();
}

#[test]
fn no_other_route_takes_a_large_body_from_a_stranger() {
    let (mut site, clients) = start();
    let largest = Bytes::from(Shape::LongKey.draft(REST_BYTES_MAX));
    let paths = routes::other_paths();
    for known in [
        "/openid/v1/jwks",
        "/metrics/state",
        "/dashboard/api/edit",
        "/dashboard/api/operations/upload",
    ] {
        assert!(paths.contains(known), "{known} is not among {paths:?}");
    }
    site.runtime.block_on(async {
        for client in &clients {
            for (path, method) in paths.iter().flat_map(|path| METHODS.map(|method| (path, method))) {
                let answer = walk(client, method, path, &largest).await;
                assert!(
                    answer.code >= 300 || method == "GET",
                    "{method} {path}: {answer:?}"
                );
            }
        }
    });
    site.assert_serves();
}

#[test]
fn no_rpc_takes_a_large_message_from_a_stranger() {
    let (mut site, clients) = start();
    let largest = Bytes::from(Shape::Dense.message(".skep.v1.CreateRequest", MESSAGE_BYTES_MAX));
    site.runtime.block_on(async {
        for (path, input) in routes::rpcs() {
            for client in &clients {
                let answer = client
                    .send(&Request::new("POST", &path, GRPC, largest.clone()))
                    .await;
                let is_stream = path.ends_with("/Exec") || path.contains("reflection");
                assert!(
                    answer.taken_bytes <= TAKEN_BYTES_MAX && (answer.code >= 400 || is_stream),
                    "{path}: {answer:?}"
                );
                for shape in [Shape::Dense, Shape::Deep, Shape::LongKey] {
                    let request = Request::new("POST", &path, GRPC, shape.message(input, SMALL_BYTES[1]));
                    let answer = client.send(&request).await;
                    answer.assert_in_proportion(&request);
                    assert!(
                        answer.code >= 400 || OPEN_RPCS.contains(&&*path),
                        "{path}: {answer:?}"
                    );
                }
            }
        }
    });
    site.assert_serves();
}

#[test]
fn the_registry_of_a_node_reads_no_body_of_a_stranger() {
    let port = free_port().to_string();
    let cluster = Cluster::start_with(&["--registry-port", &port]);
    let body = cluster.path("body");
    fs::write(&body, Shape::Dense.document(REST_BYTES_MAX, 0)).unwrap();
    // curl sends the body only once the server asks for it.
    let send = |method: &str, path: &str, login: &[&str]| {
        let output = Command::new("curl")
            .args([
                "-s",
                "--noproxy",
                "*",
                "-m",
                "60",
                "-o",
                "/dev/null",
                "-X",
                method,
            ])
            .args(["-H", "expect: 100-continue", "--expect100-timeout", "60"])
            .args(["-w", "%{http_code} %{size_upload}", "--data-binary"])
            .args([
                format!("@{}", body.display()),
                format!("http://127.0.0.1:{port}{path}"),
            ])
            .args(login)
            .output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    eventually("the registry listens", SOON, || {
        (!send("GET", "/v2", &[]).starts_with("000")).then_some(())
    });
    cluster.ok(&["create", "serviceaccount", "nobody"]);
    let user = format!("nobody:{}", cluster.ok(&["create", "token", "nobody"]).trim());
    cap_memory(cluster.pid(), SPARE_MIB);
    let paths = routes::registry_paths();
    assert!(paths.contains(&"/v2/a/blobs/uploads".to_owned()), "{paths:?}");
    for login in [&[][..], &["-u", &user]] {
        for (path, method) in paths.iter().flat_map(|path| METHODS.map(|method| (path, method))) {
            let answer = send(method, path, login);
            let is_refused = answer.starts_with('4') || method == "GET" && !answer.starts_with("000");
            assert!(is_refused && answer.ends_with(" 0"), "{method} {path}: {answer}");
        }
    }
    cluster.ok(&["get", "nodes"]);
}
