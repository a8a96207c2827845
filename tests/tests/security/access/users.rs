//! How users get credentials, and lose them.

use std::fs;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rcgen::{CertificateParams, DnType, KeyPair};
use serde_json::json;
use skep_tests::{Cluster, Loopback, eventually, kubernetes::Tool, words};

use super::{SOON, Site, decision};

#[test]
fn a_single_server_has_kubeconfigs_that_survive_a_restart_until_the_user_is_removed() {
    let mut cluster = Cluster::start_listening(&[]);
    let merged = cluster.path("merged");
    let own = cluster.path("deployer");
    let merge = format!("config kubectl --kubeconfig {}", merged.display());
    cluster.ok(&words(&merge));
    cluster.ok(&words(&format!(
        "user add deployer --role edit --file {}",
        own.display()
    )));
    cluster.kill();
    cluster.up_and_wait();
    assert!(
        !fs::read_to_string(cluster.path("config"))
            .unwrap()
            .contains("unix://")
    );
    let admin = Tool::new("kubectl", &merged);
    let deployer = Tool::new("kubectl", &own);
    assert!(admin.ok(&words("get nodes")).contains(cluster.node()));
    cluster.ok(&words(&merge));
    assert_eq!(admin.ok(&words("config get-contexts -o name")), "skep\n");
    deployer.ok(&words("create configmap settings"));
    assert!(cluster.ok(&words("user list")).contains("deployer"));
    cluster.ok(&words("user remove deployer"));
    assert_eq!(decision(&deployer.run(&words("get configmaps"))), "401");
    assert!(!cluster.ok(&words("user list")).contains("deployer"));
}

#[test]
fn a_static_token_works_while_its_line_is_in_the_file() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, "0123456789abcdef,reader,1,\"readers,others\"\r\n").unwrap();
    let site = Site::start(&["--token-auth-file", file.path().to_str().unwrap()]);
    site.ok("create rolebinding readers --clusterrole view --group readers -n shop");
    let reader = site.with_token("reader", "0123456789abcdef");
    assert_eq!(site.decision(&reader, "get pods"), "yes");
    fs::write(&file, "").unwrap();
    assert_eq!(site.decision(&reader, "get pods"), "401");
}

/// Waits until a field in base64 is filled in.
fn filled(site: &Site, object: &str, field: &str) -> String {
    let read =
        || Some(site.ok(&format!("get {object} -o jsonpath={{{field}}}"))).filter(|text| !text.is_empty());
    String::from_utf8(STANDARD.decode(eventually(field, SOON, read)).unwrap()).unwrap()
}

#[test]
fn the_token_in_a_secret_works_on_every_server_and_after_a_rotation_of_the_ca() {
    let mut site = Site::start(&[]);
    site.ok("create rolebinding robot --clusterrole edit --serviceaccount shop:default -n shop");
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
        "metadata": { "name": "robot", "namespace": "shop", "annotations": { "kubernetes.io/service-account.name": "default" } },
    });
    site.0.apply(&secret.to_string());
    let robot = site.with_token("robot", &filled(&site, "secret/robot -n shop", ".data.token"));
    site.0.add_server(&Loopback, &[]);
    site.0.wait_for_voters(2);
    let on_second = |line: &str| {
        decision(
            &Tool::new("kubectl", &robot).run(&words(&format!("-s https://{} {line}", site.0.addresses[1]))),
        )
    };
    assert_eq!(
        ["create configmap settings", "create namespace own"].map(on_second),
        ["yes", "no"]
    );
    site.ok("ca rotate");
    assert_eq!(site.decision(&robot, "get pods"), "yes");
    site.ok("delete secret robot -n shop");
    assert_eq!(site.decision(&robot, "get pods"), "401");
}

#[test]
fn an_approved_request_gets_a_certificate_but_never_an_administrators() {
    let site = Site::start(&[]);
    let kubectl = Tool::new("kubectl", &site.0.config());
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    for (name, group) in [("reader", "readers"), ("master", "system:masters")] {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.distinguished_name.push(DnType::OrganizationName, group);
        let pem = params.serialize_request(&key).unwrap().pem().unwrap();
        let request = json!({
            "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", "metadata": { "name": name },
            "spec": { "request": STANDARD.encode(pem), "signerName": "kubernetes.io/kube-apiserver-client", "usages": ["client auth"] },
            "status": { "conditions": [{ "type": "Approved", "status": "True" }] },
        });
        kubectl.ok_with_input(&words("apply -f -"), &request.to_string());
        assert!(kubectl.ok(&["get", "csr", name]).contains("Pending"));
        kubectl.ok(&["certificate", "approve", name]);
    }
    site.ok("create rolebinding readers --clusterrole view --group readers -n shop");
    let reader = site.with_certificate(
        "reader",
        &filled(&site, "csr/reader", ".status.certificate"),
        &key.serialize_pem(),
    );
    assert_eq!(
        ["get pods", "get secrets"].map(|line| site.decision(&reader, line)),
        ["yes", "no"]
    );
    kubectl.ok(&words("wait csr/master --for condition=Failed --timeout 60s"));
}

#[test]
fn a_pod_needs_its_account_and_takes_its_settings() {
    let site = Site::start(&[]);
    let kubectl = Tool::new("kubectl", &site.0.config());
    let run = words(r#"run web --image web --overrides {"spec":{"serviceAccount":"robot"}}"#);
    let refused = kubectl.run(&run).stderr;
    assert!(refused.contains("skep create serviceaccount robot"), "{refused}");
    let account = json!({
        "apiVersion": "v1", "kind": "ServiceAccount", "metadata": { "name": "robot" },
        "automountServiceAccountToken": false, "imagePullSecrets": [{ "name": "registry" }],
    });
    site.0.apply(&account.to_string());
    kubectl.ok(&run);
    let pod = site.0.object("pod/web");
    assert_eq!(pod["spec"]["serviceAccountName"], "robot");
    for field in ["automountServiceAccountToken", "imagePullSecrets"] {
        assert_eq!(pod["spec"][field], account[field]);
    }
}
