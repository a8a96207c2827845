//! `skep seal` and `skep sealing-key`.

use skep_tests::words;
use std::{fs, os::unix::fs::PermissionsExt};

use crate::access::{Site, decision};

const STATUS: &str = "get sealedsecrets -A -o wide";

#[test]
fn a_sealed_secret_opens_in_its_scope_and_wherever_the_keys_are_restored() {
    let site = Site::start(&[]);
    let rebuilt = Site::start(&[]);
    let sealed = site
        .skep(
            &site.user("reader", "--role view"),
            "seal db --from-literal password=first",
        )
        .stdout;
    site.ok("sealing-key rotate");
    site.0.apply(&sealed);
    site.has_password("db", "first");
    site.shows("tree sealedsecret/db -n shop", " secret/db");
    site.0
        .apply(&sealed.replace("namespace: shop", "namespace: default"));
    site.shows(STATUS, "sealed for another namespace");
    site.shows("get secret db", "NotFound");

    let backup = site.0.path("keys.pem");
    let [export, import] =
        ["export", "import"].map(|verb| format!("sealing-key {verb} {}", backup.display()));
    let operator = site.user("operator", "--role cluster-admin -A");
    assert!(site.skep(&operator, &export).stderr.contains("system:masters"));
    assert_eq!(
        site.decision(&operator, "get secret skep-sealing-keys -n kube-system"),
        "404"
    );
    assert_eq!(
        decision(&site.skep(&site.user("owner", "--role admin"), "sealing-key rotate")),
        "no"
    );
    site.shows(
        "delete secret skep-sealing-keys -n kube-system",
        "may not be deleted",
    );
    site.ok(&export);
    site.shows(&export, "File exists");
    assert_eq!(fs::metadata(&backup).unwrap().permissions().mode() & 0o777, 0o600);

    rebuilt.0.apply(&sealed);
    rebuilt.shows(STATUS, "this cluster does not have");
    rebuilt.ok(&import);
    rebuilt.has_password("db", "first");
}

#[test]
fn variables_and_manifests_are_sealed_without_a_cluster() {
    let site = Site::start(&[]);
    fs::write(site.0.path("key.pem"), site.ok("sealing-key show")).unwrap();
    let seal = |args: &str, value: &str| {
        let mut command = site.0.command(&words(&format!(
            "--config none seal --public-key key.pem -n shop {args}"
        )));
        let output = command
            .current_dir(site.0.path(""))
            .env("PASSWORD", value)
            .output()
            .unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    assert!(seal("ci --from-env password=PASSWORD", "").contains("is not set, or is empty"));
    site.0
        .apply(&seal("ci --from-env password=PASSWORD", "two\nlines"));
    site.has_password("ci", "two\nlines");

    let manifest = "apiVersion: v1
kind: Secret
metadata: {name: db, labels: {app: shop}, annotations: {kubectl.kubernetes.io/last-applied-configuration: confidential}}
type: kubernetes.io/basic-auth
stringData: {password: confidential}";
    fs::write(site.0.path("plain.yaml"), manifest).unwrap();
    let sealed = seal("-f plain.yaml", "");
    assert!(!sealed.contains("confidential"), "{sealed}");
    site.0.apply(&sealed);
    site.has_password("db", "confidential");
    site.shows("get secrets -n shop -l app=shop", "kubernetes.io/basic-auth");
}
