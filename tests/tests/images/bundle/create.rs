//! `skep bundle create`, `inspect` and `verify`, which need no cluster.

use skep_image_registry::Store;
use skep_tests::{
    Engine, manifest,
    registry::{Registry, multi_platform_image},
};

use super::Workstation;

#[tokio::test]
async fn skopeo_docker_and_cosign_read_a_bundle() {
    let workstation = Workstation::new();
    let registry = Registry::start();
    let engine = Engine::empty("bundle", 30);
    let store = Store::new(workstation.path("store"));
    let name = "registry.internal/shop:1";
    let digest = multi_platform_image(&store, name, b"goods").await.digest;
    let image = registry.push(&store, &name.parse().unwrap()).await;
    let pod = manifest::pod("shop", &format!("{{name: main, image: '{image}'}}"), "");
    workstation.write("pod.yaml", format!("\u{feff}{}", pod.replace('\n', "\r\n")));
    let create = format!(
        "skep bundle create --no-programs -f pod.yaml --image {}",
        image.with_digest(digest)
    );

    let summary = workstation.ok(&format!("{create} -o shop.bundle"));
    assert!(
        summary.contains(&image.at(digest).to_string()) && !summary.contains("s390x"),
        "{summary}"
    );
    let other = format!("{create} --platform linux/s390x,linux/riscv64 -o other.bundle");
    workstation.prints(&other, &["linux/s390x", "is not built for linux/riscv64"]);
    drop(registry);

    workstation.prints("skep bundle verify shop.bundle", &["signature is valid"]);
    workstation.prints("skep bundle inspect shop.bundle -o json", &[&digest.to_string()]);
    workstation.ok(&format!(
        "skopeo --insecure-policy copy oci-archive:shop.bundle:{image} dir:copy"
    ));
    let docker = format!("docker -H {}", engine.host());
    workstation.prints(
        &format!("{docker} load -i shop.bundle; {docker} run --rm --network none {image} cat /payload"),
        &["goods"],
    );
    let cosign = "tar xf shop.bundle SHA256SUMS SHA256SUMS.sig; unshare --net repository/target/cosign/bin/cosign \
        verify-blob --insecure-ignore-tlog --key bundle.pub --signature SHA256SUMS.sig SHA256SUMS";
    workstation.prints(cosign, &["Verified OK"]);
    workstation.ok(&format!("{create} --archive shop.bundle -o again.bundle"));
}

#[test]
fn mistakes_show_before_anything_is_written() {
    let workstation = Workstation::new();
    let registry = Registry::start();
    let missing = format!("{}/missing:1", registry.address());
    workstation.write(
        "missing.yaml",
        manifest::pod("a", &format!("{{name: main, image: '{missing}'}}"), ""),
    );
    workstation.write(
        "typo.yaml",
        manifest::pod(
            "a",
            &format!("{{name: main, image: '{missing}', comand: [a]}}"),
            "",
        ),
    );
    workstation.write("broken.yaml", "a: [");
    workstation.ok("ln -s repository/examples/charts/shop shop");
    for (flags, reason) in [
        ("-f missing.yaml", &*format!("image {missing}:")),
        ("-f typo.yaml", "comand"),
        ("--chart nowhere", "https://HOST/PATH/NAME:VERSION"),
        ("--chart Shop=shop", "the release name"),
        ("--chart shop --chart shop", "two releases are called shop"),
        ("--chart a=shop --chart b=shop --set discount=1", "a or b"),
        ("--chart shop --values broken.yaml", "broken.yaml"),
        ("--program typo.yaml", "not a Linux program"),
        ("--since typo.yaml", "not a bundle"),
        ("--key typo.yaml", "openssl genpkey"),
    ] {
        workstation.refuses(&format!("skep bundle create -o a.bundle {flags}"), reason);
        assert!(!workstation.ok("ls").contains("a.bundle"), "{flags}");
    }
    workstation.ok(&format!(
        "skep bundle create --no-programs -o a.bundle -f missing.yaml --exclude-image {missing}"
    ));
    workstation.refuses(
        "skep bundle create --since a.bundle -o ./a.bundle",
        "would replace its base",
    );
}

#[test]
fn only_the_signers_key_verifies() {
    let workstation = Workstation::new();
    workstation.ok("skep bundle create --no-programs -o a.bundle --config other/config");
    assert_eq!(workstation.ok("stat -c %a other/bundle.key"), "600\n");
    workstation.refuses("skep bundle verify a.bundle", "pass --key");
    workstation.ok("skep bundle create --no-programs -o b.bundle");
    workstation.refuses("skep bundle install a.bundle", "signed with another key");
    workstation.ok("skep bundle verify a.bundle --key bundle.pub --key other/bundle.pub");
    workstation.prints(
        "skep bundle verify a.bundle --skip-signature",
        &["was not checked"],
    );
}

#[test]
fn a_bundle_states_the_release_of_its_programs() {
    let workstation = Workstation::new();
    workstation.write("next", "code\0skep release 9.1.0 format 41\0code");
    workstation.ok("skep bundle create --program arm64=next -o a.bundle");
    workstation.prints(
        "tar xOf a.bundle bundle.json",
        &[r#""skepVersion": "9.1.0""#, r#""skepFormat": 41"#],
    );
    workstation.refuses(
        "skep bundle create --program arm64=next --program amd64=bin/skep -o b.bundle",
        &format!(
            "next is skep 9.1.0 (format 41), but bin/skep is skep {}",
            env!("CARGO_PKG_VERSION")
        ),
    );
}

#[test]
fn another_config_trusts_the_home_directories_key_and_warns_when_it_gets_its_own() {
    let workstation = Workstation::new();
    workstation.write(
        "app.yaml",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}",
    );
    let create = "bundle create --no-programs -f app.yaml -o";
    workstation.prints(
        &format!("skep --config .skep/config {create} first"),
        &["Created the signing key"],
    );
    workstation.ok("skep --config other/config bundle verify first");
    workstation.prints(
        &format!("skep --config other/config {create} second"),
        &["has its own key now", ".skep/bundle.key"],
    );
    workstation.refuses(
        "skep --config .skep/config bundle verify second",
        "it was checked with .skep/bundle.pub",
    );
}
