//! ExternalSecrets on real servers.

use std::fs;

use skep_tests::{Loopback, eventually, kubernetes::Tool, words};

use super::{
    external, source,
    vault::{SECRET_ID, Vault, Version},
};
use crate::access::{SOON, Site};

const CREDENTIAL: &str = "{namespace: default, name: vault, key: value}";
const STATUS: &str = "get externalsecrets -n shop -o wide";

fn set_credential(site: &Site, value: &str) {
    site.0.apply(&format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: vault}}\nstringData: {{value: \"{value}\\n\"}}"
    ));
}

#[test]
fn a_secret_follows_vault_and_outlasts_its_failures() {
    let site = Site::start(&[]);
    let vault = Vault::start();
    site.0.apply(&source(&format!(
        "prefix: '{{namespace}}', vault: {{{}, tokenSecretRef: {CREDENTIAL}}}",
        vault.location
    )));
    site.0.apply(&external("db", "1s", "path: db"));
    site.shows(STATUS, "credential is missing");
    vault.state().tokens.push("static".into());
    set_credential(&site, "static");
    Tool::new("kubectl", &site.0.config()).ok(&words(
        "wait externalsecret/db -n shop --for=condition=Ready --timeout=60s",
    ));
    site.has_password("db", "first");

    let snapshot = |kinds: &str| site.ok(&format!("get {kinds} db -n shop -o yaml"));
    let secret = snapshot("secret");
    let both = snapshot("secret,externalsecret");
    let reads = vault.state().reads;
    eventually("Vault is read again", SOON, || {
        (vault.state().reads > reads + 1).then_some(())
    });
    assert_eq!(
        snapshot("secret,externalsecret"),
        both,
        "an unchanged value is no write"
    );

    for (version, message) in [
        (Version::Deleted, "version 2 is deleted"),
        (Version::Destroyed, "version 3 is destroyed"),
    ] {
        vault.state().versions.push(version);
        site.shows(STATUS, message);
    }
    for (outage, message) in [
        ((503, r#"{"errors":["Vault is sealed"]}"#), "503: Vault is sealed"),
        ((200, "<html>Sign in</html>"), "not that of a KV engine"),
        ((200, r#"{"data":{"data":{}}}"#), "has no properties"),
        ((307, ""), "redirects are not followed"),
    ] {
        vault.state().outage = Some(outage);
        site.shows(STATUS, message);
    }
    vault.state().tokens = vec!["renewed".into()];
    vault.state().outage = None;
    site.shows("events -n shop", "the token has expired");
    assert_eq!(snapshot("secret"), secret);

    vault.state().versions.push(Version::Password("second"));
    set_credential(&site, "renewed");
    site.has_password("db", "second");
    site.0.apply(&external("pinned", "1h", "path: db, version: 9"));
    site.shows(STATUS, "is not in Vault");
    site.0.apply(&external("pinned", "1h", "path: db, version: 1"));
    site.has_password("pinned", "first");
}

#[test]
fn an_app_role_logs_in_again_only_when_its_token_has_expired() {
    let site = Site::start(&[]);
    let vault = Vault::start();
    let manifest = source(&format!(
        "vault: {{{}, appRole: {{roleId: skep, secretRef: {CREDENTIAL}}}}}",
        vault.location
    ));
    set_credential(&site, "outdated");
    site.0.apply(&manifest);
    site.0.apply(&external("db", "1h", "path: shop/db"));
    site.shows(STATUS, "invalid role or secret ID");
    set_credential(&site, SECRET_ID);
    site.has_password("db", "first");
    site.0.apply(&external("other", "1h", "path: other/db"));
    site.shows(STATUS, "permission denied");
    assert_eq!(vault.state().logins, 1);

    vault.state().tokens.clear();
    vault.state().versions.push(Version::Password("second"));
    site.ok("annotate externalsecret db -n shop refresh=now");
    site.has_password("db", "second");
    assert_eq!(vault.state().logins, 2);

    site.ok("create clusterrole sources --verb=* --resource=secretsources");
    site.ok("create clusterrolebinding sources --clusterrole=sources --user=operator");
    let file = site.0.path("source.yaml");
    fs::write(&file, manifest.replace("name: main", "name: second")).unwrap();
    site.shows(
        &format!("create -f {} --as operator", file.display()),
        "cannot get the Secret default/vault",
    );
}

#[test]
fn the_next_leader_keeps_the_secret_filled() {
    let flags = ["--secret-program", "/bin/echo"];
    let mut site = Site::start(&flags);
    site.0.add_server(&Loopback, &flags);
    site.0.add_server(&Loopback, &flags);
    site.0.wait_for_voters(3);
    site.0
        .apply(&external("db", "1h", "path: printed, key: password"));
    site.0.apply(&source("program: /bin/echo"));
    site.has_password("db", "printed");
    site.0
        .apply(include_str!("../../../../../examples/rotating-password.yaml"));
    site.shows("get es", "SecretSynced");
    let generated = site.0.object("secret/session-key");
    let leader = site.0.leader();
    site.0.servers[leader].stop();
    site.shows("delete secret db -n shop --wait=false", "deleted");
    site.has_password("db", "printed");
    site.shows("delete externalsecret db -n shop", "deleted");
    site.shows("get secret db -n shop", "NotFound");
    site.ok(r#"patch es session-key --type merge -p {"spec":{"refreshInterval":"2000h"}}"#);
    site.shows("get es session-key -o yaml", "observedGeneration: 2");
    assert_eq!(
        site.0.object("secret/session-key"),
        generated,
        "a failover rotates nothing"
    );
}

#[test]
fn another_projects_kind_keeps_its_name() {
    let site = Site::start(&[]);
    site.0.apply(
        "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: externalsecrets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: ExternalSecret, plural: externalsecrets}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
{apiVersion: example.com/v1, kind: ExternalSecret, metadata: {name: theirs, namespace: shop}}",
    );
    site.0.apply(&external("ours", "1h", "path: db"));
    for (object, decision) in [
        ("externalsecret/theirs", "yes"),
        ("externalsecret/ours", "404"),
        ("externalsecrets.skep.io/ours", "yes"),
    ] {
        assert_eq!(
            site.decision(&site.0.config(), &format!("get {object} -n shop")),
            decision
        );
    }
}
