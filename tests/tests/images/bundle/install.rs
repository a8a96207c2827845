//! The checks of `skep bundle install`, and those of the cluster.

use serde_json::json;
use skep_api::Kind;
use skep_image_registry::Store;
use skep_tests::{
    Cluster, ControlPlane, Disk, Engine, Lan, Loopback,
    registry::{Registry, multi_platform_image, small_image},
};

use super::{Workstation, noise};

impl Workstation {
    /// Signs with a new certificate, and returns its path.
    pub(super) fn sign_with_notation(&self, image: &str) -> &'static str {
        self.ok(&format!(
            "export XDG_CONFIG_HOME=$PWD DOCKER_CONFIG=$PWD PATH=$PWD/repository/target/notation/bin:$PATH; \
             notation cert generate-test --default release; notation sign --insecure-registry {image}"
        ));
        "notation/localkeys/release.crt"
    }
}

#[test]
fn one_refused_manifest_keeps_all_from_being_applied() {
    let cluster = ControlPlane::on_loopback(1);
    let workstation = Workstation::with_config(&cluster.config());
    let map = |name, value| {
        format!(
            "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}, immutable: true, data: {{key: {value}}}}}\n"
        )
    };
    cluster.apply(&map("second", "old"));
    workstation.write("maps.yaml", map("first", "new") + &map("second", "new"));
    workstation.ok("skep bundle create --no-programs -f maps.yaml -o a.bundle");

    workstation.refuses("skep bundle install a.bundle", "no manifest was applied");
    assert!(cluster.object("configmap/first").is_null());
    workstation.prints(
        "skep bundle install a.bundle -n other",
        &["namespace/other created", "configmap/second created"],
    );
}

#[tokio::test]
async fn a_full_disk_is_reported_before_the_upload() {
    let lan = Lan::new();
    let registry = Registry::start();
    let machine = lan.empty_machine(0);
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_server(&machine, &[]);
    let _disk = Disk::new(&cluster.data_dir_of_next_agent().join("images"), 16);
    cluster.add_agent(&machine, &machine.engine.host(), &[]);
    let workstation = Workstation::with_config(&cluster.config());
    let store = Store::new(workstation.path("store"));
    let name = "registry.internal/large:1";
    small_image(&store, name, &noise(1, 17 << 20)).await;
    let image = registry.push(&store, &name.parse().unwrap()).await;
    workstation.ok(&format!(
        "skep bundle create --no-programs --image {image} -o a.bundle"
    ));

    let install = format!("{} skep bundle install a.bundle", lan.enter().join(" "));
    workstation.refuses(
        &install,
        &format!("no room for the images on {}", cluster.agents[0].name),
    );
    workstation.refuses(&format!("{install} --node nowhere"), "nowhere");
    assert!(!cluster.ok(&["image", "ls"]).contains("large"));
}

#[tokio::test]
async fn signatures_travel_along_and_satisfy_an_image_policy() {
    let cluster = Cluster::start_on(Engine::with_containerd_store("bundle", 30));
    let workstation = Workstation::with_config(&cluster.path("config"));
    let registry = Registry::start();
    let store = Store::new(workstation.path("store"));
    let name = "registry.internal/shop:1";
    let digest = multi_platform_image(&store, name, b"goods").await.digest;
    let image = registry.push(&store, &name.parse().unwrap()).await;
    let containers = [
        ("tag", image.clone()),
        ("digest", image.at(digest)),
        ("both", image.with_digest(digest)),
    ];
    let containers =
        containers.map(|(name, image)| json!({"name": name, "image": image, "command": ["cat", "/payload"]}));
    let spec = json!({"template": {"spec": {"restartPolicy": "Never", "containers": containers}}});
    workstation.write(
        "job.json",
        json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "shop"}, "spec": spec})
            .to_string(),
    );
    // The mirror keeps cosign from fetching the trust root from Sigstore's servers.
    let cosign = |line: &str| {
        workstation.ok(&format!(
            "COSIGN_PASSWORD= TUF_MIRROR=http://{} repository/target/cosign/bin/cosign {line}",
            registry.address()
        ))
    };
    workstation.ok("skep bundle create --no-programs -f job.json -o unsigned.bundle");
    cosign("generate-key-pair");
    cosign(&format!(
        "sign --yes --key cosign.key --use-signing-config=false --tlog-upload=false {}",
        image.at(digest)
    ));
    workstation.ok("skep bundle create --no-programs -f job.json -o half.bundle");
    let ca = workstation.ok(&format!(
        "cat {}",
        workstation.sign_with_notation(&image.at(digest).to_string())
    ));
    workstation.ok("skep bundle create --no-programs -f job.json -o signed.bundle");
    drop(registry);
    let spec = json!({"mode": "Enforce", "signatures": {"publicKeys": [workstation.ok("cat cosign.pub")]}});
    cluster.apply(&json!({"apiVersion": Kind::ImagePolicy.api_version(), "kind": "ImagePolicy", "metadata": {"name": "signed"}, "spec": spec}).to_string());
    let spec = json!({"signatures": {"notation": {"caBundle": ca, "trustedIdentities": ["*"]}}});
    cluster.apply(&json!({"apiVersion": "skep.io/v1", "kind": "ImagePolicy", "metadata": {"name": "notation"}, "spec": spec}).to_string());
    workstation.ok("skep image settings --offline");

    workstation.refuses(
        "skep bundle install unsigned.bundle --quiet --timeout 3m",
        "signature",
    );
    workstation.refuses(
        "skep bundle install half.bundle --quiet --timeout 3m",
        "(ImagePolicy notation)",
    );
    workstation.ok("skep bundle install signed.bundle --timeout 3m");
    workstation.prints("skep logs job/shop -c both", &["goods"]);
    workstation.prints(
        "skep bundle install signed.bundle --timeout 3m",
        &["job.batch/shop unchanged"],
    );
}

#[tokio::test]
async fn images_go_to_a_named_node_and_a_moved_tag_to_the_whole_fleet() {
    let mut cluster = ControlPlane::on_loopback(1);
    let registry = Registry::start();
    for _ in 0..2 {
        cluster.add_agent(&Loopback, &Engine::shared().host(), &[]);
    }
    let workstation = Workstation::with_config(&cluster.config());
    let store = Store::new(workstation.path("store"));
    let name = "registry.internal/shop:1";
    let mut versions = Vec::new();
    for file in ["old", "new"] {
        versions.push(small_image(&store, name, file.as_bytes()).await);
        let image = registry.push(&store, &name.parse().unwrap()).await;
        workstation.ok(&format!(
            "skep bundle create --no-programs --image {image} -o {file}"
        ));
    }
    let has = |agent: usize, version: usize| {
        Store::new(cluster.agents[agent].data_dir().join("images")).has_blobs(&versions[version])
    };

    let report = workstation.ok(&format!(
        "skep bundle install old --node {}",
        cluster.agents[1].name
    ));
    assert!(
        has(1, 0) && report.matches("has all images").count() == 1,
        "{report}"
    );
    workstation.refuses(
        "skep fleet diff --bundle new",
        &format!("is {}, not {}", versions[0].digest, versions[1].digest),
    );
    workstation.ok("skep fleet apply --bundle new --all; skep fleet diff --bundle new");
    assert!(has(0, 1) && has(1, 1));
}

#[tokio::test]
async fn pruning_keeps_the_images_that_an_installed_bundle_needs() {
    let mut cluster = ControlPlane::on_loopback(1);
    let registry = Registry::start();
    cluster.add_agent(&Loopback, &Engine::shared().host(), &[]);
    let workstation = Workstation::with_config(&cluster.config());
    let store = Store::new(workstation.path("store"));
    let mut images = Vec::new();
    for role in ["hook", "operator", "operand", "sidecar", "spare"] {
        let name = format!("registry.internal/{role}:1");
        small_image(&store, &name, role.as_bytes()).await;
        images.push(registry.push(&store, &name.parse().unwrap()).await);
    }
    let [hook, operator, operand, sidecar, spare] = &images[..] else {
        unreachable!()
    };
    let container = json!({
        "name": "main", "image": operator, "args": [format!("--sidecar-image={sidecar}")], "env": [{"name": "RELATED_IMAGE_DB", "value": operand}],
    });
    let labels = json!({"app": "operator"});
    let pod = json!({"containers": [container]});
    let spec = json!({"replicas": 0, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}});
    workstation.write("operator.json", json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "operator"}, "spec": spec}).to_string());
    workstation.write("app/Chart.yaml", "{apiVersion: v2, name: app, version: 1.0.0}");
    workstation.write(
        "app/templates/hook.yaml",
        format!(
            "{{apiVersion: v1, kind: Pod, metadata: {{name: cleanup, annotations: {{helm.sh/hook: pre-delete}} }}, \
             spec: {{containers: [{{name: main, image: '{hook}'}}]}} }}"
        ),
    );
    workstation.ok(&format!("skep bundle create --no-programs -f operator.json --chart app --image {spare} -o a.bundle; skep bundle install a.bundle"));
    let pruned = || {
        let text = workstation.ok("skep image prune --all --dry-run");
        Vec::from_iter(images.iter().filter(|image| text.contains(&image.familiar())))
    };
    assert!(pruned().is_empty());
    // As for a bundle that an earlier release has installed: the objects name the others.
    workstation.ok("skep delete application a");
    assert_eq!(pruned(), [spare]);
}
