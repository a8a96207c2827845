//! Files and programs. The whole-cluster tests have a Vault server.

use std::{
    fs,
    os::unix::fs::{PermissionsExt, symlink},
    path::Path,
};

use bytes::Bytes;
use http::{Request, Response};
use skep_api::{ExternalSecret, Resource};
use skep_server_secrets::{LocalSources, SourceError, Sources, Transport};
use tempfile::tempdir;

use super::*;

struct Offline;

#[async_trait::async_trait]
impl Transport for Offline {
    async fn send(&self, _: Request<Bytes>, _: Vec<u8>) -> Result<Response<Bytes>, String> {
        Err("offline".to_owned())
    }

    fn account_token(&self, _: &ObjectKey, _: &[String]) -> Result<String, String> {
        Err("offline".to_owned())
    }
}

/// The values as `KEY=VALUE,…`, on a server that allows `allowed` as a directory and as a program.
async fn fetch(allowed: &Path, source: &str, entries: &str) -> Result<String, SourceError> {
    let mut state = state();
    create(
        &mut state,
        "{apiVersion: v1, kind: Secret, metadata: {name: skep-ca, namespace: kube-system}, stringData: {key: a}}",
    );
    create(&mut state, source);
    let external = create(&mut state, &external(entries));
    let local = LocalSources {
        directories: vec![allowed.into()],
        programs: vec![allowed.into()],
    };
    let sources = Sources::new(local, Box::new(Offline));
    let data = sources
        .fetch(&state, ExternalSecret::from_object(&external).unwrap())
        .await?;
    let pairs: Vec<_> = data
        .iter()
        .map(|(key, value)| format!("{key}={}", value.escape_ascii()))
        .collect();
    Ok(pairs.join(","))
}

async fn from_file(content: impl AsRef<[u8]>, entries: &str) -> Result<String, SourceError> {
    let directory = tempdir().unwrap();
    fs::write(directory.path().join("db"), content).unwrap();
    fetch(
        directory.path(),
        &source(&format!("directory: {:?}", directory.path())),
        entries,
    )
    .await
}

async fn from_script(script: &str, entries: &str) -> Result<String, SourceError> {
    let directory = tempdir().unwrap();
    let program = directory.path().join("get");
    fs::write(&program, format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    fetch(
        &program,
        &source(&format!("program: {program:?}, prefix: 'apps/{{namespace}}'")),
        entries,
    )
    .await
}

#[tokio::test]
async fn files_are_taken_whole_or_by_property() {
    let json = r#"{"port": 5432, "user name": "app", "none": null}"#;
    let picks = "{path: db, property: port}, {path: db, property: user name, key: user}";
    assert_eq!(from_file(json, picks).await.unwrap(), "port=5432,user=app");
    assert_eq!(
        from_file("\u{feff}A=1=2\r\n\r\n# note\r\nexport B='$x y'\r\n", "{path: db}")
            .await
            .unwrap(),
        "A=1=2,B=$x y"
    );
    assert_eq!(
        from_file(b"\xff\n", "{path: db, key: raw}").await.unwrap(),
        r"raw=\xff\n"
    );
}

#[tokio::test]
async fn errors_name_the_entry_and_quote_no_content() {
    for (content, entries, expected) in [
        ("\n", "{path: db, key: a}", "spec.data[0]: db: is empty"),
        ("{}", "{path: db}", "has no properties"),
        ("{\"a\": \"hidden", "{path: db}", "not valid JSON in line 1"),
        ("A=1\nhidden", "{path: db}", "line 2 is not KEY=VALUE"),
        ("hidden/+==", "{path: db}", "cannot be a key"),
        ("A=hidden", "{path: db, property: B}", "no property \"B\""),
        (
            "A=hidden",
            "{path: db}, {path: other}",
            "spec.data[1]: other: No such file",
        ),
        ("A=hidden", "{path: db, version: 2}", "only Vault has versions"),
        (&"hidden".repeat(200_000), "{path: db, key: a}", "is longer than"),
    ] {
        let error = from_file(content, entries).await.unwrap_err().to_string();
        assert!(error.contains(expected) && !error.contains("hidden"), "{error}");
    }
}

#[tokio::test]
async fn a_source_reaches_only_what_was_allowed() {
    let directory = tempdir().unwrap();
    let root = directory.path();
    let allowed = directory.path().join("allowed");
    fs::create_dir(&allowed).unwrap();
    fs::write(root.join("db"), "A=1").unwrap();
    symlink("../db", allowed.join("db")).unwrap();
    let ca = "vault: {server: 'https://vault.internal', tokenSecretRef: {namespace: kube-system, name: skep-ca, key: key}}";
    for (manifest, expected) in [
        (
            source(&format!("directory: {root:?}")),
            "the directory is not allowed",
        ),
        (
            source(&format!("directory: {allowed:?}")),
            "is a symlink that leaves",
        ),
        (source("program: /bin/echo"), "--secret-program /bin/echo"),
        (
            source("program: /bin/echo").replace("[shop]", "[other]"),
            "does not list this namespace",
        ),
        (source(ca), "credential is missing"),
    ] {
        assert_fails(fetch(&allowed, &manifest, "{path: db}").await, expected);
    }
    for path in [
        "../db",
        "/db",
        "a/../b",
        "%2e%2e/db",
        "--help",
        "db?version=1",
        "$(a)",
        "a b",
        "",
    ] {
        assert_fails(
            decode(&external(&format!("{{path: '{path}'}}"))),
            "spec.data[0].path",
        );
    }
}

#[tokio::test]
async fn a_program_gets_the_path_as_its_argument() {
    assert_eq!(
        from_script("echo \"$# $1\"", "{path: db, key: a}").await.unwrap(),
        "a=1 apps/shop/db"
    );
}

#[tokio::test]
async fn a_program_runs_once_for_each_path() {
    let counting = "echo >>\"$0.runs\"; wc -l <\"$0.runs\"";
    assert_eq!(
        from_script(counting, "{path: db, key: a}, {path: db, key: b}")
            .await
            .unwrap(),
        "a=1,b=1"
    );
}

#[tokio::test]
async fn a_program_has_to_succeed() {
    assert_fails(
        from_script("echo A=1; exit 3", "{path: db}").await,
        "exit status: 3",
    );
}

#[tokio::test]
async fn the_output_of_a_program_is_bounded() {
    assert_fails(from_script("yes", "{path: db}").await, "is longer than");
}

#[tokio::test(start_paused = true)]
async fn a_program_that_hangs_is_given_up() {
    assert_fails(
        from_script("sleep 100", "{path: db}").await,
        "no answer within 30s",
    );
}
