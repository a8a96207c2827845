//! What a release deletes, and when. These clusters have no node: a Deployment with a replica is never ready.

use super::{
    Desk, WITHIN,
    applications::{CLAIM, DEFINITION, deployment, map, site},
};

fn marked(name: &str, value: &str, annotation: &str) -> String {
    map(name, value).replace(
        "metadata: {",
        &format!("metadata: {{annotations: {{{annotation}}}, "),
    )
}

/// Creates an object as an operator would.
fn create_owned(desk: &Desk, manifest: &str, owner: &str) {
    let template = "apiVersion: {.apiVersion}, kind: {.kind}, name: {.metadata.name}, uid: {.metadata.uid}";
    let reference = desk.ok(&format!("skep get {owner} -o jsonpath='{template}'"));
    desk.write(
        "owned.yaml",
        manifest.replace(
            "metadata: {",
            &format!("metadata: {{ownerReferences: [{{{reference}}}], "),
        ),
    );
    desk.ok("skep create -f owned.yaml");
}

#[test]
fn the_owner_of_a_claim_and_its_definition_go_only_with_consent() {
    let (_cluster, desk) = site();
    desk.bundle("shop-1", &(map("a", "1") + DEFINITION), "");
    desk.bundle("shop-2", &map("a", "2"), "");
    desk.ok("skep bundle install shop-1.bundle");
    create_owned(&desk, &map("between", "1"), "applications.argoproj.io/shop");
    create_owned(&desk, CLAIM, "configmap/between");
    desk.prints(
        "skep bundle install shop-2.bundle --delete-definitions",
        &["kept: --delete-claims deletes it, with persistentvolumeclaim/data"],
    );
    desk.ok("skep annotate pvc/data helm.sh/resource-policy=keep");
    desk.prints(
        "skep bundle install shop-2.bundle --delete-definitions --delete-claims",
        &["it would take persistentvolumeclaim/data along"],
    );
    desk.ok("skep get applications.argoproj.io/shop pvc/data");
    desk.ok("skep annotate pvc/data helm.sh/resource-policy-");
    desk.prints(
        "skep app rm shop --delete-claims --dry-run",
        &["is deleted, with persistentvolumeclaim/data"],
    );
    desk.ok("skep app rm shop --delete-claims; skep wait --for=delete pvc/data");
}

#[test]
fn an_editor_is_told_of_the_claim_that_an_object_of_a_chart_owns() {
    let (_cluster, desk) = site();
    desk.chart("one", "1.0.0", &(map("a", "1") + &map("owner", "1")));
    desk.chart("two", "2.0.0", &map("a", "2"));
    desk.ok(
        "skep user add dev --role edit -n default --file dev; SKEP_CONFIG=dev skep chart install store one",
    );
    create_owned(&desk, CLAIM, "configmap/owner");
    for command in ["chart upgrade store two", "app rm store"] {
        desk.refuses(
            &format!("SKEP_CONFIG=dev skep {command}"),
            "persistentvolumeclaim/data",
        );
    }
    desk.has_maps("a=1 owner=1");
}

#[test]
fn bundles_and_fleets_honour_marks_and_prune_only_when_healthy() {
    for install in [
        "skep bundle install shop.bundle",
        "skep fleet apply -f manifests.yaml --all",
    ] {
        let (_cluster, desk) = site();
        let install = format!("{install} --app shop");
        let once = |value| marked("once", value, "kustomize.toolkit.fluxcd.io/ssa: IfNotPresent");
        let first = [
            map("dropped", "1"),
            map("frozen", "1"),
            marked("guarded", "1", "argocd.argoproj.io/sync-options: Prune=false"),
            marked("hook", "1", "helm.sh/hook: pre-delete"),
            once("1"),
        ];
        desk.bundle("shop", &first.concat(), "");
        desk.prints(&install, &["configmap/hook is not applied"]);
        desk.ok("skep annotate cm frozen kustomize.toolkit.fluxcd.io/reconcile=disabled; rm shop.bundle");
        let second = once("2") + &map("frozen", "2");
        desk.bundle("shop", &(second.clone() + &deployment(1)), "");
        desk.refuses(&format!("{install} --timeout 5s"), "is not ready");
        desk.has_maps("dropped=1 frozen=1 guarded=1 once=1");
        desk.ok("rm shop.bundle");
        desk.bundle("shop", &second, "");
        desk.prints(&install, &["configmap/dropped in default deleted"]);
        desk.has_maps("frozen=1 guarded=1 once=1");
        desk.ok("skep app diff shop");
    }
}

#[test]
fn a_file_in_a_subdirectory_is_not_taken_for_dropped() {
    let (_cluster, desk) = site();
    desk.write("deploy/a.yaml", map("a", "1"));
    desk.write("deploy/b.yaml", map("b", "1"));
    let apply = "skep fleet apply -f deploy --all --app shop";
    desk.ok(&format!(
        "{apply}; mkdir deploy/more; mv deploy/b.yaml deploy/more"
    ));
    desk.refuses(apply, "deploy/more/b.yaml");
    desk.has_maps("a=1 b=1");
    desk.prints(&format!("{apply} -R"), &["0 of 2 objects changed"]);
    desk.prints(
        "skep bundle create --no-programs -f deploy -o shop.bundle",
        &["deploy/more/b.yaml is not read"],
    );
}

#[test]
fn a_chart_overwrites_changes_by_hand_also_if_nobody_reads_the_output() {
    let (_cluster, desk) = site();
    for version in ["1", "2"] {
        desk.chart("store", &format!("{version}.0.0"), &map("a", version));
        desk.ok(&format!(
            "skep bundle create --no-programs --chart store -o shop-{version}.bundle"
        ));
        desk.ok(&format!("skep bundle install shop-{version}.bundle 2>&1 | true"));
        desk.has_maps(&format!("a={version}"));
        desk.ok(r#"skep patch cm a -p '{"data": {"key": "by hand"}}'"#);
    }
    desk.ok("skep app rollback shop");
    desk.has_maps("a=1");
}

#[test]
fn a_renamed_workload_gets_its_claim_only_after_the_old_pods_have_ended() {
    let (cluster, desk) = site();
    let old = deployment(1).replace(
        "containers:",
        "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}], containers:",
    ) + CLAIM;
    desk.bundle("shop-1", &old, "");
    desk.bundle("shop-2", &old.replace("web", "new"), "");
    desk.ok("skep bundle install shop-1.bundle --app shop --wait=false");
    cluster.watch_pods("app=web", "the old pod exists", WITHIN, |pods| {
        (!pods.is_empty()).then_some(())
    });
    desk.write(
        "refused.yaml",
        old.replace("web", "new").replace("replicas: 1", "replicas: -1"),
    );
    desk.refuses(
        "skep fleet apply -f refused.yaml --all --app shop",
        "would refuse",
    );
    desk.ok("skep get deployment web");
    let hold = |finalizers: &str| {
        desk.ok(&format!(r#"skep patch $(skep get pods -l app=web -o name) --type merge -p '{{"metadata": {{"finalizers": {finalizers}}}}}'"#))
    };
    hold(r#"["example.com/slow"]"#);
    let mut install = desk
        .command("skep bundle install shop-2.bundle --app shop --wait=false")
        .spawn()
        .unwrap();
    cluster.watch("deployment/web", "its deletion begins", WITHIN, |old| {
        old["metadata"]["deletionTimestamp"].as_str().map(drop)
    });
    desk.refuses("skep get deployment new", "not found");
    hold("null");
    assert!(install.wait().unwrap().success());
    desk.ok("skep get deployment new");
}
