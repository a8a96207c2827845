//! The authors of records, and whose rights limit a command on them.

use serde_json::json;
use skep_access::{Caller, Record, User, admit, allows, author_of, limiting_authors};
use skep_api::{Kind, Object, marks::AUTHOR};
use skep_state::State;

use crate::{binding, in_shop, object, state, user};

/// With the cluster's key; [`user`] edits `shop`.
fn cluster(key: &str) -> State {
    let mut ca = object(Kind::Secret, "skep-ca", json!({ "data": { "ca.key": key } }));
    ca.meta_mut().namespace = "kube-system".to_owned();
    state([ca, binding(Kind::RoleBinding, "edit")])
}

fn root() -> User {
    User::master("root")
}

fn release(data: &str, stated: Option<&str>) -> Object {
    let mut secret = object(
        Kind::Secret,
        "release",
        json!({ "type": "helm.sh/release.v1", "data": { "release": data } }),
    );
    let annotation = stated.map(|text| (AUTHOR.to_owned(), text.to_owned()));
    secret.meta_mut().annotations.extend(annotation);
    secret
}

fn write(state: &State, writer: User, live: Option<&Object>, mut new: Object) -> Object {
    admit(state, &Caller::new(writer), "", live, &mut new).unwrap();
    new
}

fn author(state: &State, record: &Object) -> Option<String> {
    author_of(state, record).map(|author| author.name)
}

fn limits(state: &State, caller: &User, record: &Object) -> Vec<String> {
    let record = Record {
        kind: Kind::Secret,
        key: &record.key(),
        object: Some(record),
        is_pointer: false,
    };
    Vec::from_iter(
        limiting_authors(state, caller, &[record])
            .into_iter()
            .map(|one| one.name),
    )
}

#[test]
fn a_record_is_the_work_of_its_least_privileged_writer() {
    let state = cluster("AAAA");
    let own = write(&state, root(), None, release("AAAA", None));
    let untouched = write(&state, user(), Some(&own), release("AAAA", None));
    assert_eq!(author(&state, &untouched).unwrap(), "root");
    let altered = write(&state, user(), Some(&own), release("BBBB", None));
    let rewritten = write(&state, root(), Some(&altered), release("CCCC", None));
    assert_eq!(author(&state, &rewritten).unwrap(), "tester");
    let replaced = write(&state, root(), Some(&altered), release("CCCC", Some("writer")));
    assert_eq!(author(&state, &replaced).unwrap(), "root");
}

#[test]
fn a_seal_holds_only_for_its_content_and_cluster_and_only_an_administrator_restores_it() {
    let state = cluster("AAAA");
    let own = write(&state, root(), None, release("AAAA", None));
    let seal = Some(own.meta().annotations[AUTHOR].as_str());
    assert_eq!(author(&state, &release("BBBB", seal)), None);
    assert_eq!(author(&cluster("BBBB"), &own), None);
    assert_eq!(
        author(&state, &write(&state, user(), None, release("AAAA", seal))),
        None
    );
    assert_eq!(write(&state, root(), None, release("AAAA", seal)), own);
    assert_eq!(
        author(&state, &write(&state, root(), None, release("AAAA", Some("")))),
        None
    );
}

#[test]
fn a_record_without_an_author_is_limited_by_everybody_who_may_write_it() {
    let shared = cluster("AAAA");
    let unknown = release("AAAA", None);
    assert_eq!(limits(&shared, &root(), &unknown), ["tester"]);
    assert!(limits(&shared, &user(), &unknown).is_empty());
    assert!(limits(&shared, &root(), &write(&shared, root(), None, unknown.clone())).is_empty());
    for (kind, role) in [
        (Kind::RoleBinding, "view"),
        (Kind::ClusterRoleBinding, "cluster-admin"),
    ] {
        let mut granted = binding(kind, role);
        granted.meta_mut().name = "tester".to_owned();
        assert!(limits(&state([granted]), &root(), &unknown).is_empty(), "{role}");
    }
}

#[test]
fn a_controller_is_a_service_account_that_may_create_pods_and_read_no_secrets() {
    let state = state([]);
    for (workload, account) in [
        ("Deployment", "replicaset-controller"),
        ("DaemonSet", "daemon-set-controller"),
        ("CronJob", "job-controller"),
        ("StatefulSet", "statefulset-controller"),
        ("ReplicationController", "replication-controller"),
    ] {
        let user = Caller::controller_of(workload).user;
        assert_eq!(user.service_account(), Some(("kube-system", account)));
        assert!(user.is_in("system:serviceaccounts:kube-system") && !user.is_master());
        assert!(allows(&state, &user, &in_shop("create", Kind::Pod)));
        assert!(!allows(&state, &user, &in_shop("get", Kind::Secret)));
    }
}
