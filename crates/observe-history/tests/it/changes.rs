//! Causes, effects, and what is left out.

use expect_test::expect;
use skep_api::{Kind, Secret, merge::LAST_APPLIED};
use skep_observe_history::{NOT_KEPT, Query};
use skep_proto::{ChangesResponse, ObjectRef, RecordedChange};
use skep_state::Change;
use skep_test_kit::{at, deployment, pod, replica_set, secret};

use crate::{Server, by_deployer, delete, set_mode, update};

fn query(kind: &str) -> Query {
    let of = ObjectRef {
        kind: kind.to_owned(),
        ..ObjectRef::default()
    };
    Query {
        since: at(10),
        until: at(2000),
        of,
        limit: 100,
    }
}

fn transcript(found: &ChangesResponse) -> String {
    found.changes.iter().map(|change| lines(change, "")).collect()
}

fn lines(change: &RecordedChange, indent: &str) -> String {
    let name = change.r#ref.clone().unwrap_or_default().name;
    let head = format!("{indent}{name} {} [{}]\n", change.summary, change.user);
    let fields = change
        .fields
        .iter()
        .map(|one| format!("  {}: {} > {}\n", one.field, one.before, one.after));
    let effects = change.effects.iter().map(|effect| lines(effect, "    "));
    std::iter::once(head).chain(fields).chain(effects).collect()
}

fn server_with_history() -> Server {
    let mut server = Server::new();
    let web = deployment("web", 1).build();
    let set = replica_set("web-1", 1).owned_by(&web).build();
    server.write(20, by_deployer(Change::create(web)));
    server.write(21, by_deployer(set_mode("second")));
    server.write(22, Change::create(set.clone()));
    server.write(23, Change::create(pod("a").owned_by(&set).build()));
    server.write(30, by_deployer(delete(Kind::Pod, "a")));
    server.write(31, Change::create(pod("b").owned_by(&set).build()));
    server.write(40, update(deployment("web", 2).object()));
    server.write(41, Change::create(pod("c").owned_by(&set).build()));
    server.write(900, delete(Kind::Pod, "c"));
    server
}

#[test]
fn effects_stand_under_their_cause_until_it_has_settled() {
    let found = server_with_history()
        .archive()
        .changes(&query("Deployment"), |_| true)
        .unwrap();
    expect![[r"
        web created [deployer]
            web-1 created []
            a created []
        a deleted [deployer]
            b created []
        web changed []
          spec.replicas: 1 > 2
            c created []
        c deleted []
    "]]
    .assert_eq(&transcript(&found));
    assert!(found.gaps.is_empty());
}

#[test]
fn period_limit_and_rights_narrow_the_answer() {
    let narrow = Query {
        since: at(0),
        until: at(35),
        limit: 1,
        ..query("")
    };
    let found = server_with_history()
        .archive()
        .changes(&narrow, |scope| scope.resource == "pods")
        .unwrap();
    assert_eq!(transcript(&found), "a deleted [deployer]\n    b created []\n");
    assert_eq!((found.omitted, found.gaps[0].to_millis), (1, at(10).as_millis()));
}

#[test]
fn secrets_lose_their_values_and_the_clusters_keys_are_absent() {
    let mut server = Server::new();
    let login = |password| {
        secret("login")
            .data("user", "YQ==")
            .data("password", password)
            .annotation(LAST_APPLIED, password)
    };
    let ca = Secret {
        r#type: "skep.io/ca".to_owned(),
        ..secret("ca").build()
    };
    server.write(20, Change::create(ca));
    server.write(21, Change::create(login("b2xk").build()));
    server.write(22, by_deployer(update(login("bmV3").object())));
    // Late enough for a checkpoint.
    server.write(9000, set_mode("second"));
    assert_eq!(server.files().len(), 2);
    expect![[r#"
        login created []
        login changed [deployer]
          data.password: "(another value)" > "(not kept)"
    "#]]
    .assert_eq(&transcript(
        &server.archive().changes(&query(""), |_| true).unwrap(),
    ));
    // The change adds an annotation with its time.
    for (seconds, count) in [(21, 3), (22, 4), (9000, 4)] {
        let state = server.archive().state_at(at(seconds)).unwrap();
        let values = state
            .list::<Secret>(None)
            .flat_map(|one| one.data.values().chain(one.metadata.annotations.values()));
        assert_eq!(values.collect::<Vec<_>>(), vec![NOT_KEPT; count]);
        assert_eq!(state.count(Kind::Secret), 1);
    }
}
