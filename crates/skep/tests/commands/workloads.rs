//! Commands about workloads: immutable fields, overlapping selectors, sizes, and rollouts that cannot proceed.

use expect_test::expect;

use super::{deployment, harness::Cluster};

fn with_web() -> Cluster {
    let cluster = Cluster::start();
    cluster.write("web.yaml", &deployment("web", 1));
    cluster.ok("apply -f web.yaml");
    cluster.ok("wait deployment/web --for=jsonpath={.status.replicas}=1");
    cluster
}

#[test]
fn only_recreate_replaces_an_object_and_only_by_one_that_is_admitted() {
    let cluster = with_web();
    let uid = || cluster.ok("get deployment/web -o jsonpath={.metadata.uid}");
    let before = uid();
    assert_eq!(
        cluster.ok("apply -f web.yaml --recreate"),
        "deployment.apps/web unchanged\n"
    );
    cluster.write(
        "bad.yaml",
        &deployment("web", 1).replace("app: web", "skep.io/tier: none"),
    );
    assert!(
        cluster
            .fails("apply -f bad.yaml --recreate")
            .contains("skep.io/tier")
    );
    cluster.write("web.yaml", &deployment("web", 1).replace("app: web", "app: shop"));
    expect![[r#"
        Error from server (Invalid): web.yaml: deployment "web" is invalid: spec.selector: field is immutable: it may not change; delete the object and create it again
        This change needs a new object: `skep apply --recreate` deletes deployment.apps/web and creates it again.
    "#]].assert_eq(&cluster.fails("apply -f web.yaml"));
    assert!(
        cluster
            .ok("apply -f web.yaml --recreate --dry-run=server")
            .contains("recreated (server dry run)")
    );
    assert_eq!(uid(), before);
    assert_eq!(
        cluster.ok("apply -f web.yaml --recreate"),
        "deployment.apps/web recreated\n"
    );
    assert_ne!(uid(), before);
    assert_eq!(cluster.ok("get pods -l app=web -o name"), "");
}

#[test]
fn recreate_refuses_what_holds_more_than_its_manifest() {
    let cluster = Cluster::start();
    let revision = |image| {
        let data =
            format!("{{spec: {{template: {{spec: {{containers: [{{name: main, image: {image}}}]}}}}}}}}");
        cluster.write(
            "r.yaml",
            &format!(
                "{{apiVersion: apps/v1, kind: ControllerRevision, metadata: {{name: r}}, data: {data}}}"
            ),
        );
    };
    revision("one");
    cluster.ok("apply -f r.yaml");
    revision("two");
    assert!(
        cluster
            .fails("apply -f r.yaml --recreate")
            .contains("is not recreated")
    );
}

#[test]
fn a_selector_that_takes_other_pods_is_answered_with_their_names() {
    let cluster = with_web();
    cluster.write("pod.yaml", "{apiVersion: v1, kind: Pod, metadata: {name: solo, labels: {app: web}}, spec: {containers: [{name: a, image: 'a:1'}]}}");
    cluster.ok("apply -f pod.yaml");
    let greedy = deployment("web", 1).replace("Deployment", "ReplicaSet");
    expect![[r#"
        Warning: spec.selector: overlaps with deployment/web: each keeps its own pods, but Services, disruption budgets and `skep logs` with these labels mix them; give each workload a label of its own
        Warning: spec.selector: selects pod/solo, without an owner: such pods are adopted, and may be replaced or deleted
    "#]].assert_eq(&cluster.skep_with("apply -f -", &greedy).err);
    assert_eq!(cluster.skep_with("apply -f -", &deployment("api", 1)).err, "");
}

#[test]
fn apply_leaves_the_size_alone_only_if_it_is_autoscaled() {
    let cluster = with_web();
    let size_after_apply = || {
        cluster.ok("scale deployment/web --replicas=3");
        cluster.ok("apply -f web.yaml");
        cluster.ok("get deployment/web -o jsonpath={.spec.replicas}")
    };
    assert_eq!(size_after_apply(), "1");
    cluster.ok("annotate deployment/web skep.io/autoscaled=true");
    assert_eq!(size_after_apply(), "3");
    cluster.write("web.yaml", &deployment("web", 1).replace("  replicas: 1\n", ""));
    assert_eq!(size_after_apply(), "3");
}

#[test]
fn a_stuck_first_rollout_shows_its_pods_and_cannot_be_steered() {
    let cluster = with_web();
    assert!(
        cluster
            .ok("rollout promote deployment/web")
            .contains("unchanged: no pause or check is ahead")
    );
    assert!(
        cluster
            .fails("rollout abort deployment/web")
            .contains("has no revision whose pods were all healthy")
    );
    let shows_pod = |secs| {
        cluster
            .fails(&format!("rollout status deployment/web --timeout={secs}s"))
            .contains("(new): not placed on a node")
    };
    assert!([2, 30].into_iter().any(shows_pod));
}

#[test]
fn expose_and_logs_know_sets_and_jobs() {
    let cluster = Cluster::start();
    cluster.write(
        "db.yaml",
        &deployment("db", 1).replace("Deployment", "StatefulSet"),
    );
    cluster.ok("apply -f db.yaml");
    cluster.ok("create cronjob tick --image=a:1 --schedule=@yearly");
    assert!(cluster.fails("logs cronjob/tick").contains("has no jobs"));
    cluster.ok("create job now --from=cronjob/tick");
    assert!(cluster.fails("logs cronjob/tick").starts_with("Using job/now\n"));
    let selector = |target| {
        cluster.ok(&format!(
            "expose {target} --port=80 -o jsonpath={{.spec.selector}}"
        ))
    };
    assert_eq!(selector("statefulset/db"), r#"{"app":"db"}"#);
    assert_eq!(selector("job/now"), r#"{"batch.kubernetes.io/job-name":"now"}"#);
}

#[test]
fn a_restart_without_a_name_is_of_all_workloads_of_the_type() {
    let cluster = with_web();
    cluster.write("db.yaml", &deployment("db", 1));
    cluster.ok("apply -f db.yaml");
    assert_eq!(
        cluster.ok("rollout restart deploy"),
        "deployment.apps/db restarted\ndeployment.apps/web restarted\n"
    );
}
