//! An offline node in a network namespace without routes, on each of Docker's image stores.

use std::fs::{self, File};

use skep_image_registry::{Digest, Store, digest_of};
use skep_tests::{
    Cluster, Engine, manifest,
    registry::{Registry, multi_platform_image, small_image},
};

use super::fixture::{Fixture, fail, succeed};

const NODE: &str = "127.0.0.1:7450";

#[tokio::test]
async fn images_reach_the_classic_store() {
    story(Engine::own("classic", 29)).await;
}

#[tokio::test]
async fn images_reach_the_containerd_store() {
    let engine = Engine::with_containerd_store("containerd", 29);
    assert!(
        engine
            .docker_lines(&["info"])
            .concat()
            .contains("io.containerd.snapshotter")
    );
    story(engine).await;
}

async fn story(engine: Engine) {
    let fixture = Fixture::new(Cluster::start_on(engine));
    fixture.ok("image settings --offline=true");
    let index = pods_run_by_tag_digest_and_both(&fixture).await;
    pull_policy_never_takes_a_pushed_image(&fixture).await;
    let token = token_of_deployer(&fixture);
    skopeo_copies_all_platforms(&fixture, index, &token);
    docker_pulls_and_pushes(&fixture, &token);
    images_come_from_the_engine(&fixture);
    a_replaced_tag_reaches_new_containers(&fixture).await;
    a_damaged_layer_is_dropped_and_pushed_again(&fixture).await;
    only_unused_images_are_removed(&fixture);
}

/// Returns the digest of `multi:1`.
async fn pods_run_by_tag_digest_and_both(fixture: &Fixture) -> Digest {
    let registry = Registry::start();
    let single = small_image(&fixture.store, "single:1", b"single\n").await.digest;
    let multi = multi_platform_image(&fixture.store, "multi:1", b"multi\n")
        .await
        .digest;
    for (name, digest) in [("single", single), ("multi", multi)] {
        let there = registry
            .push(&fixture.store, &format!("{name}:1").parse().unwrap())
            .await;
        let forms = [
            ("tag", format!("{name}:1")),
            ("digest", format!("registry.internal:5000/{name}@{digest}")),
            ("both", format!("shop/{name}:2@{digest}")),
        ];
        for (form, image) in &forms {
            fixture.ok(&format!("image push {there} --name {image}"));
            fixture.start(&format!("{name}-{form}"), image, "");
        }
        for (form, _) in forms {
            fixture.prints(&format!("{name}-{form}"), name);
        }
    }
    assert!(!succeed(&mut fixture.tool("docker", "images --digests")).contains("skep-import"));
    fixture.start("missing", "missing:1", "");
    fixture.start("alias", &format!("shop/multi:skep-sha256-{}", multi.hex()), "");
    fixture.cannot_pull("missing", "the cluster is offline and has no image missing:1");
    fixture.cannot_pull("alias", "reserved");
    multi
}

async fn pull_policy_never_takes_a_pushed_image(fixture: &Fixture) {
    let registry = Registry::start();
    small_image(&fixture.store, "loaded:1", b"loaded\n").await;
    let there = registry.push(&fixture.store, &"loaded:1".parse().unwrap()).await;
    fixture.ok(&format!("image push {there} --name loaded:1"));
    let container = "{name: main, image: 'loaded:1', imagePullPolicy: Never}";
    fixture.cluster.apply(&manifest::pod("never", container, ""));
    fixture.prints("never", "loaded");
}

async fn a_replaced_tag_reaches_new_containers(fixture: &Fixture) {
    let registry = Registry::start();
    let push = async |payload: &str| {
        let source = format!("{payload}:1");
        small_image(&fixture.store, &source, format!("{payload}\n").as_bytes()).await;
        let there = registry.push(&fixture.store, &source.parse().unwrap()).await;
        let pushed = fixture
            .cluster
            .skep(&["image", "push", &there.to_string(), "--name", "moved:1"]);
        pushed.stderr
    };
    let start = |pod: &str, policy: &str, payload: &str| {
        let container = format!("{{name: main, image: 'moved:1', imagePullPolicy: {policy}}}");
        fixture.cluster.apply(&manifest::pod(pod, &container, ""));
        fixture.prints(pod, payload);
    };
    assert_eq!(push("old").await, "");
    start("before", "IfNotPresent", "old");
    fixture.ok("wait pod/before --for condition=Ready");
    let warning = push("new").await;
    assert!(
        warning.contains("old image of moved:1 (default/before)"),
        "{warning}"
    );
    start("after", "IfNotPresent", "new");
    start("after-never", "Never", "new");
    let listed = fixture.ok("image ls");
    let former = listed.lines().find(|line| line.starts_with("moved@"));
    assert!(former.is_some_and(|line| line.contains(" yes ")), "{listed}");
    assert!(!fixture.ok("image prune --all --dry-run").contains("moved@"));
    assert!(fixture.ok("describe pod before").contains("ImageReplaced"));
}

async fn a_damaged_layer_is_dropped_and_pushed_again(fixture: &Fixture) {
    let registry = Registry::start();
    let image = small_image(&fixture.store, "rotten:1", b"fresh\n").await;
    let there = registry.push(&fixture.store, &"rotten:1".parse().unwrap()).await;
    let push = format!("image push {there} --name rotten:1");
    fixture.ok(&push);
    let layer = Store::new(fixture.cluster.path("data/agent/images")).path(image.layers[1].digest);
    let mut bytes = fs::read(&layer).unwrap();
    bytes[20] ^= 1;
    fs::write(&layer, bytes).unwrap();

    fixture.start("rotten", "rotten:1", "");
    fixture.cannot_pull("rotten", "a layer was damaged on this node's disk");
    assert!(!layer.exists());
    let state = || {
        let listed = fixture.ok("image ls");
        let row = listed.lines().find(|line| line.starts_with("rotten:1 ")).unwrap();
        ["missing", "kept"].into_iter().find(|state| row.contains(state))
    };
    assert_eq!(state(), Some("missing"));

    fixture.ok("delete pod rotten");
    fixture.ok(&push);
    assert_eq!(state(), Some("kept"));
    fixture.start("fresh", "rotten:1", "");
    // containerd may resume its damaged download once more; the next attempt succeeds.
    fixture.ok("wait pod/fresh --for condition=Ready --timeout 2m");
    fixture.prints("fresh", "fresh");
}

fn token_of_deployer(fixture: &Fixture) -> String {
    fixture.ok("create serviceaccount deployer");
    let token = fixture.ok("create token deployer");
    fail(
        &mut fixture.tool("docker", &format!("login {NODE} -u deployer -p {token}")),
        "deployer",
    );
    fixture.ok("create clusterrole pusher --verb create --resource images.skep.io");
    fixture.ok("create clusterrolebinding pusher --clusterrole pusher --serviceaccount default:deployer");
    token
}

fn skopeo_copies_all_platforms(fixture: &Fixture, index: Digest, token: &str) {
    let skopeo = |line: String| succeed(&mut fixture.tool("skopeo", &format!("--insecure-policy {line}")));
    skopeo(format!(
        "copy --all --src-tls-verify=false docker://{NODE}/multi:1 oci-archive:multi.tar"
    ));
    fixture.refused("image load multi.tar", "--name");
    fixture.ok("image load multi.tar --name copy:loaded");
    skopeo(format!(
        "copy --all --dest-tls-verify=false --dest-creds deployer:{token} oci-archive:multi.tar docker://{NODE}/copy:pushed"
    ));
    for tag in ["loaded", "pushed"] {
        let served = skopeo(format!(
            "inspect --raw --tls-verify=false docker://{NODE}/copy:{tag}"
        ));
        assert_eq!(digest_of(served.as_bytes()), index);
    }
    assert!(skopeo(format!("list-tags --tls-verify=false docker://{NODE}/copy")).contains("loaded"));
}

fn docker_pulls_and_pushes(fixture: &Fixture, token: &str) {
    let docker = |line: String| fixture.tool("docker", &line);
    succeed(&mut docker(format!("pull {NODE}/multi:1")));
    succeed(
        docker(format!("run --name build --network none {NODE}/multi:1 sh -c")).arg("echo built >/payload"),
    );
    succeed(fixture.tool("docker", "commit -c").args([
        "CMD trap exit TERM; cat /payload; sleep 3600 & wait",
        "build",
        &format!("{NODE}/built:1"),
    ]));
    assert!(
        !docker(format!("push {NODE}/built:1"))
            .output()
            .unwrap()
            .status
            .success()
    );
    succeed(&mut docker(format!("login {NODE} -u deployer -p {token}")));
    succeed(&mut docker(format!("push {NODE}/built:1")));
    succeed(&mut docker(format!("rmi {NODE}/built:1")));
    for (pod, image) in [("built", "built:1"), ("prefixed", &format!("{NODE}/built:1"))] {
        fixture.start(pod, image, "");
        fixture.prints(pod, "built");
    }
}

fn images_come_from_the_engine(fixture: &Fixture) {
    fixture.ok("image push built:1 --from engine --name exported:1");
    succeed(&mut fixture.tool("docker", "save single:1 -o saved.tar"));
    succeed(
        fixture
            .skep("image load - --name saved:1")
            .stdin(File::open(fixture.cluster.path("saved.tar")).unwrap()),
    );
    succeed(&mut fixture.tool("docker", "tag single:1 local"));
    for (pod, image, payload) in [
        ("exported", "exported:1", "built"),
        ("saved", "saved:1", "single"),
        ("local", "local", "single"),
    ] {
        fixture.start(pod, image, "");
        fixture.prints(pod, payload);
    }
}

fn only_unused_images_are_removed(fixture: &Fixture) {
    fixture.refused("image rm single:1", "--force");
    assert_eq!(fixture.ok("image prune"), "");
    fixture.ok("image pin copy:loaded");
    assert!(fixture.ok("image prune --all").contains("copy:pushed removed"));
    let left = fixture.ok("image ls");
    assert!(
        left.contains("load multi.tar") && left.contains("single:1"),
        "{left}"
    );
    fixture.ok("image unpin copy:loaded");
    assert_eq!(fixture.ok("image rm copy:loaded"), "copy:loaded removed");
}
