//! Changes by hand: which are drift, and when they are undone.

use super::{super::applications::CLAIM, Site, deployment, map};

fn namespace(label: &str) -> String {
    format!("---\n{{apiVersion: v1, kind: Namespace, metadata: {{name: shared, labels: {{{label}}}}}}}\n")
}

#[test]
fn added_fields_and_changed_namespaces_are_drift_but_operations_are_not() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    let claim = CLAIM.replace("name: data", "name: data, labels: {tier: gold}");
    site.commit(&[(
        "a.yaml",
        &[map("a", "1"), deployment(0), claim, namespace("level: strict")].concat(),
    )]);
    site.follow(&host, "shop --cluster-admin");
    site.reaches("shop", "Synced");
    workstation.write(
        "operator.yaml",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {injected: ca}}",
    );
    workstation.ok(
        "skep rollout restart deployment/web; skep annotate pvc data helm.sh/resource-policy=keep; \
        skep apply --server-side --field-manager operator -f operator.yaml; skep app diff shop",
    );
    let objects = || {
        workstation.ok("skep get ns/shared pvc/data cm/a deployment/web -o jsonpath='{range .items[*]}{.metadata.labels}{.data}{.spec}{end}'")
    };
    let before = objects();

    workstation.ok(r#"skep label ns shared level=open --overwrite; skep label pvc data tier-; skep patch cm a -p '{"data": {"key": "2"}}'
        skep patch deployment web -p '{"spec": {"template": {"spec": {"hostPID": true, "containers": [{"name": "debug", "image": "absent"}]}}}}'"#);
    site.reports(
        "shop",
        "configmap/a, deployment.apps/web, namespace/shared, persistentvolumeclaim/data",
    );
    workstation.refuses("skep app diff shop", "hostPID");
    site.commit(&[("README.md", "hello")]);
    let commit = workstation.ok("git -C work rev-parse HEAD");
    site.until(
        "skep get app shop -o jsonpath={.status.source.revision}",
        |revision| revision.ends_with(commit.trim()),
    );
    workstation.has_maps("a=2");
    site.set("shop", r#"{"mendDrift": true}"#);
    site.reaches("shop", "Synced");
    assert_eq!(objects(), before);
}

#[test]
fn two_applications_do_not_fight_over_a_namespace() {
    let site = Site::new(1);
    let host = site.git_host();
    for app in ["one", "two"] {
        site.commit(&[(
            &format!("{app}/a.yaml"),
            &namespace(&format!("{app}: here, owner: {app}")),
        )]);
        site.follow(&host, &format!("{app} --path {app} --cluster-admin --self-heal"));
        site.reaches(app, "Synced");
    }
    site.until("skep get ns shared --show-labels", |labels| {
        labels.contains("one=here,owner=two,two=here")
    });
    site.workstation.ok("skep app diff one; skep app diff two");
}
