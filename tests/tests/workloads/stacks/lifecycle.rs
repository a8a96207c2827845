//! Ordered starts, updates, failures and removal.

use skep_tests::{Cluster, Engine, Outcome, SLEEPER, WEB_V1, as_soon_as, assert_refused, words};

use super::{SOON, WAIT, get, rows, shell};

fn deploy(cluster: &Cluster, stack: &str, flags: &[&str], file: &str) -> Outcome {
    let file = file.replace("SLEEPER", SLEEPER).replace("WEB", WEB_V1);
    cluster.skep_with_input(&[&["stack", "deploy", "-c", "-", stack], flags].concat(), &file)
}

fn up(cluster: &Cluster, stack: &str, flags: &[&str], file: &str) -> Outcome {
    let outcome = deploy(cluster, stack, &[&WAIT, flags].concat(), file);
    assert_eq!(outcome.code, 0, "{outcome:?}");
    outcome
}

#[test]
fn starts_are_ordered_and_data_outlasts_the_stack() {
    const DB: &str = "
volumes: {data: {}}
services:
  my_db:
    image: WEB
    volumes: ['data:/www']
    ports: ['127.0.0.1:8000:8080']
    healthcheck: {test: cat /www/open, start_period: 10m}
";
    let both =
        format!("{DB}  app: {{image: SLEEPER, depends_on: {{my_db: {{condition: service_healthy}}}}}}");
    let cluster = &Cluster::start_on(Engine::own("order", 49));
    assert_refused(
        &deploy(cluster, "shop", &["--detach=false", "--timeout=1s"], &both),
        "app: 0/1",
    );
    let db = as_soon_as("the database runs", SOON, || {
        rows(cluster, "ps", "shop", "state=waiting for its health check").pop()
    });
    assert_eq!(
        rows(cluster, "ps", "shop", "service=app")[0]["state"],
        "waiting until my-db is healthy"
    );
    cluster.ok(&[
        "exec",
        "-n",
        "shop",
        db["name"].as_str().unwrap(),
        "--",
        "touch",
        "/www/open",
    ]);
    up(cluster, "shop", &[], &both);
    for name in ["my_db", "my_db.", "shop-my_db-1", "my_db.shop_default"] {
        let line = format!("wget -qO- http://{name}:8080/version");
        assert_eq!(shell(cluster, "shop", "app", &line).stdout, "v1", "{name}");
    }

    assert!(up(cluster, "shop", &[], DB).stderr.contains("--prune removes it"));
    up(cluster, "shop", &["--prune"], DB);
    assert_eq!(get(cluster, "http://127.0.0.1:8000/version"), "v1");
    assert_eq!(cluster.ok(&["stack", "services", "-q", "shop"]), "my-db\n");

    assert!(
        cluster
            .ok(&["stack", "rm", "shop"])
            .contains("persistentvolumeclaim/data kept")
    );
    assert!(cluster.running_containers().is_empty());
    // Healthy only if the file is still there.
    up(cluster, "shop", &[], DB);
    assert!(
        cluster
            .ok(&["stack", "rm", "--volumes", "shop"])
            .contains("namespace/shop deleted")
    );
    assert_eq!(cluster.ok(&["stack", "ls", "-q"]), "");
    assert_refused(
        &cluster.skep(&["stack", "rm", "shop"]),
        "nothing found in stack shop",
    );
}

#[test]
fn failures_are_reported_and_what_others_own_stays() {
    const FILE: &str = "
services:
  task:
    image: SLEEPER
    command: sh -c 'cat /run/secrets/api_key >/old/key; exit CODE'
    secrets: [api_key]
    volumes: ['old:/old']
    deploy: {mode: replicated-job, restart_policy: {condition: none}}
secrets: {api_key: {external: true}}
volumes: {old: {external: true, name: swarm_data}}
";
    const WEB: &str =
        "services: {web: {image: WEB, deploy: {update_config: {failure_action: rollback, monitor: 1s}}}}";
    let cluster = &Cluster::start_on(Engine::own("failures", 50));
    cluster.engine.docker_lines(&["volume", "create", "swarm_data"]);
    assert_refused(
        &deploy(cluster, "shop", &[], FILE),
        "skep create secret generic api-key -n shop",
    );
    assert!(cluster.object("namespace/shop").is_null());

    up(cluster, "shop", &[], WEB);
    let broken = WEB.replace("WEB,", "missing, pull_policy: never,");
    assert_refused(&deploy(cluster, "shop", &WAIT, &broken), "rolled back");

    cluster.ok(&words(
        "create secret generic api-key -n shop --from-literal=api_key=k",
    ));
    assert_refused(
        &deploy(cluster, "shop", &WAIT, &FILE.replace("CODE", "3")),
        "task: 0/1 failed",
    );
    assert!(
        up(cluster, "shop", &[], &FILE.replace("CODE", "0"))
            .stdout
            .contains("job.batch/task replaced")
    );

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
