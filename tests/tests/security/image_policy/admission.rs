//! The writes that are checked, and the digests that they get.

use std::{io, net::TcpListener};

use serde_json::json;
use skep_tests::{assert_fails, eventually, kubernetes::Tool, registry::Registry, words};

use super::{
    SOON, Site, deployment, passes,
    publisher::{Form, Publisher},
};

/// Scales the deployment, and asserts the image of all its pods.
#[track_caller]
fn assert_scales_with(site: &Site, name: &str, count: usize, image: &str) {
    site.ok(&format!("scale deployment {name} --replicas {count}"));
    let pods = site
        .0
        .watch_pods(&format!("app={name}"), "the pods exist", SOON, |pods| {
            Some(pods).filter(|pods| pods.len() == count)
        });
    for pod in pods {
        assert_eq!(pod["spec"]["containers"][0]["image"], image);
    }
}

#[test]
fn every_way_to_name_an_image_is_checked() {
    let site = Site::start();
    passes(site.apply(&deployment("older", "web:1")));
    site.until("get pods", "older-");
    let mut spec = json!({"registries": ["registry.internal/shop"], "denyLatest": true, "mode": "Warn"});
    assert!(passes(site.policy(&spec)).contains("Warning: existing pod default/older-"));
    assert!(passes(site.try_image("web:1")).contains("Warning: spec.containers[0].image"));
    spec["mode"] = "Enforce".into();
    passes(site.policy(&spec));

    site.0
        .apply("{apiVersion: v1, kind: Node, metadata: {name: absent}}");
    let containers = json!([{"name": "web", "image": "registry.internal/shop/web:1"}]);
    passes(site.apply(&json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": {"nodeName": "absent", "containers": containers}})));
    let kubectl = Tool::new("kubectl", &site.0.config());
    for (line, text) in [
        (
            "run other --image registry.internal/shop/web",
            "has the tag `latest`",
        ),
        ("set image pod/web web=web:1", "not from an allowed registry"),
        ("debug web --image web:1", "spec.ephemeralContainers[0].image"),
        (
            "create job once --image web:1",
            "spec.template.spec.containers[0].image",
        ),
        (
            "create cronjob daily --schedule @daily --image web:1",
            "spec.jobTemplate.spec.template.spec.containers[0].image",
        ),
    ] {
        assert_fails(&site.skep(line), text);
        assert_fails(&kubectl.run(&words(line)), text);
    }
    let mut with_init = deployment("web", "registry.internal/shop/web:1");
    with_init["spec"]["template"]["spec"]["initContainers"] = json!([{"name": "init", "image": "web:1"}]);
    assert_fails(&site.apply(&with_init), "initContainers[0].image");

    site.ok("scale deployment older --replicas 2");
    site.until("describe deployment older", "(ImagePolicy release)");
    assert_fails(
        &site.skep("rollout status deployment/older --timeout 1s"),
        "(ImagePolicy release)",
    );
    assert_eq!(site.0.pods("app=older").len(), 1);
    spec["namespaceSelector"] = json!({"matchLabels": {"stage": "production"}});
    passes(site.policy(&spec));
    assert_scales_with(&site, "older", 2, "web:1");
    eventually("the refusal is withdrawn", SOON, || {
        (!site.ok("get deployment older -o json").contains("ReplicaFailure")).then_some(())
    });
}

#[test]
fn a_tag_is_resolved_once_and_outlasts_its_registry() {
    let site = Site::start();
    let mut publisher = Publisher::new(Registry::start());
    let image = publisher.push("1", "signed");
    let unseen = publisher.push("2", "unseen");
    publisher.sign(&image, "release", Form::Bundle);
    passes(site.apply(&deployment("older", &image.name)));
    assert_scales_with(&site, "older", 0, "");
    passes(site.policy(&publisher.signed_by("release")));
    passes(site.apply(&deployment("web", &image.name)));
    assert_scales_with(&site, "older", 3, &image.pinned());

    publisher.push("1", "re-tagged");
    assert_fails(&site.try_image(&image.name), "has no signature");
    assert!(passes(site.apply(&deployment("web", &image.name))).contains("unchanged"));
    assert_scales_with(&site, "web", 3, &image.pinned());
    assert_scales_with(&site, "older", 5, &image.pinned());

    publisher.registry = None;
    passes(site.with_file("replace -f", &deployment("web", &image.name)));
    assert_scales_with(&site, "web", 50, &image.pinned());
    passes(site.apply(&deployment("newer", &image.name)));
    assert_scales_with(&site, "newer", 1, &image.pinned());
    assert_fails(&site.try_image(&unseen.name), "cannot be resolved to a digest");
    assert_fails(
        &site.try_image(unseen.pinned()),
        "cannot be checked for signatures",
    );
}

#[test]
fn a_silent_registry_holds_up_no_other_workload() {
    let site = Site::start();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    passes(site.apply(&deployment(
        "stuck",
        &format!("{}/web:1", silent.local_addr().unwrap()),
    )));
    assert_scales_with(&site, "stuck", 0, "");
    passes(site.policy(&json!({"pinDigests": true})));
    site.ok("scale deployment stuck --replicas 1");

    let pinned = format!("registry.internal/web@sha256:{}", "0".repeat(64));
    passes(site.apply(&deployment("web", &pinned)));
    // On a busy machine a lookup may time out first; the leader then begins another.
    let scaled_meanwhile = (2..6).any(|count| {
        let (mut lookup, _) = silent.accept().unwrap();
        assert_scales_with(&site, "web", count, &pinned);
        lookup.set_nonblocking(true).unwrap();
        io::copy(&mut lookup, &mut io::sink()).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    });
    assert!(scaled_meanwhile);
    assert!(site.0.pods("app=stuck").is_empty());
}

#[test]
fn an_invalid_policy_is_refused_with_its_field() {
    let site = Site::start();
    for (spec, text) in [
        (json!({}), "has no rule"),
        (
            json!({"registries": ["https://registry.internal"]}),
            "spec.registries[0]",
        ),
        (json!({"registries": ["shop"]}), "spec.registries[0]"),
        (
            json!({"denyLatest": true, "exempt": ["registry.internal/*"]}),
            "spec.exempt[0]",
        ),
        (json!({"signatures": {}}), "spec.signatures.publicKeys"),
        (
            json!({"signatures": {"publicKeys": ["cosign.pub"]}}),
            "is not one public key in PEM",
        ),
        (
            json!({"signatures": {"publicKeys": ["-----BEGIN ENCRYPTED SIGSTORE PRIVATE KEY-----"]}}),
            "is a private key",
        ),
        (json!({"scan": {"maxAge": "30"}}), "such as 30d"),
        (
            json!({"scan": {"maxSeverity": "Severe"}}),
            "spec.scan.maxSeverity",
        ),
    ] {
        assert_fails(&site.policy(&spec), text);
    }
}
