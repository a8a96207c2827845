//! Pods as clients of the API: kubectl runs in them, configured by nothing but their variables and token.

use skep_tests::{
    Cluster, ControlPlane, Engine, Loopback, SLEEPER, assert_refused, eventually, kubernetes::in_repository,
    manifest, words,
};

use super::{SOON, apply, shell, wait_for};

const DIRECTORY: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// A pod with `/kubectl` (a version that needs no loader), and a token for another audience in `/vault`.
fn client(name: &str, spec: &str) -> String {
    let kubectl = in_repository("target/clients/bin/kubectl-between")
        .canonicalize()
        .expect("kubectl: run ./dev test");
    let mounts = "[{name: kubectl, mountPath: /kubectl, readOnly: true}, {name: vault, mountPath: /vault}]";
    let container = format!("{{name: main, image: '{SLEEPER}', volumeMounts: {mounts}}}");
    let vault =
        "{name: vault, projected: {sources: [{serviceAccountToken: {audience: vault, path: token}}]}}";
    let spec = format!(
        "{spec}\nsecurityContext: {{runAsUser: 1000}}\nvolumes: [{{name: kubectl, hostPath: {{path: {kubectl:?}}}}}, {vault}]"
    );
    manifest::pod(name, &container, &spec)
}

#[test]
fn a_pod_reaches_a_server_on_loopback_with_the_rights_of_its_account() {
    let mut cluster = Cluster::start_listening(&[]);
    let kubectl = cluster.tool("kubectl");
    kubectl.ok(&words("create serviceaccount reader"));
    kubectl.ok(&words(
        "create rolebinding reader --clusterrole=view --serviceaccount=default:reader",
    ));
    cluster.apply(&client(
        "client",
        "serviceAccountName: reader\nenableServiceLinks: false",
    ));
    wait_for(&cluster, "client", "Ready");

    assert_eq!(
        shell(&cluster, "client", "/kubectl get pods -o name"),
        "pod/client\n"
    );
    assert_refused(
        &cluster.skep(&words("exec client -- /kubectl get secrets")),
        "system:serviceaccount:default:reader",
    );
    let by_name = |token: &str| {
        let flags = format!(
            "--server https://kubernetes.default.svc --certificate-authority {DIRECTORY}/ca.crt --token $(cat {token})"
        );
        cluster.skep(&[
            "exec",
            "client",
            "--",
            "sh",
            "-c",
            &format!("/kubectl {flags} get --raw /api"),
        ])
    };
    assert!(
        by_name(&format!("{DIRECTORY}/token"))
            .stdout
            .contains("APIVersions")
    );
    assert_refused(&by_name("/vault/token"), "You must be logged in");

    // As Prometheus finds a kubelet.
    let status = &cluster.object(&format!("node/{}", cluster.node()))["status"];
    let address = status["addresses"][0]["address"].as_str().unwrap_or_default();
    let port = &status["daemonEndpoints"]["kubeletEndpoint"]["Port"];
    let scrape = format!(
        "/kubectl -s https://{address}:{port} --insecure-skip-tls-verify --token $(cat {DIRECTORY}/token) get --raw /metrics/cadvisor"
    );
    let scrape = || cluster.skep(&["exec", "client", "--", "sh", "-c", &scrape]);
    assert_refused(&scrape(), "nodes/metrics");
    kubectl.ok(&words(
        "create clusterrole scrape --verb=get --resource=nodes/metrics",
    ));
    kubectl.ok(&words(
        "create clusterrolebinding scrape --clusterrole=scrape --serviceaccount=default:reader",
    ));
    eventually("the node has figures", SOON, || {
        scrape().stdout.contains("machine_cpu_cores").then_some(())
    });
    // At the address of the API's Endpoints, they do not come a second time.
    kubectl.ok(&words(
        "create clusterrolebinding monitoring --clusterrole=system:monitoring --serviceaccount=default:reader",
    ));
    let own = shell(&cluster, "client", "/kubectl get --raw /metrics");
    assert!(own.contains("apiserver_request_total") && !own.contains("machine_cpu_cores"));

    let ca = shell(&cluster, "client", &format!("cat {DIRECTORY}/ca.crt"));
    let containers = cluster.running_containers();
    cluster.ok(&words(
        "delete service/kubernetes configmap/kube-root-ca.crt --wait=false",
    ));
    eventually("both are created again", SOON, || {
        (cluster
            .skep(&words("get service/kubernetes configmap/kube-root-ca.crt"))
            .code
            == 0)
            .then_some(())
    });
    assert_eq!(cluster.object("configmap/kube-root-ca.crt")["data"]["ca.crt"], ca);
    cluster.kill();
    cluster.up();
    eventually("the pod reaches the restarted server", SOON, || {
        (cluster.skep(&words("exec client -- /kubectl get pods")).code == 0).then_some(())
    });
    assert_eq!(cluster.running_containers(), containers);
}

#[test]
fn a_pod_on_a_joined_node_is_itself_and_not_the_node() {
    let engine = Engine::shared();
    let mut cluster = ControlPlane::on_loopback(1);
    cluster.add_agent(&Loopback, &engine.host(), &[]);
    cluster.apply(&client("client", ""));
    cluster.ok(&words("wait --for=condition=Ready pod/client --timeout=120s"));
    assert_eq!(
        cluster.ok(&words(
            "exec client -- /kubectl auth whoami -o=jsonpath={..username}"
        )),
        "system:serviceaccount:default:default"
    );
}

#[test]
fn a_pod_that_opts_out_or_occupies_the_path_starts_without_a_token() {
    let cluster = Cluster::start();
    apply(&cluster, "private", "", "automountServiceAccountToken: false");
    apply(
        &cluster,
        "occupied",
        "volumeMounts: [{name: own, mountPath: /var/run/secrets}]",
        "volumes: [{name: own, configMap: {name: kube-root-ca.crt}}]",
    );
    for pod in ["private", "occupied"] {
        wait_for(&cluster, pod, "Ready");
        assert_refused(
            &cluster.skep(&["exec", pod, "--", "ls", DIRECTORY]),
            "No such file",
        );
    }
}
