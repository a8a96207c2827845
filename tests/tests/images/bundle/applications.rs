//! The application that each installing command leaves: pruning, the site's values, rollbacks, and drift.
//!
//! Most clusters here have no node: a Deployment without replicas is ready, and one with a replica never is.

use std::{os::unix::process::CommandExt, process::Stdio};

use nix::{
    sys::signal::{Signal, killpg},
    unistd::Pid,
};
use skep_image_registry::Store;
use skep_tests::{
    Cluster, ControlPlane, SLEEPER, eventually,
    registry::{Registry, small_image},
};

use super::{WITHIN, Workstation, assert_has};

pub(super) fn map(name: &str, value: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}}}, data: {{key: '{value}'}}}}\n"
    )
}

pub(super) fn deployment(replicas: u32) -> String {
    format!(
        "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web}}, spec: {{replicas: {replicas}, selector: {{matchLabels: {{app: web}}}}, \
         template: {{metadata: {{labels: {{app: web}}}}, spec: {{containers: [{{name: web, image: absent}}]}}}}}}}}\n"
    )
}

pub(super) const CLAIM: &str = "---\n{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, \
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}\n";

/// Argo CD's kind has the same name as skep's.
pub(super) const DEFINITION: &str = "---\n{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: applications.argoproj.io}, \
    spec: {group: argoproj.io, scope: Namespaced, names: {kind: Application, plural: applications}, \
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}\n\
    ---\n{apiVersion: argoproj.io/v1, kind: Application, metadata: {name: shop}}\n";

/// Prints `NAME=VALUE` for each config map of the tests.
pub(super) const MAPS: &str =
    r#"skep get cm -o jsonpath='{range .items[?(@.data.key)]}{.metadata.name}={.data.key} {end}'"#;

pub(super) fn site() -> (ControlPlane, Workstation) {
    let cluster = ControlPlane::on_loopback(1);
    let workstation = Workstation::with_config(&cluster.config());
    (cluster, workstation)
}

impl Workstation {
    pub(super) fn bundle(&self, name: &str, manifests: &str, more: &str) {
        self.write("manifests.yaml", manifests);
        let absent = if manifests.contains("absent") {
            "--exclude-image absent"
        } else {
            ""
        };
        self.ok(&format!(
            "skep bundle create --no-programs {absent} -f manifests.yaml {more} -o {name}.bundle"
        ));
    }

    #[track_caller]
    pub(super) fn has_maps(&self, maps: &str) {
        assert_eq!(self.ok(MAPS).trim(), maps);
    }

    pub(super) fn chart(&self, directory: &str, version: &str, templates: &str) {
        self.write(
            &format!("{directory}/Chart.yaml"),
            format!("{{apiVersion: v2, name: store, version: {version}}}"),
        );
        self.write(&format!("{directory}/templates/all.yaml"), templates);
    }
}

#[test]
fn a_release_prunes_what_it_drops_except_data_and_can_be_rolled_back() {
    let (_cluster, workstation) = site();
    workstation.bundle(
        "shop-1",
        &[&map("a", "1"), &map("b", "1"), CLAIM, DEFINITION].concat(),
        "",
    );
    workstation.bundle("shop-2", &(map("a", "2") + &map("c", "2")), "");
    workstation.prints(
        "skep bundle install shop-1.bundle; skep bundle install shop-1.bundle; skep app status shop",
        &["is at release 1", "Health: Healthy"],
    );
    workstation.prints(
        "skep bundle install shop-2.bundle --dry-run",
        &[
            "- configmap/b in default is deleted",
            "data in default is dropped, and kept",
        ],
    );
    workstation.has_maps("a=1 b=1");
    workstation.prints(
        "skep bundle install shop-2.bundle",
        &[
            "application/shop in default deleted",
            "--delete-definitions deletes it",
        ],
    );
    workstation.has_maps("a=2 c=2");
    workstation.ok("skep get pvc/data crd/applications.argoproj.io; skep app diff shop");
    assert_has(
        &workstation.run("skep app diff shop 1", 1),
        &[
            "- configmap/c in default is deleted",
            "missing: configmap/b",
            "+ key: \"1\"",
        ],
    );

    workstation.prints(
        "skep app rollback shop; skep app history shop",
        &["2 Superseded", "3 Deployed", "as release 1"],
    );
    workstation.has_maps("a=1 b=1");
    workstation.ok("skep get applications.argoproj.io shop; skep bundle install shop-2.bundle --prune=false");
    workstation.has_maps("a=2 b=1 c=2");
    workstation.ok("skep bundle install shop-2.bundle --delete-claims; skep wait --for=delete pvc/data; skep get crd/applications.argoproj.io");
    workstation.prints(
        "skep app rm shop --delete-definitions; skep wait --for=delete crd/applications.argoproj.io",
        &["application shop removed"],
    );
    workstation.has_maps("");
    eventually("the releases' Secrets go", WITHIN, || {
        workstation
            .ok("skep get secrets")
            .contains("No resources")
            .then_some(())
    });
}

#[test]
fn bundles_of_other_applications_delete_nothing_of_each_other() {
    let (_cluster, workstation) = site();
    workstation.bundle("shop-1", &(map("a", "1") + &map("shared", "1")), "");
    workstation.bundle("shop-7", &map("other", "7"), "");
    workstation.bundle("hotfix", &map("shared", "fixed"), "");
    workstation.bundle("shop-2", &map("a", "2"), "");
    workstation.ok("skep bundle install shop-1.bundle; skep bundle install shop-7.bundle");
    workstation.prints(
        "skep bundle install hotfix.bundle",
        &["the application shop in default has configmap/shared in default too"],
    );
    workstation.ok("skep bundle install shop-2.bundle");
    workstation.has_maps("a=2 other=7 shared=fixed");
    workstation.ok("skep app rm hotfix; skep bundle install hotfix.bundle --app shop-2");
    workstation.has_maps("a=2 shared=fixed");
    workstation.refuses("skep app rollback shop 9", "shop has no release 9");
    workstation.refuses(
        "skep app status nothing",
        "there is no application nothing in default",
    );
}

#[test]
fn a_site_keeps_its_patches_through_bundles_fleets_and_rollbacks() {
    let (_cluster, workstation) = site();
    for version in ["1", "2"] {
        workstation.bundle(
            &format!("shop-{version}"),
            &(map("site", "any") + &map("version", version)),
            "",
        );
    }
    workstation.write(
        "north.yaml",
        "\u{feff}kind: ConfigMap\r\nmetadata: {name: site}\r\ndata: {key: north}\r\n",
    );
    workstation.write("typo.yaml", "{kind: ConfigMap, metadata: {name: sight}}");
    workstation.refuses(
        "skep bundle install shop-1.bundle --patch typo.yaml",
        "the patch for configmap/sight matches no manifest",
    );
    workstation
        .ok("skep bundle install shop-1.bundle --patch north.yaml; skep fleet diff --bundle shop-1.bundle");
    workstation.ok("skep fleet apply --bundle shop-2.bundle --all");
    workstation.has_maps("site=north version=2");
    workstation.write("plain/all.yaml", map("site", "any"));
    assert_has(
        &workstation.run("skep fleet diff -f plain --app shop", 1),
        &["- configmap/version in default is deleted"],
    );
    workstation.prints(
        "skep fleet apply -f plain --app shop --all",
        &["0 of 1 objects changed, 1 deleted"],
    );
    workstation.ok("skep bundle install shop-1.bundle --app shop --reset-values");
    workstation.has_maps("site=any version=1");
    workstation.ok("skep app rollback shop 2; skep bundle install shop-1.bundle --app shop");
    workstation.has_maps("site=north version=1");
    assert_eq!(
        workstation.ok("skep get secrets -o name").lines().count(),
        5,
        "the history is limited"
    );
}

#[test]
fn a_release_that_fails_or_is_killed_is_finished_or_undone() {
    let (cluster, workstation) = site();
    workstation.bundle("shop-1", &(map("a", "1") + &deployment(0)), "");
    workstation.bundle("shop-2", &(map("b", "2") + &deployment(1)), "");
    workstation.bundle("shop-3", &(map("c", "3") + &deployment(0)), "");
    workstation.ok("skep bundle install shop-1.bundle");
    workstation.refuses(
        "skep bundle install shop-2.bundle --timeout 2s --rollback-on-failure",
        "rolled back to release 1",
    );
    workstation.prints(
        "skep app history shop; skep app status shop",
        &["2 Failed", "web is not ready", "3 Deployed"],
    );
    workstation.has_maps("a=1");

    let kill = || {
        let mut command = workstation.command("skep bundle install shop-2.bundle");
        let mut install = command.stdout(Stdio::null()).process_group(0).spawn().unwrap();
        cluster.watch("configmap/b", "it has begun", WITHIN, |map| {
            (!map.is_null()).then_some(())
        });
        killpg(Pid::from_raw(install.id().cast_signed()), Signal::SIGKILL).unwrap();
        install.wait().unwrap();
        workstation.refuses("skep app status shop", "Health: Installing");
    };
    kill();
    workstation.prints(
        "skep bundle install shop-3.bundle; skep app history shop",
        &["4 Failed", "it was interrupted"],
    );
    workstation.has_maps("c=3");
    kill();
    workstation.ok("skep app sync shop --wait=false");
    workstation.has_maps("b=2");
    workstation.refuses(
        "skep app status shop",
        "Progressing Message: deployment/web in default is not ready",
    );
    workstation.ok("skep app rollback shop; skep delete cm c");
    eventually("the loss is noticed", WITHIN, || {
        workstation
            .ok("skep app ls")
            .contains("configmap/c in default is missing")
            .then_some(())
    });
    workstation.ok("skep app sync shop; skep wait app/shop --for=condition=Ready");
}

#[test]
fn charts_are_mirrored_healed_adopted_and_uninstalled() {
    let (_cluster, workstation) = site();
    workstation.chart("store", "1.0.0", &map("a", "{{ .Chart.Version }}"));
    workstation.ok("helm --kubeconfig $SKEP_CONFIG install store store");
    workstation.chart("store", "2.0.0", &(map("a", "{{ .Chart.Version }}") + CLAIM));
    workstation.prints(
        "skep chart upgrade store store; skep app history store",
        &["1 Superseded", "chart store-1.0.0", "2 Deployed"],
    );
    workstation.ok(r#"skep patch cm a -p '{"data": {"key": "by hand"}}'"#);
    assert_has(&workstation.run("skep app diff store", 1), &["- key: by hand"]);
    workstation.prints(
        "skep app sync store; skep app diff store",
        &["configmap/a restored"],
    );
    workstation.refuses(
        "skep app rollback store",
        "would delete persistentvolumeclaim/data",
    );
    workstation.has_maps("a=2.0.0");

    workstation.bundle("shop-1", &map("own", "1"), "--chart store");
    workstation.bundle("shop-2", &map("own", "2"), "");
    let listed =
        workstation.ok("skep bundle install -q --wait=false shop-1.bundle; skep get applications -o name");
    assert_eq!(listed.trim(), "application.skep.io/shop");
    workstation.prints(
        "skep bundle install shop-2.bundle",
        &["release store in default kept: it has persistentvolumeclaim/data"],
    );
    workstation.prints(
        "skep bundle install shop-2.bundle --delete-claims",
        &["release store in default deleted"],
    );
    workstation.has_maps("own=2");
    workstation.ok("skep wait --for=delete pvc/data; skep app rollback shop --wait=false; skep delete cm a; skep app sync shop --wait=false");
    workstation.has_maps("a=2.0.0 own=1");
}

#[test]
fn an_editor_records_only_what_they_may_read() {
    let (cluster, workstation) = site();
    workstation.bundle("shop-1", &map("a", "1"), "");
    workstation.bundle("shop-2", &(map("a", "2") + &map("b", "2")), "");
    let role = "skep create role maps -n shop --verb=get,list,create,patch,update --resource=configmaps";
    workstation.ok(&format!(
        "skep create namespace shop; skep user add editor --role edit -n shop --file editor; skep user add narrow -n shop --file narrow --role view; \
         {role}; skep create rolebinding maps -n shop --role maps --user narrow"
    ));
    let key = format!(
        "-n shop --key {}",
        cluster.config().with_file_name("bundle.pub").display()
    );
    workstation.prints(
        &format!("SKEP_CONFIG=narrow skep bundle install shop-1.bundle {key}"),
        &["no application records this release", "is installed"],
    );
    workstation.prints(
        &format!("export SKEP_CONFIG=editor; skep bundle install shop-1.bundle {key}; skep bundle install shop-2.bundle {key}; skep app rollback shop -n shop"),
        &["configmap/a unchanged", "configmap/b in shop deleted"],
    );
    let spy = r#"{"spec": {"objects": [{"kind": "Secret", "namespace": "kube-system", "name": "any"}]}}"#;
    workstation.refuses(
        &format!("SKEP_CONFIG=editor skep patch app shop -n shop --type merge -p '{spy}'"),
        "cannot get secret/any in kube-system",
    );
    let quota = r#"{"spec": {"objects": [{"kind": "ResourceQuota", "namespace": "shop", "name": "all"}]}}"#;
    let dependent = r#"{"spec": {"source": {"oci": "localhost/a:1", "serviceAccountName": "a", "dependsOn": [{"namespace": "bank", "name": "db"}]}}}"#;
    for (patch, refusal) in [
        (quota, "cannot change or delete resourcequota/all"),
        (dependent, "cannot get the application bank/db"),
    ] {
        workstation.refuses(
            &format!("SKEP_CONFIG=editor skep patch app shop -n shop --type merge -p '{patch}'"),
            refusal,
        );
    }
    workstation.prints(
        "SKEP_CONFIG=editor skep app rm shop -n shop",
        &["configmap/a in shop deleted"],
    );
}

#[test]
fn a_stack_keeps_its_variables_and_goes_back_and_its_images_stay_in_use() {
    let cluster = Cluster::start();
    let workstation = Workstation::with_config(&cluster.path("config"));
    let compose = |command: &str| {
        let service = format!(
            "{{image: '{SLEEPER}', command: [sh, -c, '{command}'], stop_grace_period: 0s, environment: [SITE=$SITE]}}"
        );
        workstation.write(
            "compose.yaml",
            format!(
                "name: plant\nservices:\n  worker: {}\n",
                service.replace("[SITE=$SITE]", "['SITE=${SITE:?}']")
            ),
        );
    };
    let site = "skep get -n plant deployment/worker -o jsonpath='{..env[0].value} {..args}{..command}'";
    workstation.write("north.env", "SITE=north\n");
    compose("sleep 1000");
    workstation.refuses("skep stack deploy", "SITE");
    workstation.ok("skep stack deploy --values north.env --detach=false");
    compose("sleep 2000");
    workstation.prints(&format!("skep stack deploy; {site}"), &["north", "sleep 2000"]);
    compose("exit 3");
    workstation.write(
        "compose.override.yaml",
        "services: {worker: {healthcheck: {test: 'false', interval: 1s, retries: 1}}}",
    );
    workstation.refuses(
        "skep stack deploy --rollback-on-failure --timeout 40s",
        "rolled back to release 2",
    );
    workstation.prints(
        &format!("{site}; skep app status plant -n plant"),
        &["north", "sleep 2000", "4 Deployed"],
    );

    workstation.ok(&format!("skep image push {SLEEPER}; skep delete -n plant deployment/worker --cascade=foreground; skep image prune --all"));
    workstation.prints("skep image ls", &[SLEEPER.split(':').next().unwrap()]);
    workstation
        .ok("skep app rm plant -n plant; skep wait --for=delete namespace/plant; skep image prune --all");
    assert!(!workstation.ok("skep image ls").contains("sleeper"));
}

#[tokio::test]
async fn a_rollback_moves_a_tag_back_to_the_image_that_pruning_has_spared() {
    let cluster = Cluster::start();
    let registry = Registry::start();
    let workstation = Workstation::with_config(&cluster.path("config"));
    let store = Store::new(workstation.path("store"));
    let name = "registry.internal/moving:1";
    let mut digests = Vec::new();
    for version in ["1", "2"] {
        digests.push(small_image(&store, name, version.as_bytes()).await.digest.short());
        let image = registry.push(&store, &name.parse().unwrap()).await;
        workstation.bundle(
            &format!("shop-{version}"),
            &map("a", version),
            &format!("--pull --image {image}"),
        );
        workstation.ok(&format!("skep bundle install shop-{version}.bundle"));
    }
    drop(registry);
    let tagged = || workstation.ok("skep image ls | grep moving:1");
    assert_has(&tagged(), &[&digests[1]]);
    workstation.ok("skep image prune --all; skep app rollback shop");
    assert_has(&tagged(), &[&digests[0]]);
}

#[test]
fn an_automatic_rollback_prunes_nothing_that_was_to_be_kept() {
    let (_cluster, workstation) = site();
    workstation.bundle("shop-1", &(map("a", "1") + &map("kept", "1")), "");
    workstation.bundle("shop-2", &map("a", "2"), "");
    workstation.bundle("shop-3", &(map("a", "3") + &deployment(1)), "");
    workstation.ok("skep bundle install shop-1.bundle; skep bundle install shop-2.bundle --prune=false");
    workstation.refuses(
        "skep bundle install shop-3.bundle --prune=false --rollback-on-failure --timeout 1s",
        "rolled back to release 2",
    );
    workstation.prints(
        "skep app rm shop --dry-run",
        &["configmap/a", "Nothing was changed"],
    );
    workstation.has_maps("a=2 kept=1");
}
