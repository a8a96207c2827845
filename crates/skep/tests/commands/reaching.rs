//! Connecting to a server.

use super::harness::Cluster;

#[test]
fn a_config_that_is_named_and_missing_is_not_this_machines_cluster() {
    let cluster = Cluster::start();
    let config = cluster.directory().join("none").display().to_string();
    assert_eq!(
        cluster.fails(&format!("get pods --config {config}")),
        format!(
            "error: the config file {config} does not exist: correct --config or SKEP_CONFIG, or leave both out for this machine's cluster\n"
        )
    );
}

#[test]
fn a_server_that_does_not_run_is_named() {
    let cluster = Cluster::start();
    let error = cluster.fails("get pods --server unix:///nothing/skep.sock");
    assert!(
        error.starts_with(
            "error: cannot reach the server at unix:///nothing/skep.sock: is `skep up` running?"
        ),
        "{error}"
    );
    let error = cluster.fails("get pods --server http://127.0.0.1:1");
    assert!(error.contains("is `skep up` running?"), "{error}");
    let error = cluster.fails("get pods --server ftp://x");
    assert!(error.contains("is no address of a server"), "{error}");
}

#[test]
fn over_tcp_the_token_of_the_config_is_sent() {
    let cluster = Cluster::start();
    let config = cluster.config(&cluster.address(), cluster.token());
    cluster.write("tcp", &config);
    assert_eq!(
        cluster.ok("get ns default -o name --config tcp"),
        "namespace/default\n"
    );
    cluster.write("wrong", &cluster.config(&cluster.address(), "guessed"));
    let error = cluster.fails("get ns --config wrong");
    assert!(error.starts_with("Error from server (Unauthorized)"), "{error}");
}

#[test]
fn a_context_may_choose_the_namespace() {
    let cluster = Cluster::start();
    cluster.ok("create ns shop");
    cluster.ok("config set-context --current --namespace shop");
    cluster.ok("create cm app --from-literal=a=b");
    assert_eq!(cluster.ok("get cm app -n shop -o name"), "configmap/app\n");
    assert!(
        cluster
            .fails("get cm --context far")
            .contains("context \"far\" does not exist")
    );
}

#[test]
fn a_kubeconfig_keeps_what_other_programs_have_in_it() {
    let cluster = Cluster::start();
    let kubeconfig = "\
# Managed by hand.
apiVersion: v1
kind: Config
preferences: {colors: true}
clusters:
- name: skep
  cluster:
    server: https://10.0.0.1:6443
    certificate-authority: /etc/kubernetes/ca.crt # of the company
contexts:
- name: work
  context: {cluster: skep, user: me, extensions: [{name: a, extension: {b: 1}}]}
- name: play
  context: {cluster: skep, user: me}
users:
- name: me
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1
      command: aws
    client-certificate: /home/me/me.crt
current-context: work
";
    let file = cluster.write("kubeconfig", kubeconfig);
    let link = cluster.directory().join("link");
    std::os::unix::fs::symlink("kubeconfig", &link).unwrap();
    cluster.ok("config use-context play --config link");
    let written = std::fs::read_to_string(&file).unwrap();
    assert_eq!(
        written,
        kubeconfig.replace("current-context: work", "current-context: play")
    );
    assert!(link.is_symlink());
}
