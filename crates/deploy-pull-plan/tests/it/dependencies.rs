//! The conditions that follow from `dependsOn`.

use skep_api::{
    Application, ApplicationObject, ApplicationReference, ApplicationRelease, ApplicationSource, Condition,
    ConditionStatus, Kind, ReleasePhase, Resource, SourceStatus,
};
use skep_deploy_pull_plan::unmet_dependency;

/// Synced and healthy at the revision `v1`. The first of the keys is its own, and the others are its dependencies.
fn app(artifact: &str, keys: &str) -> Application {
    let mut references = keys.split(' ').map(|key| {
        let (namespace, name) = key.split_once('/').expect("NAMESPACE/NAME");
        ApplicationReference {
            name: name.to_owned(),
            namespace: namespace.to_owned(),
        }
    });
    let own = references.next().expect("its own key");
    let source = ApplicationSource {
        oci: artifact.to_owned(),
        depends_on: references.collect(),
        ..ApplicationSource::default()
    };
    let mut app = Application::default();
    app.metadata.name = own.name;
    app.metadata.namespace = own.namespace;
    app.status.source = Some(SourceStatus {
        observed: source.fingerprint(),
        revision: "v1".to_owned(),
        ..SourceStatus::default()
    });
    app.status.conditions = vec![
        Condition::new(Application::READY, ConditionStatus::True, "Healthy", ""),
        Condition::new(Application::SYNCED, ConditionStatus::True, "Synced", ""),
    ];
    app.spec.source = Some(source);
    app.spec.releases.push(ApplicationRelease {
        phase: ReleasePhase::Deployed,
        ..ApplicationRelease::default()
    });
    app
}

/// For the first application.
fn message(apps: &[Application], revision: &str) -> String {
    let unmet = unmet_dependency(&apps[0], revision, &|key| {
        apps.iter().find(|app| app.key() == *key)
    });
    unmet.map_or_default(|unmet| unmet.message)
}

#[test]
fn only_a_dependency_of_the_same_source_needs_the_same_revision() {
    let shared = [app("site", "a/web a/db"), app("site", "a/db")];
    assert_eq!(message(&shared, "v1"), "");
    assert_eq!(
        message(&shared, "v2"),
        "v2 waits until a/db is synced and healthy at this revision"
    );
    assert_eq!(
        message(&[app("site", "a/web a/db"), app("other", "a/db")], "v2"),
        ""
    );
}

#[test]
fn a_dependency_that_is_unhealthy_or_has_not_seen_its_new_source_is_not_ready() {
    let mut unhealthy = app("other", "a/db");
    unhealthy.status.conditions[0].reason = "Progressing".to_owned();
    let mut edited = app("other", "a/db");
    edited.spec.source.as_mut().unwrap().path = "next".to_owned();
    for db in [unhealthy, edited] {
        assert_eq!(
            message(&[app("site", "a/web a/db"), db], "v1"),
            "v1 waits until a/db is synced and healthy"
        );
    }
}

#[test]
fn a_missing_dependency_and_a_cycle_are_named_but_no_stranger_is() {
    let apps = ["a/web b/db", "b/db c/hidden", "c/hidden a/api", "a/api a/web"].map(|keys| app("site", keys));
    assert!(message(&apps[..1], "v1").ends_with("there is no application db in b"));
    assert!(message(&apps, "v1").contains(": web -> b/db -> ... -> api -> web;"));
}

#[test]
fn a_child_does_not_wait_for_its_root_but_a_root_can_close_a_cycle() {
    let mut root = app("site", "a/root");
    root.spec.objects = ["root", "web"]
        .map(|name| ApplicationObject::new(Kind::Application, "a", name))
        .into();
    assert_eq!(message(&[app("site", "a/web a/root"), root.clone()], "v2"), "");
    let apps = [app("site", "a/web a/db"), app("site", "a/db a/root"), root];
    assert!(message(&apps, "v2").contains("web -> db -> root -> web"));
}
