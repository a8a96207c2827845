//! Ordered starts, updates, failures and removal.

use skep_tests::{Cluster, Engine, Outcome, SLEEPER, WEB_V1, as_soon_as, assert_refused, words};

use super::{SOON, WAIT, get, rows, shell};

/// A database that is healthy once its volume has the file `open`.
const DB: &str = "
volumes: {data: {}}
services:
  my_db:
    image: WEB
    volumes: ['data:/www']
    healthcheck: {test: cat /www/open, start_period: 10m}
";
/// A service to append to [`DB`].
const APP: &str = "  app: {image: SLEEPER, depends_on: {my_db: {condition: service_healthy}}}";
const WEB: &str =
    "services: {web: {image: WEB, deploy: {update_config: {failure_action: rollback, monitor: 1s}}}}";

fn deploy(cluster: &Cluster, stack: &str, flags: &[&str], file: &str) -> Outcome {
    let file = file.replace("SLEEPER", SLEEPER).replace("WEB", WEB_V1);
    cluster.skep_with_input(&[&["stack", "deploy", "-c", "-", stack], flags].concat(), &file)
}

fn up(cluster: &Cluster, stack: &str, flags: &[&str], file: &str) -> Outcome {
    let outcome = deploy(cluster, stack, &[&WAIT, flags].concat(), file);
    assert_eq!(outcome.code, 0, "{outcome:?}");
    outcome
}

/// Waits until the pod of [`DB`] runs, and returns its name.
fn unhealthy_db(cluster: &Cluster) -> String {
    let db = as_soon_as("the database runs", SOON, || {
        rows(cluster, "ps", "shop", "state=waiting for its health check").pop()
    });
    db["name"].as_str().unwrap().to_owned()
}

fn make_healthy(cluster: &Cluster, pod: &str) {
    cluster.ok(&["exec", "-n", "shop", pod, "--", "touch", "/www/open"]);
}

/// Deploys a file that contains [`DB`], and waits until all services are up.
fn up_with_db(cluster: &Cluster, file: &str) {
    let outcome = deploy(cluster, "shop", &[], file);
    assert_eq!(outcome.code, 0, "{outcome:?}");
    make_healthy(cluster, &unhealthy_db(cluster));
    up(cluster, "shop", &[], file);
}

#[test]
fn starts_are_ordered_by_the_health_of_dependencies() {
    let cluster = &Cluster::start();
    let both = format!("{DB}{APP}");
    assert_refused(
        &deploy(cluster, "shop", &["--detach=false", "--timeout=1s"], &both),
        "app: 0/1",
    );
    let db = unhealthy_db(cluster);
    assert_eq!(
        rows(cluster, "ps", "shop", "service=app")[0]["state"],
        "waiting until my-db is healthy"
    );
    make_healthy(cluster, &db);
    up(cluster, "shop", &[], &both);
}

#[test]
fn a_service_resolves_under_the_names_of_compose() {
    let cluster = &Cluster::start_on(Engine::own("names", 49));
    up_with_db(cluster, &format!("{DB}{APP}"));
    for name in ["my_db", "my_db.", "shop-my_db-1", "my_db.shop_default"] {
        let line = format!("wget -qO- http://{name}:8080/version");
        assert_eq!(shell(cluster, "shop", "app", &line).stdout, "v1", "{name}");
    }
}

#[test]
fn pruning_removes_a_dropped_service_and_keeps_the_other_published() {
    let cluster = &Cluster::start_on(Engine::own("orphans", 51));
    let db = format!("{DB}    ports: ['127.0.0.1:8000:8080']\n");
    up_with_db(cluster, &format!("{db}{APP}"));
    assert!(
        up(cluster, "shop", &[], &db)
            .stderr
            .contains("--remove-orphans removes it")
    );
    up(cluster, "shop", &["--prune"], &db);
    assert_eq!(get(cluster, "http://127.0.0.1:8000/version"), "v1");
    assert_eq!(cluster.ok(&["stack", "services", "-q", "shop"]), "my-db\n");
}

#[test]
fn data_outlasts_the_stack_until_its_volumes_are_removed() {
    let cluster = &Cluster::start();
    up_with_db(cluster, DB);
    assert!(cluster.ok(&["stack", "rm", "shop"]).contains("volume data kept"));
    assert!(cluster.running_containers().is_empty());
    // Healthy only if the file is still there.
    up(cluster, "shop", &[], DB);
    assert!(
        cluster
            .ok(&["stack", "rm", "--volumes", "shop"])
            .contains("stack shop deleted")
    );
    assert_eq!(cluster.ok(&["stack", "ls", "-q"]), "");
    assert_refused(
        &cluster.skep(&["stack", "rm", "shop"]),
        "nothing found in stack shop",
    );
}

#[test]
fn a_missing_external_secret_is_refused_before_anything_is_created() {
    let cluster = &Cluster::start();
    let file = "
services: {app: {image: SLEEPER, secrets: [api_key]}}
secrets: {api_key: {external: true}}
";
    assert_refused(
        &deploy(cluster, "shop", &[], file),
        "skep create secret generic api-key -n shop",
    );
    assert!(cluster.object("namespace/shop").is_null());
}

#[test]
fn a_failed_update_is_rolled_back() {
    let cluster = &Cluster::start();
    up(cluster, "shop", &[], WEB);
    let broken = WEB.replace("WEB,", "missing, pull_policy: never,");
    assert_refused(&deploy(cluster, "shop", &WAIT, &broken), "rolled back");
}

#[test]
fn a_failed_job_is_reported_and_replaced_by_the_next_deployment() {
    let cluster = &Cluster::start();
    let file = "
services:
  task:
    image: SLEEPER
    command: sh -c 'exit CODE'
    deploy: {mode: replicated-job, restart_policy: {condition: none}}
";
    assert_refused(
        &deploy(cluster, "shop", &WAIT, &file.replace("CODE", "3")),
        "task: 0/1 failed",
    );
    assert!(
        up(cluster, "shop", &[], &file.replace("CODE", "0"))
            .stdout
            .contains("service task replaced")
    );
}

#[test]
fn external_secrets_and_volumes_outlast_the_stack() {
    let cluster = &Cluster::start_on(Engine::own("external", 50));
    let file = "
services:
  task:
    image: SLEEPER
    command: sh -c 'cat /run/secrets/api_key >/old/key'
    secrets: [api_key]
    volumes: ['old:/old']
    deploy: {mode: replicated-job, restart_policy: {condition: none}}
secrets: {api_key: {external: true}}
volumes: {old: {external: true, name: swarm_data}}
";
    cluster.engine.docker_lines(&["volume", "create", "swarm_data"]);
    // The stack creates the namespace, so its removal would delete that too.
    up(cluster, "shop", &[], WEB);
    cluster.ok(&words(
        "create secret generic api-key -n shop --from-literal=api_key=k",
    ));
    up(cluster, "shop", &[], file);

    assert!(
        cluster
            .ok(&["stack", "rm", "--volumes", "shop"])
            .contains("namespace/shop kept: secret/api-key")
    );
    let read = [
        "run",
        "--rm",
        "--network=none",
        "-v",
        "swarm_data:/old",
        SLEEPER,
        "cat",
        "/old/key",
    ];
    assert_eq!(cluster.engine.docker_lines(&read), ["k"]);
}

#[test]
fn a_second_copy_of_a_service_writes_to_the_same_path_only_on_request() {
    let cluster = Cluster::start();
    let file = |mode| {
        format!(
            "services: {{db: {{image: SLEEPER, volumes: ['{}:/data:{mode}']}}}}",
            cluster.path("rows").display()
        )
    };
    up(&cluster, "shop", &[], &file("rw"));
    skep_tests::assert_fails(
        &deploy(&cluster, "web", &[], &file("rw")),
        "service db of the stack shop writes to",
    );
    assert_ne!(cluster.skep(&words("get namespace web")).code, 0);
    for (flags, mode) in [
        (&[][..], "ro"),
        (&["--share-paths"], "rw"),
        (&[], "rw"),
        (&[], "ro"),
    ] {
        let outcome = deploy(&cluster, "web", flags, &file(mode));
        assert_eq!(outcome.code, 0, "{outcome:?}");
    }
    cluster.ok(&words("app rollback web -n web --wait=false"));
    let mounts = cluster.ok(&words(
        "get deployment db -n web -o jsonpath={.spec.template.spec.containers[0].volumeMounts}",
    ));
    assert!(
        mounts.contains("/data") && !mounts.contains("readOnly"),
        "{mounts}"
    );
}
