//! The image of a service changes when somebody says so, and at no other time.

use skep_tests::{Site, assert_contains, assert_refused};

use super::{build, publish, serve_registry};
use crate::site::{founded, join};

/// Commands that write the project `shop`.
fn project(image: &str) -> String {
    format!(
        "mkdir -p shop; cd shop; cat >compose.yaml <<END
services:
  db:
    image: {image}
    restart: always
    stop_grace_period: 0s
    tmpfs: [/run]
    entrypoint: [sh, -c, 'until [ -e /run/crash ]; do sleep 0.2; done; exit 1']
END
"
    )
}

#[track_caller]
fn assert_runs(site: &Site, build: u32) {
    let seen = site.until(
        1,
        "skep stack exec shop db sh -ec '[ ! -e /run/crash ]; echo $BUILD'",
    );
    assert_eq!(seen.trim(), build.to_string());
}

fn has_newer(site: &Site) -> bool {
    !site.ok(1, "skep stack ps shop -o yaml").contains("newer: null")
}

#[test]
fn an_image_of_the_engine_stays_through_crashes_and_comes_back_with_a_rollback() {
    let site = founded();
    // The objects of a version that has pinned nothing.
    site.ok(
        1,
        &(build("db", 1)
            + &project("db")
            + "skep stack up --wait --resolve-image never; docker tag db first"),
    );
    site.ok(
        1,
        &(build("db", 2) + "skep stack exec -d shop db touch /run/crash"),
    );
    site.until(1, "skep stack ps shop -o yaml | grep 'restarts: 1'");
    assert_runs(&site, 1);
    assert!(has_newer(&site));

    let pod = site.ok(1, "skep stack ps -q shop");
    site.ok(
        1,
        "docker tag first db; docker rmi first; cd shop; skep stack up --wait",
    );
    assert_eq!(
        site.ok(1, "skep stack ps -q shop"),
        pod,
        "the first pin restarts nothing"
    );
    assert!(!has_newer(&site));
    site.ok(1, &(build("db", 3) + "skep stack restart shop"));
    assert_runs(&site, 1);

    assert_contains(
        &site.ok(1, "cd shop; skep stack up --wait"),
        "image db of db moves from",
    );
    assert_runs(&site, 3);
    site.ok(1, "skep app rollback shop -n shop");
    assert_runs(&site, 1);

    let first = site.ok(1, "skep stack images -q shop");
    site.ok(1, "cd shop; skep stack up --wait");
    site.until(1, &format!("docker rmi {first}"));
    assert_refused(&site.run(1, "skep app rollback shop -n shop"), "has been removed");
    assert_runs(&site, 3);

    site.ok(
        1,
        "cd shop; skep image push db; skep stack up --wait --force-recreate",
    );
    let pushed = site.ok(1, "skep stack images -q shop");
    site.ok(
        1,
        &(build("db", 4) + "cd shop; skep image push db; skep stack up --wait"),
    );
    assert_runs(&site, 4);
    site.until(1, &format!("docker rmi {pushed}"));
    site.ok(1, "skep image prune --all; skep app rollback shop -n shop");
    assert_runs(&site, 3);
}

fn a_node_keeps_to_its_own_build(site: &Site) {
    let service =
        "{image: own, stop_grace_period: 0s, deploy: {placement: {constraints: [node.hostname == m2]}}}";
    site.ok(2, &build("own", 2));
    site.ok(
        1,
        &(build("own", 1)
            + &format!("echo 'services: {{own: {service}}}' | skep stack deploy -c - --wait own")),
    );
    site.ok(2, &build("own", 3));
    site.ok(
        1,
        "skep stack restart own; skep stack exec own own sh -c '[ $BUILD = 2 ]'",
    );
    site.until(1, "skep events -n own | grep ImageDiffers");
}

/// The command runs on m1, and the service on m2.
fn a_new_image_has_to_be_on_some_node(site: &Site) {
    let image = "127.0.0.1:1/next";
    let up = format!(
        "mkdir -p own; cd own
        echo 'services: {{own: {{image: \"{image}\", deploy: {{placement: {{constraints: [node.hostname == m2]}}}}}}}}' >compose.yaml
        skep stack up --wait --timeout 60s"
    );
    assert_refused(&site.run(1, &up), "nothing was deployed");
    site.ok(1, "skep stack exec own own sh -c '[ $BUILD = 2 ]'");
    site.ok(2, &build(image, 4));
    site.ok(
        1,
        &format!("{up}; skep stack -p own exec own sh -c '[ $BUILD = 4 ]'"),
    );
}

#[test]
fn a_user_without_an_engine_updates_an_image_that_a_drain_leaves_as_it_is() {
    let mut site = founded();
    serve_registry(&site, 1);
    site.ok(1, &(publish("db", 1) + &project("127.0.0.1:5000/db")));
    site.ok(
        1,
        "skep create namespace shop; skep create rolebinding ann -n shop --clusterrole edit --user ann
        skep create rolebinding bob -n shop --clusterrole view --user bob",
    );
    let as_ann =
        |line: &str| format!("cd shop; DOCKER_HOST=unix:///srv/no-engine skep --as ann stack {line}");
    site.ok(1, &as_ann("up --wait"));
    site.ok(1, &(publish("db", 2) + &as_ann("up --wait")));
    assert!(!has_newer(&site));
    assert_refused(&site.run(1, "skep --as bob stack pull shop"), "cannot create");
    site.ok(1, &as_ann("pull"));
    assert!(
        !site
            .ok(1, "skep --as bob stack images shop -o yaml")
            .contains("newer: null")
    );

    assert!(join(&mut site, 1, 2, "node"));
    serve_registry(&site, 2);
    a_node_keeps_to_its_own_build(&site);
    a_new_image_has_to_be_on_some_node(&site);
    site.ok(
        1,
        "skep drain m1 --delete-emptydir-data --timeout 90s; skep uncordon m1",
    );
    assert_runs(&site, 1);
    site.ok(1, &as_ann("up --wait"));
    assert_runs(&site, 2);
    site.ok(1, &(publish("db", 3) + &as_ann("up --wait --pull always")));
    assert_runs(&site, 3);

    // An image policy holds a digest of its own.
    site.ok(1, "echo '{apiVersion: skep.io/v1, kind: ImagePolicy, metadata: {name: pins}, spec: {pinDigests: true}}' | skep apply -f -");
    for number in [4, 5] {
        site.ok(1, &(publish("db", number) + &as_ann("up --wait --pull always")));
        assert_runs(&site, number);
    }
    site.ok(1, "skep app rollback shop -n shop");
    assert_runs(&site, 4);
}
