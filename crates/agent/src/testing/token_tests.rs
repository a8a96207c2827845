//! Tests of pods' service account tokens.

use std::{fs, path::PathBuf};

use serde_json::json;
use skep_api::Object;
use tempfile::TempDir;

use super::{
    offline_tests::CutOff,
    scene::{self, is_ready, scene, uid, until},
};

fn pod(name: &str) -> Object {
    let mut pod = scene::pod(name);
    pod.spec.service_account_name = "default".to_owned();
    pod.into()
}

fn directory(dir: &TempDir, pod: &str) -> PathBuf {
    dir.path().join(format!("data/pods/{}/service-account", uid(pod)))
}

fn token(dir: &TempDir, pod: &str) -> Option<u32> {
    fs::read_to_string(directory(dir, pod).join("token"))
        .ok()?
        .parse()
        .ok()
}

#[tokio::test]
async fn a_token_is_there_at_the_start_and_is_replaced_with_the_cas() {
    let scene = scene(&[pod("web"), scene::pod("without-account").into()]).await;
    until("both run", || scene.runtime.running().len() == 2).await;
    assert_eq!(token(&scene.dir, "web"), Some(1));
    assert!(!directory(&scene.dir, "without-account").exists());
    scene.server.announce_cas("new").await;
    until("it is replaced", || token(&scene.dir, "web") == Some(2)).await;
}

#[tokio::test]
async fn a_refusal_is_retried_and_tokens_rotate_without_a_restart() {
    let scene = scene(&[pod("unlucky")]).await;
    scene.server.status(&uid("unlucky"), "it runs", is_ready).await;
    let calls = scene.runtime.calls();
    scene
        .server
        .until("an event says why", |reports| {
            reports
                .events
                .iter()
                .any(|event| event.message.ends_with("no leader"))
        })
        .await;
    until("it has rotated", || token(&scene.dir, "unlucky") >= Some(3)).await;
    assert_eq!(scene.runtime.calls(), calls);
}

#[tokio::test]
async fn cut_off_pods_start_with_their_old_token_or_none_and_get_one_later() {
    let pods = [pod("kept"), pod("lost")];
    let node = CutOff::after(&pods, &["kept", "lost"]).await;
    fs::remove_dir_all(directory(&node.dir, "lost")).unwrap();
    node.runtime.reboot();
    let agent = node.start();
    until("both run again", || node.runtime.running().len() == 2).await;
    assert!(token(&node.dir, "kept").is_some());
    assert_eq!(token(&node.dir, "lost"), None);
    let _server = node.reconnect(&pods).await;
    until("the token comes", || token(&node.dir, "lost").is_some()).await;
    agent.stop().await;
}

#[tokio::test]
async fn the_volume_from_admission_replaces_the_agents_directory() {
    let mut pod = scene::pod("web");
    pod.spec.service_account_name = "default".to_owned();
    let sources = json!([
        { "serviceAccountToken": { "expirationSeconds": 3607, "path": "token" } },
        { "configMap": { "name": "kube-root-ca.crt", "items": [{ "key": "ca.crt", "path": "ca.crt" }] } },
        { "downwardAPI": { "items": [{ "path": "namespace", "fieldRef": { "fieldPath": "metadata.namespace" } }] } },
    ]);
    let name = "kube-api-access-token";
    pod.spec.volumes =
        serde_json::from_value(json!([{ "name": name, "projected": { "sources": sources } }])).unwrap();
    let mounts = json!([{ "name": name, "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount" }]);
    pod.spec.containers[0].volume_mounts = serde_json::from_value(mounts).unwrap();
    let scene = scene(&[pod.into()]).await;
    scene
        .server
        .status(&uid("web"), "it runs without the config map", is_ready)
        .await;
    let own = directory(&scene.dir, "web");
    let volume = own.with_file_name("volumes").join(name);
    let files = ["token", "ca.crt", "namespace"].map(|file| fs::read_to_string(volume.join(file)).unwrap());
    assert_eq!(files, ["1", "ca", "default"]);
    assert!(!own.exists() && scene.runtime.all()[0].mounts.contains(&volume));
}
