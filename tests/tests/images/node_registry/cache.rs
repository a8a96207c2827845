//! A node that reaches registries. Its engine is in a network namespace of its own and reaches neither them nor the agent,
//! so every image that runs has passed through the node's store.

use std::{
    fs,
    io::Write,
    os::unix::fs::PermissionsExt,
    time::{Duration, SystemTime},
};

use serde_json::json;
use skep_image_registry::{Manifest, Store};
use skep_tests::{
    Cluster, Disk, Engine, eventually,
    registry::{PASSWORD, Registry, USER, small_image},
};

use super::fixture::Fixture;

const STORE: &str = "data/agent/images";

#[tokio::test]
async fn public_images_are_cached_until_they_are_pruned() {
    let fixture = start();
    let registry = Registry::start();
    let (image, old) = publish(&fixture, &registry, "one").await;
    fixture.start("one", &image, "");
    fixture.prints("one", "one");
    let (_, new) = publish(&fixture, &registry, "two").await;
    fixture.start("two", &image, "");
    fixture.prints("two", "two");
    let download = format!("\"GET /v2/shop/web/blobs/{}", old.layers[0].digest);
    assert_eq!(registry.log().matches(&download).count(), 1, "the shared layer");
    let listed = fixture.ok("image ls");
    assert!(
        listed.contains(&format!(
            "{}, pulled by {}",
            registry.address(),
            fixture.cluster.node()
        )),
        "{listed}"
    );

    a_pinned_image_gets_a_lost_layer_from_its_registry(&fixture, &image, &new);
    fixture.ok(&format!("image push {image} --from registry --name kept:1"));
    drop(registry);
    fixture.start("again", &image, "");
    fixture.prints("again", "two");

    fixture.ok("delete pod --all");
    let store = Store::new(fixture.cluster.path(STORE));
    make_old(&store);
    assert_eq!(fixture.ok("image prune"), format!("{image} removed"));
    eventually("only the pushed image is left", Duration::from_secs(60), || {
        (store.blobs().unwrap().len() == 4).then_some(())
    });
    assert!(store.has_blobs(&new));
}

#[tokio::test]
async fn private_images_need_a_pull_secret_or_a_credential_helper() {
    let fixture = start();
    let registry = Registry::start_private();
    let (image, _) = publish(&fixture, &registry, "private").await;
    let server = registry.address();
    fixture.ok(&format!("create secret docker-registry key --docker-server {server} --docker-username {USER} --docker-password {PASSWORD}"));
    fixture.start("owner", &image, "imagePullSecrets: [{name: key}]");
    fixture.prints("owner", "private");
    fixture.start("stranger", &image, "");
    fixture.cannot_pull("stranger", "authentication required");

    install_helper(&fixture, server, "expired");
    fixture.start("expired", &image, "");
    fixture.cannot_pull("expired", "authentication required");
    install_helper(&fixture, server, PASSWORD);
    fixture.start("helped", &image, "");
    fixture.prints("helped", "private");

    drop(registry);
    fixture.start("late", &image, "");
    fixture.cannot_pull("late", "refused");
}

#[tokio::test]
async fn a_full_disk_costs_the_cache_but_no_pushed_image() {
    let fixture = start();
    let registry = Registry::start();
    let disk = Disk::new(&fixture.cluster.path(STORE), 32);
    let (image, pushed) = publish(&fixture, &registry, "pushed").await;
    fixture.ok(&format!("image push {image} --from registry --name kept:1"));
    fixture.ok(&format!("image push {image} --from registry --name spare:1"));
    fixture.start("spare", "spare:1", "");
    fixture.prints("spare", "pushed");
    let (_, cached) = publish(&fixture, &registry, "cached").await;
    fixture.start("cached", &image, "");
    fixture.prints("cached", "cached");
    drop(registry);

    let store = Store::new(disk.path());
    make_old(&store);
    let mut filler = fs::File::create(disk.path().join("filler")).unwrap();
    // A sync releases the blocks that ext4 has reserved for delayed writes.
    for _ in 0..3 {
        while filler.write_all(&[1; 1024]).is_ok() {}
        filler.sync_all().unwrap();
    }
    // A removal starts the collection at once.
    fixture.ok("image rm spare:1 --force");
    eventually("the cache is freed", Duration::from_secs(60), || {
        store.size(cached.layers[1].digest).is_none().then_some(())
    });
    fixture.start("kept", "kept:1", "");
    fixture.prints("kept", "pushed");
    assert!(store.has_blobs(&pushed));
}

fn make_old(store: &Store) {
    for blob in store.blobs().unwrap() {
        let file = fs::File::open(store.path(blob.digest)).unwrap();
        file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
    }
}

fn a_pinned_image_gets_a_lost_layer_from_its_registry(fixture: &Fixture, image: &str, manifest: &Manifest) {
    fixture.ok(&format!("image pin {image}"));
    Store::new(fixture.cluster.path(STORE))
        .remove(manifest.layers[1].digest)
        .unwrap();
    fixture.start("pinned", &format!("{image}@{}", manifest.digest), "");
    fixture.prints("pinned", "two");
    fixture.ok(&format!("image unpin {image}"));
}

fn start() -> Fixture {
    let mut cluster = Cluster::prepare(Engine::own("cache", 29));
    cluster.set_args(&["--registry-port", "0", "--pod-network", "engine"]);
    let mut command = cluster.command(&[]);
    let path = format!(
        "{}:{}",
        cluster.path("").display(),
        std::env::var("PATH").unwrap()
    );
    command.env("DOCKER_CONFIG", cluster.path("")).env("PATH", path);
    cluster.spawn(command);
    cluster.wait_for_node();
    Fixture::new(cluster)
}

async fn publish(fixture: &Fixture, registry: &Registry, payload: &str) -> (String, Manifest) {
    let manifest = small_image(&fixture.store, "shop/web:1", format!("{payload}\n").as_bytes()).await;
    (
        registry
            .push(&fixture.store, &"shop/web:1".parse().unwrap())
            .await
            .to_string(),
        manifest,
    )
}

fn install_helper(fixture: &Fixture, server: &str, password: &str) {
    let helper = fixture.cluster.path("docker-credential-test");
    let answer = json!({"Username": USER, "Secret": password});
    fs::write(
        &helper,
        format!("#!/bin/sh\n[ \"$1 $(cat)\" = 'get {server}' ] && echo '{answer}'\n"),
    )
    .unwrap();
    fs::set_permissions(helper, fs::Permissions::from_mode(0o755)).unwrap();
    fs::write(
        fixture.cluster.path("config.json"),
        json!({"credHelpers": {server: "test"}}).to_string(),
    )
    .unwrap();
}
