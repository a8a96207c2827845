//! Certificates from the cluster's own issuer, for Ingresses and by themselves.

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::{Value, json};

use crate::harness::{Client, ClientExt, Server, refusal};

fn certificate(name: &str, issuer: &Value, spec: &Value) -> Value {
    let mut spec = spec.clone();
    spec["secretName"] = json!(format!("{name}-tls"));
    spec["issuerRef"] = issuer.clone();
    json!({ "apiVersion": "cert-manager.io/v1", "kind": "Certificate", "metadata": { "name": name }, "spec": spec })
}

fn condition<'a>(object: &'a Value, r#type: &str) -> Option<&'a Value> {
    let mut conditions = object["status"]["conditions"].as_array()?.iter();
    conditions.find(|condition| condition["type"] == r#type)
}

fn is_ready(object: &Value) -> bool {
    condition(object, "Ready").is_some_and(|ready| ready["status"] == "True")
}

async fn text(client: &Client, secret: &str, entry: &str) -> String {
    let secret = client.doc("secret", secret).await.unwrap();
    let text = secret["data"][entry].as_str().unwrap_or_default();
    String::from_utf8(BASE64_STANDARD.decode(text).unwrap()).unwrap()
}

#[tokio::test]
async fn the_clusters_own_issuer_signs_and_a_deleted_secret_comes_back() {
    let server = Server::start().await;
    let client = server.client();
    client.until("clusterissuer", "skep", is_ready).await;
    let own = json!({ "name": "skep", "kind": "ClusterIssuer" });
    let web = certificate("web", &own, &json!({ "dnsNames": ["a.com"] }));
    client.create_doc(web).await.unwrap();
    let web = client.until("certificate", "web", is_ready).await;
    assert_eq!(web["status"]["revision"], 1);
    let ca = text(&client, "kube-system/skep-services-ca", "tls.crt").await;
    assert_eq!(text(&client, "web-tls", "ca.crt").await, ca);
    let first = text(&client, "web-tls", "tls.crt").await;

    client.delete_named("secret", "web-tls").await.unwrap();
    client
        .until("certificate", "web", |web| web["status"]["revision"] == 2)
        .await;
    assert_ne!(text(&client, "web-tls", "tls.crt").await, first);

    // A new CA is noticed, and what the old one has signed is replaced.
    client
        .delete_named("secret", "kube-system/skep-services-ca")
        .await
        .unwrap();
    client
        .until("certificate", "web", |web| web["status"]["revision"] == 3)
        .await;
    let successor = text(&client, "kube-system/skep-services-ca", "tls.crt").await;
    assert_ne!(successor, ca);
    assert_eq!(text(&client, "web-tls", "ca.crt").await, successor);
}

#[tokio::test]
async fn a_ca_that_signs_itself_signs_others_with_the_requested_keys() {
    let server = Server::start().await;
    let client = server.client();
    let issuer = |name: &str, spec: Value| json!({ "apiVersion": "cert-manager.io/v1", "kind": "Issuer", "metadata": { "name": name }, "spec": spec });
    let missing = issuer("ca", json!({ "ca": { "secretName": "root-tls" } }));
    client.create_doc(missing).await.unwrap();
    let waiting = |issuer: &Value| condition(issuer, "Ready").is_some_and(|ready| ready["status"] == "False");
    let reported = client.until("issuer", "ca", waiting).await;
    let reported = condition(&reported, "Ready").unwrap()["message"]
        .as_str()
        .unwrap();
    assert!(
        reported.starts_with("there is no secret default/root-tls"),
        "{reported}"
    );
    let leaf = json!({ "dnsNames": ["a.com"], "privateKey": { "rotationPolicy": "Never" } });
    let leaf = certificate("leaf", &json!({ "name": "ca" }), &leaf);
    client.create_doc(leaf.clone()).await.unwrap();

    client
        .create_doc(issuer("self", json!({ "selfSigned": {} })))
        .await
        .unwrap();
    let root = json!({ "isCA": true, "commonName": "root" });
    let root = certificate("root", &json!({ "name": "self" }), &root);
    client.create_doc(root).await.unwrap();
    client.until("certificate", "leaf", is_ready).await;
    let key = text(&client, "leaf-tls", "tls.key").await;
    assert!(key.starts_with("-----BEGIN EC PRIVATE KEY-----"), "{key}");

    let mut more = leaf;
    more["spec"]["dnsNames"] = json!(["a.com", "b.com"]);
    client.apply_doc(more).await.unwrap();
    client
        .until("certificate", "leaf", |leaf| leaf["status"]["revision"] == 2)
        .await;
    assert_eq!(text(&client, "leaf-tls", "tls.key").await, key, "it stays");
}

#[tokio::test]
async fn an_ingress_gets_its_certificate_by_an_annotation() {
    let server = Server::start().await;
    let client = server.client();
    let ingress = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": { "name": "shop", "annotations": { "cert-manager.io/cluster-issuer": "skep" } },
        "spec": {
            "tls": [{ "hosts": ["shop.com"], "secretName": "shop-tls" }],
            "defaultBackend": { "service": { "name": "shop", "port": { "number": 80 } } },
        },
    });
    client.create_doc(ingress).await.unwrap();
    client.until("certificate", "shop-tls", is_ready).await;
    client.delete_named("ingress", "shop").await.unwrap();
    client.until("certificate", "shop-tls", Value::is_null).await;
    assert!(text(&client, "shop-tls", "tls.crt").await.contains("CERTIFICATE"));
}

#[tokio::test]
async fn an_acme_server_that_does_not_answer_is_reported() {
    let server = Server::start().await;
    let client = server.client();
    // Nobody listens there.
    let port = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let acme = json!({ "server": format!("https://{port}/directory"), "privateKeySecretRef": { "name": "account" } });
    let issuer = json!({
        "apiVersion": "cert-manager.io/v1", "kind": "ClusterIssuer",
        "metadata": { "name": "acme" }, "spec": { "acme": acme },
    });
    client.create_doc(issuer).await.unwrap();
    let web = certificate(
        "web",
        &json!({ "name": "acme", "kind": "ClusterIssuer" }),
        &json!({ "dnsNames": ["a.com"] }),
    );
    client.create_doc(web).await.unwrap();
    let is_reported = |web: &Value| {
        let message = condition(web, "Ready").map(|ready| ready["message"].to_string());
        message.is_some_and(|message| message.contains(&format!("{port}: cannot connect")))
    };
    client.until("certificate", "web", is_reported).await;
    let missing = client.doc("secret", "kube-system/account").await.unwrap_err();
    assert!(refusal(&missing).starts_with("NotFound"));
}
