//! A stack of an earlier version is deployed again.

use skep_tests::{Cluster, Outcome, assert_contains, kubernetes::in_repository, words};

use super::{WAIT, rows, shell};

#[test]
fn unchanged_services_keep_their_pods_until_they_are_renewed() {
    let cluster = &Cluster::start();
    cluster.apply(include_str!("objects.yaml"));
    cluster.ok(&words(
        "wait -n earlier job/seed --for=condition=Complete --timeout=2m",
    ));
    cluster.ok(&words("stack start earlier web"));
    let pod = |service: &str| {
        let row = rows(cluster, "ps", "earlier", &format!("service={service}")).remove(0);
        let document = cluster.ok(&[
            "get",
            "pod",
            "-n",
            "earlier",
            row["name"].as_str().unwrap(),
            "-o",
            "jsonpath={.metadata.uid}",
        ]);
        assert!(!document.is_empty());
        document
    };
    let pods = || ["db", "seed", "web"].map(pod);
    let deploy = |flags: &[&str], version: &str| {
        let mut command = cluster.command(&[&["stack", "deploy"], &WAIT[..], flags].concat());
        command.current_dir(in_repository("tests/tests/workloads/stacks/earlier"));
        let outcome = Outcome::from(command.env("VERSION", version).output().unwrap());
        assert_eq!(outcome.code, 0, "{outcome:?}");
        outcome.stderr
    };
    let before = pods();

    assert_contains(&deploy(&[], "1"), "deployed them: web, db, seed.");
    assert_eq!(pods(), before);
    assert_contains(&deploy(&[], "2"), "deployed them: db, seed.");
    assert_eq!(pods()[..2], before[..2]);
    assert_eq!(shell(cluster, "earlier", "web", "echo $VERSION").stdout, "2\n");

    assert!(!deploy(&["--renew"], "2").contains("--renew"));
    assert_ne!(pod("db"), before[0]);
    assert_eq!(
        shell(cluster, "earlier", "db", "cat /data/rows").stdout,
        "row\nrow\n"
    );
}
