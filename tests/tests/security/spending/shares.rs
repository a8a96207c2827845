//! One namespace, or a crowd of strangers, does not keep others waiting.

use std::{net::TcpListener, process::Command, time::Duration};

use futures::future::select_all;
use serde_json::{Value, json};
use skep_tests::eventually;
use tokio::task::JoinHandle;

use super::{
    SOON, Site,
    client::{Client, JSON, Request},
};

const OPERATIONS: &str = "/dashboard/api/operations";
const PASSWORD: &str = "straw, mud and bees";

impl Site {
    /// Sends a request whose body never ends. The task ends with the status of an answer that comes anyway.
    fn hold(&self, client: &Client, method: &str, path: &str) -> JoinHandle<u16> {
        let request = Request::new(method, &format!("{OPERATIONS}/{path}"), JSON, "    ").unfinished();
        let client = client.clone();
        self.runtime
            .spawn(async move { client.send(&request).await.code })
    }

    fn operate(&self, client: &Client, method: &str, path: &str, body: &Value) -> u16 {
        let request = Request::new(method, &format!("{OPERATIONS}/{path}"), JSON, body.to_string());
        self.runtime.block_on(client.send(&request)).code
    }

    fn sign_in(&self, host: u8, password: &str, browser: &Value) -> Value {
        let url = format!(
            "https://{}/dashboard/api/session/password",
            self.plane.addresses[0]
        );
        let body = json!({ "user": "boss", "password": password, "browser": browser });
        let output = Command::new("curl")
            .args([
                "-sk",
                "--noproxy",
                "*",
                "-m",
                "60",
                "--interface",
                &format!("127.0.0.{host}"),
            ])
            .args(["--json", &body.to_string(), &url])
            .output();
        serde_json::from_slice(&output.unwrap().stdout).unwrap_or_default()
    }
}

#[test]
fn unfinished_requests_of_a_namespace_leave_operations_and_uploads_to_others() {
    let site = Site::start();
    let team = ["a", "b", "c"].map(|name| site.account("team", name, Some("edit")));
    let bank = ["a", "b"].map(|name| site.account("bank", name, Some("edit")));
    let boss = site.account("default", "boss", Some("cluster-admin"));
    for (number, client) in team.iter().cycle().take(9).enumerate() {
        site.hold(client, "PUT", &format!("held-{number}"));
        site.hold(client, "POST", "query");
    }
    let uploads = team
        .iter()
        .map(|client| site.hold(client, "POST", "upload?namespace=team"));
    let (beyond_share, ..) = site.runtime.block_on(select_all(uploads));
    assert_eq!(beyond_share.unwrap(), 503);
    let upload = |client, namespace| {
        site.operate(
            client,
            "POST",
            &format!("upload?namespace={namespace}"),
            &json!(1),
        )
    };
    assert_eq!(bank.each_ref().map(|client| upload(client, "bank")), [200; 2]);
    assert_eq!(upload(&boss, "team"), 200);
    let sync = json!({ "sync": { "app": { "namespace": "bank", "name": "a" } } });
    let losses = json!({ "losses": { "group": "", "resource": "pods", "namespace": "bank", "name": "a" } });
    for client in [&bank[0], &boss] {
        assert_eq!(site.operate(client, "PUT", "own", &sync), 200);
        assert_ne!(site.operate(client, "POST", "query", &losses), 429);
    }
}

#[test]
fn a_silent_store_delays_no_secret_of_another_namespace() {
    let site = Site::start();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", silent.local_addr().unwrap());
    site.ok(&format!("annotate namespace team skep.io/allow-sources={url}"));
    site.ok("create secret generic token -n team --from-literal t=t");
    let object = |version: &str, kind: &str, namespace: &str, name: &str, spec: Value| {
        let metadata = json!({ "namespace": namespace, "name": name });
        json!({ "apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec }).to_string()
    };
    let external = |namespace, name: &str, spec| {
        object("external-secrets.io/v1", "ExternalSecret", namespace, name, spec)
    };
    let vault =
        json!({ "server": url, "path": "kv", "auth": { "tokenSecretRef": { "name": "token", "key": "t" } } });
    let store = json!({ "provider": { "vault": vault } });
    site.plane.apply(&object(
        "external-secrets.io/v1",
        "SecretStore",
        "team",
        "vault",
        store,
    ));
    let spec = json!({ "secretStoreRef": { "name": "vault" }, "dataFrom": [{ "extract": { "key": "a" } }] });
    let waiting = (0..200).map(|number| external("team", &format!("s{number}"), spec.clone()));
    site.plane.apply(&String::from_iter(waiting));
    let generator = json!({ "generatorRef": { "kind": "Password", "name": "key" } });
    site.plane.apply(
        &(object(
            "generators.external-secrets.io/v1alpha1",
            "Password",
            "bank",
            "key",
            json!({ "length": 20 }),
        ) + &external("bank", "key", json!({ "dataFrom": [{ "sourceRef": generator }] }))),
    );
    // Behind the others, it would wait for two minutes.
    eventually("the password is generated", Duration::from_secs(40), || {
        (site.plane.skep(&["get", "secret", "key", "-n", "bank"]).code == 0).then_some(())
    });
}

#[test]
fn the_failures_of_strangers_lock_out_no_known_address_or_browser() {
    let mut site = Site::start();
    let file = site.plane.path("password");
    std::fs::write(&file, PASSWORD).unwrap();
    site.ok(&format!("user password boss --password-file {}", file.display()));
    let none = json!("");
    let browser = site.sign_in(9, PASSWORD, &none)["browser"].take();
    site.plane.servers[0].kill();
    site.plane.start_server(0, &site.host);
    let mut hosts = 20..=250;
    let mut refusal_of_stranger = |browser: &Value| {
        let mut answers = hosts.by_ref().map(|host| site.sign_in(host, "a guess", browser));
        answers
            .find(|answer| answer["code"] == 429)
            .expect("guesses are limited")
    };
    eventually("the server is back", SOON, || {
        (site.sign_in(10, "a guess", &none)["code"] == 401).then_some(())
    });
    for (host, shown) in [(9, &none), (11, &browser)] {
        refusal_of_stranger(&json!("made.up"));
        let answer = site.sign_in(host, PASSWORD, shown);
        assert!(answer["token"].is_string(), "{answer}");
    }
}
