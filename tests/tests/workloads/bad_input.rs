//! Invalid documents are refused with a message that names the field, the error and the remedy, and change nothing.

use std::{process::Command, time::Duration};

use skep_tests::{Cluster, Engine, manifest};

/// Applies a document and returns the error.
fn refused(cluster: &Cluster, document: &str) -> String {
    let outcome = cluster.try_apply(document);
    assert_eq!(outcome.code, 1, "should be refused: {outcome:?}");
    outcome.stderr
}

#[track_caller]
fn check(cluster: &Cluster, document: &str, words: &[&str]) {
    let message = refused(cluster, document);
    for word in words {
        assert!(message.contains(word), "`{word}` is not in: {message}");
    }
}

#[test]
fn wrong_documents_are_refused_with_the_field_and_the_remedy() {
    let cluster = Cluster::start();
    let web = manifest::sleepers("web", 1);

    check(
        &cluster,
        "kind: Pod\nmetadata: {name: [a\n",
        &["line 2, column 18"],
    );
    check(&cluster, "kind: Pod\nkind: Pod\n", &["duplicate", "line 2"]);
    check(
        &cluster,
        "apiVersion: v1\nkind: Sausage\nmetadata: {name: a}\n",
        &["Sausage", "skep api-resources"],
    );
    check(
        &cluster,
        &web.replace("replicas: 1", "replicas: many"),
        &["spec.replicas", "number"],
    );
    check(
        &cluster,
        &web.replace("replicas: 1", "replicaz: 1"),
        &["spec.replicaz", "replicas"],
    );
    check(
        &cluster,
        &web.replace("replicas: 1", "replicas: -1"),
        &["spec.replicas", "-1"],
    );
    check(
        &cluster,
        &web.replace("name: main,", "name: main, resources: {requests: {cpu: 12abc}},"),
        &[
            "spec.template.spec.containers[0].resources.requests[cpu]",
            "12abc",
            "250m",
        ],
    );
    check(
        &cluster,
        &web.replace(
            "name: main,",
            "name: main, ports: [{containerPort: 80}, {containerPort: 70000}],",
        ),
        &["spec.template.spec.containers[0].ports[1].containerPort: 70000 is not between 1 and 65535"],
    );
    check(
        &cluster,
        &web.replace("labels: {app: web}", "labels: {app: other}"),
        &["spec.selector"],
    );
    let two = web
        .replace("replicas: 1", "replicas: -1")
        .replace("name: main,", "name: Main_,");
    check(
        &cluster,
        &two,
        &["spec.replicas", "spec.template.spec.containers[0].name"],
    );
    assert_eq!(cluster.ok(&["get", "deployments", "-A", "--no-headers"]), "");
}

#[test]
fn fields_that_are_not_implemented_are_refused_or_named_in_a_warning() {
    let cluster = Cluster::start();
    let pod = manifest::pod(
        "a",
        "{name: main, image: 'skep-test/sleeper:1'}",
        "workloadRef: {name: other}",
    );
    check(&cluster, &pod, &["spec.workloadRef", "not implemented"]);
    let colour = manifest::pod("a", "{name: main, image: 'skep-test/sleeper:1'}", "colour: red");
    check(&cluster, &colour, &["spec.colour"]);
    let warned = cluster.skep_with_input(&["apply", "--validate=warn", "-f", "-"], &colour);
    assert_eq!(warned.code, 0, "{warned:?}");
    assert!(
        warned.stderr.contains("Warning") && warned.stderr.contains("spec.colour"),
        "{warned:?}"
    );
}

#[test]
fn a_document_of_two_mebibytes_is_refused_with_the_limit() {
    let cluster = Cluster::start();
    let text = "x".repeat(2 * 1024 * 1024);
    let document =
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: big}}\ndata: {{text: {text}}}\n");
    let message = refused(&cluster, &document);
    assert!(
        message.contains("MiB"),
        "{}",
        message.chars().take(400).collect::<String>()
    );
    assert!(cluster.object("configmap/big").is_null());
}

#[test]
fn a_changed_immutable_field_is_refused_and_the_object_stays() {
    let cluster = Cluster::start();
    let web = manifest::sleepers("web", 0);
    cluster.apply(&web);
    let before = cluster.object("deployment/web");
    let other = web
        .replace("matchLabels: {app: web}", "matchLabels: {app: new}")
        .replace("labels: {app: web}", "labels: {app: new}");
    check(&cluster, &other, &["spec.selector", "immutable"]);
    assert_eq!(cluster.object("deployment/web")["spec"], before["spec"]);
}

#[test]
fn applying_the_same_document_again_prints_unchanged_and_writes_nothing() {
    let cluster = Cluster::start();
    let web = manifest::web("web", 0, "");
    assert_eq!(cluster.apply(&web), "deployment.apps/web created\n");
    let revision = cluster.object("deployment/web")["metadata"]["generation"].clone();
    assert_eq!(cluster.apply(&web), "deployment.apps/web unchanged\n");
    assert_eq!(
        cluster.object("deployment/web")["metadata"]["generation"],
        revision
    );
    assert_eq!(
        cluster.apply(&web.replace("replicas: 0", "replicas: 1")),
        "deployment.apps/web configured\n"
    );
}

#[test]
fn addresses_and_ports_that_a_service_cannot_have_are_refused_with_free_ones() {
    let cluster = Cluster::start();
    let service = |name: &str, spec: &str| {
        format!("apiVersion: v1\nkind: Service\nmetadata: {{name: {name}}}\nspec: {{{spec}}}\n")
    };
    // The range of Services depends on that of the pods, which differs from run to run.
    let first = cluster.watch(
        "service/kubernetes",
        "it has an address",
        Duration::from_secs(60),
        |api| api["spec"]["clusterIP"].as_str().map(str::to_owned),
    );
    let (network, _) = first.rsplit_once('.').expect("an IPv4 address");
    let taken = &format!(
        "type: NodePort, clusterIP: {network}.7, selector: {{app: web}}, ports: [{{port: 80, targetPort: web, nodePort: 30007}}]"
    );
    cluster.apply(&service("first", taken));
    check(
        &cluster,
        &service("second", taken),
        &[
            &format!("spec.clusterIP: {network}.7 belongs to Service default/first; "),
            "spec.ports[0].nodePort: 30007 belongs to Service default/first; ",
            "is free",
        ],
    );
    check(
        &cluster,
        &service(
            "second",
            "type: NodePort, clusterIP: 192.168.0.1, ports: [{port: 80, nodePort: 80}]",
        ),
        &[
            &format!("which are those of {network}.0/"),
            "which are 30000 to 32767",
        ],
    );
    let described = cluster.ok(&["describe", "service", "first"]);
    let why = "a pod with the labels app=web: there is no pod in its namespace";
    assert!(described.contains(why), "{described}");
    let container = "{name: main, image: 'skep-test/sleeper:1', ports: [{name: http, containerPort: 80}]}";
    let pod = manifest::pod("web", container, "");
    cluster.apply(&pod.replace("{name: web}", "{name: web, labels: {app: web}}"));
    cluster.ok(&["wait", "--for=condition=Ready", "pod/web", "--timeout=60s"]);
    let described = cluster.ok(&["describe", "service", "first"]);
    let why = "a container port with the name web, the targetPort of port 80, in its pods: they have http";
    assert!(described.contains(why), "{described}");

    let policy = "apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: ping}
spec: {podSelector: {}, ingress: [{ports: [{protocol: ICMP}]}]}
";
    check(
        &cluster,
        policy,
        &["spec.ingress[0].ports[0].protocol", "ICMP", "SCTP"],
    );
}

#[test]
fn a_new_cluster_leaves_the_addresses_of_the_machines_networks_alone() {
    let cluster = Cluster::prepare(Engine::shared());
    let skep = cluster.command(&[]);
    let script = r#"ip link add lan type bridge && ip addr add 10.244.3.1/24 dev lan && ip link set lan up && exec timeout 20 "$0" "$@""#;
    let output = Command::new("unshare")
        .args(["--net", "sh", "-c", script])
        .arg(skep.get_program())
        .args(["up", "--pod-cidr", "10.244.0.0/16", "--data-dir"])
        .arg(cluster.path("data"))
        .env("SKEP_CONFIG", cluster.path("config"))
        .output()
        .expect("unshare is installed");
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success(), "{message}");
    for words in ["10.244.3.0/24 at lan", "--pod-cidr 10.200.0.0/16"] {
        assert!(message.contains(words), "`{words}` is not in: {message}");
    }
}
