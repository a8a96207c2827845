//! All routes and RPCs, from the descriptors, from discovery, and from the routers' source: a new one is walked by itself.

use std::{collections::BTreeSet, fs, path::Path, sync::LazyLock};

use prost::Message;
use prost_types::FileDescriptorSet;
use serde_json::Value;
use skep_tests::rest::{JSON, Rest};

use super::Site;

/// The files that match paths, below `crates`, each with the beginning of its paths.
const ROUTERS: [(&str, &str); 9] = [
    ("server-rest/src/router.rs", "/"),
    ("server-rest/src/openapi/mod.rs", "/"),
    ("server/src/metrics/scrape.rs", "/"),
    ("server/src/hooks.rs", "/"),
    ("server/src/dashboard/mod.rs", "/dashboard/"),
    ("server/src/dashboard/mod.rs", "/dashboard/api/"),
    ("server/src/dashboard/queries.rs", "/dashboard/api/"),
    ("server/src/dashboard/sign_in.rs", "/dashboard/api/session/"),
    (
        "server/src/dashboard/operations/mod.rs",
        "/dashboard/api/operations/",
    ),
];

/// gRPC's own services, which skep's descriptors lack.
const STANDARD_RPCS: [&str; 4] = [
    "/grpc.health.v1.Health/Check",
    "/grpc.health.v1.Health/Watch",
    "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
];

pub(super) fn descriptors() -> &'static FileDescriptorSet {
    static ALL: LazyLock<FileDescriptorSet> =
        LazyLock::new(|| FileDescriptorSet::decode(skep_proto::FILE_DESCRIPTOR_SET).unwrap());
    &ALL
}

/// The path of each method, and the type of its request.
pub(super) fn rpcs() -> Vec<(String, &'static str)> {
    let mut all = Vec::from(STANDARD_RPCS.map(|path| (path.to_owned(), "")));
    for file in &descriptors().file {
        for service in &file.service {
            all.extend(service.method.iter().map(|method| {
                let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                (path, method.input_type())
            }));
        }
    }
    all
}

/// The method and path of each verb of each resource and subresource, in the namespace `team`.
pub(super) async fn resources(site: &Site) -> BTreeSet<(&'static str, String)> {
    let rest = Rest::new(&site.plane.config(), &site.plane.addresses[0]);
    let get = async |path: &str| -> Value {
        serde_json::from_slice(&rest.get(path, JSON).await.unwrap().bytes().await.unwrap()).unwrap()
    };
    let groups = get("/apis").await;
    let versions = items(&groups["groups"]).flat_map(|group| items(&group["versions"]));
    let roots = versions.map(|version| format!("/apis/{}", version["groupVersion"].as_str().unwrap()));
    let mut all = BTreeSet::new();
    for root in roots.chain(["/api/v1".to_owned()]) {
        for resource in items(&get(&root).await["resources"]) {
            let scope = if resource["namespaced"] == true {
                "/namespaces/team"
            } else {
                ""
            };
            let name = resource["name"].as_str().unwrap();
            let (collection, one) = match name.split_once('/') {
                Some((plural, part)) => (format!("{plural}/a/{part}"), format!("{plural}/a/{part}")),
                None => (name.to_owned(), format!("{name}/a")),
            };
            all.extend(items(&resource["verbs"]).map(|verb| {
                let (method, path) = match verb.as_str().unwrap() {
                    "get" => ("GET", one.clone()),
                    "list" => ("GET", collection.clone()),
                    "watch" => ("GET", format!("{collection}?watch=1")),
                    "create" => ("POST", collection.clone()),
                    "update" => ("PUT", one.clone()),
                    "patch" => ("PATCH", one.clone()),
                    "delete" => ("DELETE", one.clone()),
                    "deletecollection" => ("DELETE", collection.clone()),
                    other => panic!("the verb {other} is not walked"),
                };
                (method, format!("{root}{scope}/{path}"))
            }));
        }
    }
    all
}

/// The server's other paths. Every word in a router counts as one, which is too many rather than too few.
pub(super) fn other_paths() -> BTreeSet<String> {
    let mut all =
        BTreeSet::from(["/api", "/apis", "/dashboard/", "/hooks/applications/team/a"].map(str::to_owned));
    for (file, prefix) in ROUTERS {
        let source = source(file);
        let words = source.lines().flat_map(|line| line.split('"').skip(1).step_by(2));
        let is_path = |word: &&str| {
            word.bytes()
                .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'/' | b'-'))
        };
        all.extend(
            words
                .filter(is_path)
                .map(|word| format!("{prefix}{}", word.trim_start_matches('/'))),
        );
        all.extend(patterns(&source).map(|path| format!("{prefix}{path}")));
    }
    all
}

/// The paths of a node's registry.
pub(super) fn registry_paths() -> Vec<String> {
    let source = source("image-registry/src/serve/route.rs");
    patterns(&source).map(|path| format!("/{path}")).collect()
}

/// A path for each arm like `["v2", name @ .., "blobs", hash] =>`.
fn patterns(source: &str) -> impl Iterator<Item = String> {
    let arms = source
        .lines()
        .filter_map(|line| line.trim().strip_prefix('[')?.split_once("] =>"));
    arms.map(|(pattern, _)| {
        let segments = pattern
            .split(", ")
            .map(|segment| match segment.split('"').nth(1) {
                Some(word) => word.to_owned(),
                None if segment.ends_with("..") => "a".to_owned(),
                None => format!("sha256:{}", "0".repeat(64)),
            });
        Vec::from_iter(segments).join("/")
    })
}

fn source(file: &str) -> String {
    let text =
        fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates").join(file)).unwrap();
    text.split("#[cfg(test)]").next().unwrap().to_owned()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().unwrap().iter()
}
