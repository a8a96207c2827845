//! Signed, unsigned and tampered images, in both of cosign's forms.

use std::fs;

use serde_json::json;
use skep_image_registry::{
    Auth, Descriptor, Manifest, Remote, Sink as _, attachment, bytes_stream, fetch_manifest, read_blob,
};
use skep_tests::{
    assert_fails,
    registry::{PASSWORD, Registry, USER},
};

use super::{
    Site, deployment, passes,
    publisher::{Form, Image, OFFLINE, Publisher},
};

#[test]
fn only_the_keys_signature_of_the_very_image_counts() {
    let site = Site::start();
    let publisher = Publisher::new(Registry::start());
    passes(site.policy(&publisher.signed_by("release")));
    let verify = |image: &Image| {
        site.skep(&format!(
            "image verify {} --key {}",
            image.name,
            publisher.path("release.pub").display()
        ))
    };
    for (form, suffix) in [(Form::Tag, ".sig"), (Form::Bundle, "")] {
        let image = publisher.push(&format!("{form:?}"), "good");
        assert_fails(&site.try_image(&image.name), "has no signature:");
        publisher.sign(&image, "other", form);
        assert_fails(
            &site.try_image(&image.name),
            "no valid signature by an accepted key (1 checked)",
        );
        publisher.sign(&image, "release", form);
        passes(site.try_image(&image.name));
        assert!(passes(verify(&image)).contains(&image.pinned()));

        let replaced = publisher.push(&format!("{form:?}"), "tampered");
        let [from, to] = [&image, &replaced].map(|one| attachment(&one.reference(), one.digest, suffix));
        publisher.retag(&from, &to);
        assert_fails(&site.try_image(&replaced.name), "is for another image");
        assert_fails(&verify(&replaced), "is for another image");
        passes(site.try_image(image.pinned()));
    }
}

#[test]
fn altered_payloads_attestations_and_copied_annotations_prove_nothing() {
    let site = Site::start();
    let publisher = Publisher::new(Registry::start());
    publisher.run("openssl", "genrsa -out rsa.pem 2048");
    publisher.cosign("import-key-pair --key rsa.pem --output-key-prefix rsa");
    passes(site.policy(&publisher.signed_by("rsa")));
    let good = publisher.push("1", "good");
    let bad = publisher.push("2", "bad");
    publisher.sign(&good, "rsa", Form::Tag);
    passes(site.apply(&deployment("web", &good.name)));

    let annotations = &site.0.object("deployment/web")["metadata"]["annotations"];
    let copied = annotations["skep.io/image-signatures"]
        .as_str()
        .unwrap()
        .replacen(&good.digest.hex(), &bad.digest.hex(), 1);
    let mut forged = deployment("forged", &bad.pinned());
    forged["metadata"]["annotations"] = json!({"skep.io/image-signatures": copied});
    assert_fails(&site.apply(&forged), "has no signature:");

    publisher
        .runtime
        .block_on(copy_with_altered_payload(&good, &bad))
        .unwrap();
    assert_fails(&site.try_image(&bad.name), "no valid signature");

    fs::write(publisher.path("predicate.json"), "{}").unwrap();
    publisher.cosign(&format!(
        "attest {OFFLINE} --key rsa.key --predicate predicate.json {}",
        bad.pinned()
    ));
    assert_fails(&site.try_image(&bad.name), "is an attestation");
}

async fn copy_with_altered_payload(signed: &Image, other: &Image) -> skep_image_registry::Result<()> {
    let remote = Remote::new(Auth::Anonymous);
    let name = signed.reference();
    let manifest = fetch_manifest(&remote, &attachment(&name, signed.digest, ".sig")).await?;
    let layer = &manifest.layers[0];
    let payload = read_blob(&remote, &name, layer, 4096).await?;
    let payload = String::from_utf8_lossy(&payload).replace(&signed.digest.hex(), &other.digest.hex());
    let layer = Descriptor {
        digest: skep_image_registry::digest_of(payload.as_bytes()),
        ..layer.clone()
    };
    remote
        .put_blob(&name, &layer, 0, bytes_stream(bytes::Bytes::from(payload)))
        .await?;
    let altered = Manifest::image(manifest.config.as_ref().unwrap(), &[layer])?;
    remote
        .put_name(&attachment(&name, other.digest, ".sig"), &altered)
        .await
}

#[test]
fn a_private_registry_is_read_with_the_pull_secrets_of_the_account() {
    let site = Site::start();
    let publisher = Publisher::new(Registry::start_private());
    let image = publisher.push("1", "private");
    publisher.sign(&image, "release", Form::Bundle);
    passes(site.policy(&publisher.signed_by("release")));
    let mut web = deployment("web", &image.name);
    assert_fails(&site.apply(&web), "cannot be resolved to a digest");

    for (name, password) in [("expired", "wrong"), ("current", PASSWORD)] {
        let server = publisher.address();
        site.ok(&format!("create secret docker-registry {name} --docker-server {server} --docker-username {USER} --docker-password {password}"));
    }
    site.0.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: web}, imagePullSecrets: [{name: expired}, {name: current}]}");
    web["spec"]["template"]["spec"]["serviceAccountName"] = "web".into();
    passes(site.apply(&web));
}
