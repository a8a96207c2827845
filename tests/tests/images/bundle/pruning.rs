//! The objects that a release prunes, and when. These clusters have no node: a Deployment with a replica is never ready.

use super::{
    WITHIN, Workstation,
    applications::{CLAIM, DEFINITION, deployment, map, site},
};

fn marked(name: &str, value: &str, annotation: &str) -> String {
    map(name, value).replace(
        "metadata: {",
        &format!("metadata: {{annotations: {{{annotation}}}, "),
    )
}

/// Creates an object as an operator would.
fn create_owned(workstation: &Workstation, manifest: &str, owner: &str) {
    let template = "apiVersion: {.apiVersion}, kind: {.kind}, name: {.metadata.name}, uid: {.metadata.uid}";
    let reference = workstation.ok(&format!("skep get {owner} -o jsonpath='{template}'"));
    workstation.write(
        "owned.yaml",
        manifest.replace(
            "metadata: {",
            &format!("metadata: {{ownerReferences: [{{{reference}}}], "),
        ),
    );
    workstation.ok("skep create -f owned.yaml");
}

#[test]
fn the_owner_of_a_claim_and_its_definition_go_only_with_consent() {
    let (_cluster, workstation) = site();
    workstation.bundle("shop-1", &(map("a", "1") + DEFINITION), "");
    workstation.bundle("shop-2", &map("a", "2"), "");
    workstation.ok("skep bundle install shop-1.bundle");
    create_owned(
        &workstation,
        &map("between", "1"),
        "applications.argoproj.io/shop",
    );
    create_owned(&workstation, CLAIM, "configmap/between");
    workstation.prints(
        "skep bundle install shop-2.bundle --delete-definitions",
        &["kept: --delete-claims deletes it, with persistentvolumeclaim/data"],
    );
    workstation.ok("skep annotate pvc/data helm.sh/resource-policy=keep");
    workstation.prints(
        "skep bundle install shop-2.bundle --delete-definitions --delete-claims",
        &["it would take persistentvolumeclaim/data along"],
    );
    workstation.ok("skep get applications.argoproj.io/shop pvc/data");
    workstation.ok("skep annotate pvc/data helm.sh/resource-policy-");
    workstation.prints(
        "skep app rm shop --delete-claims --dry-run",
        &["is deleted, with persistentvolumeclaim/data"],
    );
    workstation.ok("skep app rm shop --delete-claims; skep wait --for=delete pvc/data");
}

#[test]
fn an_editor_is_warned_of_the_claim_that_an_object_of_a_chart_owns() {
    let (_cluster, workstation) = site();
    workstation.chart("one", "1.0.0", &(map("a", "1") + &map("owner", "1")));
    workstation.chart("two", "2.0.0", &map("a", "2"));
    workstation.ok(
        "skep user add dev --role edit -n default --file dev; SKEP_CONFIG=dev skep chart install store one",
    );
    create_owned(&workstation, CLAIM, "configmap/owner");
    for command in ["chart upgrade store two", "app rm store"] {
        workstation.refuses(
            &format!("SKEP_CONFIG=dev skep {command}"),
            "persistentvolumeclaim/data",
        );
    }
    workstation.has_maps("a=1 owner=1");
}

#[test]
fn bundles_and_fleets_honour_marks_and_prune_only_when_healthy() {
    for install in [
        "skep bundle install shop.bundle",
        "skep fleet apply -f manifests.yaml --all",
    ] {
        let (_cluster, workstation) = site();
        let install = format!("{install} --app shop");
        let once = |value| marked("once", value, "kustomize.toolkit.fluxcd.io/ssa: IfNotPresent");
        let first = [
            map("dropped", "1"),
            map("frozen", "1"),
            marked("guarded", "1", "argocd.argoproj.io/sync-options: Prune=false"),
            marked("hook", "1", "helm.sh/hook: pre-delete"),
            once("1"),
        ];
        workstation.bundle("shop", &first.concat(), "");
        workstation.prints(&install, &["configmap/hook is not applied"]);
        workstation
            .ok("skep annotate cm frozen kustomize.toolkit.fluxcd.io/reconcile=disabled; rm shop.bundle");
        let second = once("2") + &map("frozen", "2");
        workstation.bundle("shop", &(second.clone() + &deployment(1)), "");
        workstation.refuses(&format!("{install} --timeout 5s"), "is not ready");
        workstation.has_maps("dropped=1 frozen=1 guarded=1 once=1");
        workstation.ok("rm shop.bundle");
        workstation.bundle("shop", &second, "");
        workstation.prints(&install, &["configmap/dropped in default deleted"]);
        workstation.has_maps("frozen=1 guarded=1 once=1");
        workstation.ok("skep app diff shop");
    }
}

#[test]
fn a_file_in_a_subdirectory_is_not_taken_for_dropped() {
    let (_cluster, workstation) = site();
    workstation.write("deploy/a.yaml", map("a", "1"));
    workstation.write("deploy/b.yaml", map("b", "1"));
    let apply = "skep fleet apply -f deploy --all --app shop";
    workstation.ok(&format!(
        "{apply}; mkdir deploy/more; mv deploy/b.yaml deploy/more"
    ));
    workstation.refuses(apply, "deploy/more/b.yaml");
    workstation.has_maps("a=1 b=1");
    workstation.prints(&format!("{apply} -R"), &["0 of 2 objects changed"]);
    workstation.prints(
        "skep bundle create --no-programs -f deploy -o shop.bundle",
        &["deploy/more/b.yaml is not read"],
    );
}

#[test]
fn a_chart_overwrites_changes_by_hand_also_if_nobody_reads_the_output() {
    let (_cluster, workstation) = site();
    for version in ["1", "2"] {
        workstation.chart("store", &format!("{version}.0.0"), &map("a", version));
        workstation.ok(&format!(
            "skep bundle create --no-programs --chart store -o shop-{version}.bundle"
        ));
        workstation.ok(&format!("skep bundle install shop-{version}.bundle 2>&1 | true"));
        workstation.has_maps(&format!("a={version}"));
        workstation.ok(r#"skep patch cm a -p '{"data": {"key": "by hand"}}'"#);
    }
    workstation.ok("skep app rollback shop");
    workstation.has_maps("a=1");
}

#[test]
fn a_renamed_workload_gets_its_claim_only_after_the_old_pods_have_ended() {
    let (cluster, workstation) = site();
    let old = deployment(1).replace(
        "containers:",
        "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}], containers:",
    ) + CLAIM;
    workstation.bundle("shop-1", &old, "");
    workstation.bundle("shop-2", &old.replace("web", "new"), "");
    workstation.ok("skep bundle install shop-1.bundle --app shop --wait=false");
    cluster.watch_pods("app=web", "the old pod exists", WITHIN, |pods| {
        (!pods.is_empty()).then_some(())
    });
    workstation.write(
        "refused.yaml",
        old.replace("web", "new").replace("replicas: 1", "replicas: -1"),
    );
    workstation.refuses(
        "skep fleet apply -f refused.yaml --all --app shop",
        "would refuse",
    );
    workstation.ok("skep get deployment web");
    let hold = |finalizers: &str| {
        workstation.ok(&format!(r#"skep patch $(skep get pods -l app=web -o name) --type merge -p '{{"metadata": {{"finalizers": {finalizers}}}}}'"#))
    };
    hold(r#"["example.com/slow"]"#);
    let mut install = workstation
        .command("skep bundle install shop-2.bundle --app shop --wait=false")
        .spawn()
        .unwrap();
    cluster.watch("deployment/web", "its deletion begins", WITHIN, |old| {
        old["metadata"]["deletionTimestamp"].as_str().map(drop)
    });
    workstation.refuses("skep get deployment new", "not found");
    hold("null");
    assert!(install.wait().unwrap().success());
    workstation.ok("skep get deployment new");
}
