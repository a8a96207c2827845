//! The table of permissions by role.

use std::path::PathBuf;

use skep_grpc::pod_tokens_client::PodTokensClient;
use skep_pki::{Connector, Credentials, KeyPairFile, Tls, Wire, endpoint};
use skep_proto::PodTokenRequest;
use skep_tests::{eventually, kubernetes::Tool, words};
use tokio::runtime::Runtime;

use super::{SOON, Site, decision};

const OBJECTS: &str = "
{apiVersion: v1, kind: ServiceAccount, metadata: {name: robot, namespace: shop}}
---
{apiVersion: v1, kind: Secret, metadata: {name: password, namespace: shop}, stringData: {key: confidential}}
---
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: shop}
spec: {serviceAccountName: robot, containers: [{name: web, image: web}]}
";

/// Columns: a node's certificate; a pod's token that may get pods; view, edit and admin in `shop`; admin everywhere.
const BOTH_PROTOCOLS: &str = "
yes yes yes yes yes yes | auth whoami
no  yes yes yes yes yes | get pod web
no  no  yes yes yes yes | get pods
no  no  no  no  no  yes | get pods -A
no  no  yes yes yes yes | logs web
no  no  no  yes yes yes | exec web -- true
no  no  no  yes yes yes | get secret password
no  no  no  no  no  404 | get secret skep-ca -n kube-system
no  no  no  no  no  no  | get nodes
no  no  no  yes yes yes | create configmap new --dry-run=server
no  no  no  yes yes yes | label pod web a=b --dry-run=server
no  no  no  yes yes yes | delete pod web --dry-run=server
no  no  no  yes yes yes | create token robot
no  no  no  no  yes yes | create rolebinding new --clusterrole view --user other --dry-run=server
no  no  no  no  no  no  | create rolebinding new --clusterrole cluster-admin --user other --dry-run=server
no  no  no  yes yes yes | get pod web --as system:serviceaccount:shop:robot
no  no  no  no  no  no  | get pod web --as other --as-group system:masters";

const GRPC_ONLY: &str = "
no  no  no  no  no  no  | member list
no  no  no  no  no  no  | token create --role agent
no  no  no  no  no  no  | cert revoke other
no  no  no  no  no  yes | resolve kubernetes.default";

pub(crate) fn shop() -> Site {
    let site = Site::start(&[]);
    site.0.apply(OBJECTS);
    site.ok("create role get-pods --verb get --resource pods -n shop");
    site.ok("create rolebinding robot --role get-pods --serviceaccount shop:robot -n shop");
    site
}

pub(crate) fn pod_token(site: &Site) -> PathBuf {
    site.with_token(
        "pod",
        &site.ok("create token robot -n shop --bound-object-kind Pod --bound-object-name web"),
    )
}

pub(crate) fn node_credentials(site: &Site) -> Credentials {
    skep_pki::install_crypto();
    let wire = Wire::default();
    let token = site.0.token("agent").parse().unwrap();
    let key = KeyPairFile::generate();
    let joined = skep_pki::join(&wire, &site.0.addresses, &token, &key, "worker", "");
    Runtime::new().unwrap().block_on(joined).unwrap().credentials
}

pub(crate) fn rows(table: &str) -> impl Iterator<Item = (Vec<&str>, &str)> {
    table
        .trim()
        .lines()
        .map(|row| row.split_once('|').unwrap())
        .map(|(verdicts, line)| (words(verdicts), line))
}

#[test]
fn everybody_may_do_their_own_and_nothing_beyond() {
    let site = shop();
    let node = node_credentials(&site);
    let callers = [
        site.with_certificate("node", &node.certificate_pem(), &node.key().pem()),
        pod_token(&site),
        site.user("reader", "--role view"),
        site.user("deployer", "--role edit"),
        site.user("owner", "--role admin"),
        site.user("operator", "--role admin -A"),
    ];
    for (expected, line) in rows(BOTH_PROTOCOLS) {
        assert_eq!(
            expected,
            callers.each_ref().map(|config| site.decision(config, line)),
            "{line}"
        );
    }
    for (expected, line) in rows(GRPC_ONLY) {
        assert_eq!(
            expected,
            callers
                .each_ref()
                .map(|config| decision(&site.skep(config, line))),
            "{line}"
        );
    }
}

#[test]
fn lists_patches_plans_and_descriptions_show_nothing_unreadable() {
    let site = shop();
    site.0.token("server");
    let operator = site.user("operator", "--role admin -A");
    let list = "get secrets -A -o name";
    assert_eq!(site.skep(&operator, list).stdout, "secret/password\n");
    assert_eq!(
        Tool::new("kubectl", &operator).ok(&words(list)),
        "secret/password\n"
    );
    assert_ne!(
        decision(&site.skep(&operator, "patch secret skep-ca -n kube-system -p {} -o yaml")),
        "yes"
    );

    let manifest = site.0.path("objects.yaml");
    std::fs::write(&manifest, OBJECTS).unwrap();
    let reader = site.user("reader", "--role view");
    for command in ["plan", "diff", "apply --dry-run=server"] {
        let outcome = site.skep(&reader, &format!("{command} -f {}", manifest.display()));
        assert!(
            outcome.code != 0 && format!("{outcome:?}").contains("forbidden"),
            "{command}: {outcome:?}"
        );
    }

    let describe = |config: &PathBuf| site.skep(config, "describe pod web").stdout;
    eventually("the reader sees the event", SOON, || {
        describe(&reader).contains("FailedScheduling").then_some(())
    });
    let restricted = describe(&pod_token(&site));
    assert!(
        restricted.contains("left out") && !restricted.contains("FailedScheduling"),
        "{restricted}"
    );
}

#[test]
fn the_token_of_a_pod_is_not_for_other_nodes_and_ends_with_the_pod() {
    let site = shop();
    let request = PodTokenRequest {
        namespace: "shop".to_owned(),
        pod: "web".to_owned(),
        pod_uid: site.ok("get pod web -n shop -o jsonpath={.metadata.uid}"),
        ..PodTokenRequest::default()
    };
    let connector = Connector::new(Tls::new(node_credentials(&site)).unwrap().client_config());
    let refused = Runtime::new().unwrap().block_on(async {
        let channel = endpoint(&site.0.addresses[0])
            .unwrap()
            .connect_with_connector(connector)
            .await;
        PodTokensClient::new(channel.unwrap())
            .issue(request)
            .await
            .unwrap_err()
    });
    assert_eq!(refused.code(), tonic::Code::PermissionDenied, "{refused}");
    let pod = pod_token(&site);
    assert_eq!(site.decision(&pod, "get pod web"), "yes");
    site.ok("delete pod web -n shop");
    assert_eq!(site.decision(&pod, "get pod web"), "401");
}

#[test]
fn view_follows_the_roles_that_are_aggregated_into_it() {
    let site = Site::start(&[]);
    let reader = site.user("reader", "--role view");
    let until = |answer| {
        eventually(answer, SOON, || {
            (site.skep(&reader, "auth can-i get backups.example.com").stdout == answer).then_some(())
        });
    };
    site.ok("create clusterrole backups --verb get --resource backups.example.com");
    site.ok("label clusterrole backups rbac.authorization.k8s.io/aggregate-to-view=true");
    until("yes\n");
    site.ok("delete clusterrole backups");
    until("no\n");
}
