//! Releases through `skep bundle install` and `skep chart`, on a machine whose only Helm is the bundle's.

use std::{os::unix::process::CommandExt, process::Stdio};

use nix::{
    sys::signal::{Signal, killpg},
    unistd::Pid,
};
use skep_tests::{ControlPlane, eventually};

use super::{Desk, WITHIN};

/// With `stuck`, Helm waits for a claim that nothing provisions.
const TEMPLATE: &str = "
apiVersion: v1
kind: ConfigMap
metadata: {name: prices}
data: {discount: '{{ .Values.discount }}'}
{{- if .Values.stuck }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: stuck}
spec: {storageClassName: none, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
{{- end }}
";

/// Of a kind that the chart defines.
const PROMOTION: &str =
    "{apiVersion: shop.example.com/v1, kind: Promotion, metadata: {name: spring}, spec: {percent: 5}}";

fn desk_with_bundle(cluster: &ControlPlane, helm: &str, values: &str) -> Desk {
    let desk = Desk::with_config(&cluster.config());
    desk.write(
        "chart/Chart.yaml",
        "{apiVersion: v2, name: prices, version: 1.0.0}",
    );
    desk.write("chart/templates/all.yaml", TEMPLATE);
    desk.write("promotion.yaml", PROMOTION);
    desk.write("values.yaml", values);
    desk.ok("rm bin/helm; cp -r repository/examples/charts/shop/crds chart");
    desk.ok(&format!(
        "skep bundle create -n shop -f promotion.yaml --chart chart --values values.yaml -o a.bundle \
         --no-programs --helm repository/target/clients/bin/{helm}"
    ));
    desk
}

fn life_of_a_release(helm: &str) {
    let cluster = ControlPlane::on_loopback(1);
    let desk = desk_with_bundle(&cluster, helm, "discount: 10");
    let discount = || {
        desk.ok("skep get -n shop configmap/prices -o jsonpath={.data.discount}")
            .trim()
            .to_owned()
    };

    desk.prints(
        "skep bundle install a.bundle",
        &[
            "is installed from prices-1.0.0",
            "+ configmap/prices",
            "spring created",
        ],
    );
    desk.prints("skep bundle install a.bundle", &["release prices unchanged"]);
    desk.prints("skep fleet diff --bundle a.bundle", &["up to date"]);
    desk.refuses(
        "skep delete -n shop promotion/spring; skep fleet diff --bundle a.bundle",
        "missing: promotion",
    );
    desk.ok("skep chart upgrade prices a.bundle --set discount=20");
    desk.refuses("skep fleet diff --bundle a.bundle", "~ configmap/prices");
    assert_eq!(discount(), "20");
    desk.prints("skep bundle install a.bundle --dry-run", &["~ configmap/prices"]);
    desk.write("site.yaml", "discount: 30");
    desk.prints("skep bundle install a.bundle --values site.yaml", &["revision 3"]);
    assert_eq!(discount(), "30");
    desk.ok("rm a.bundle; skep chart rollback prices 1 -n shop");
    assert_eq!(discount(), "10");
    desk.prints("skep chart history prices -n shop", &["Rollback to 1"]);
    desk.refuses("skep chart list -n shop --as reader", "forbidden");
    desk.ok("skep chart uninstall prices -n shop; skep chart install prices chart -n shop --set discount=40");
    assert_eq!(discount(), "40");
}

#[test]
fn helm_3_installs_upgrades_and_rolls_back() {
    life_of_a_release("helm-3");
}

#[test]
fn helm_4_installs_upgrades_and_rolls_back() {
    life_of_a_release("helm-4");
}

#[test]
fn a_chart_adopts_its_namespaces_that_were_needed_before_it() {
    for helm in ["helm-3", "helm-4"] {
        let cluster = ControlPlane::on_loopback(1);
        let desk = Desk::with_config(&cluster.config());
        desk.write("chart/Chart.yaml", "{apiVersion: v2, name: base, version: 1.0.0}");
        for name in ["own", "other"] {
            desk.write(
                &format!("chart/templates/{name}.yaml"),
                format!(
                    "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: {name}\n  labels: {{from: chart}}"
                ),
            );
        }
        desk.write(
            "site.yaml",
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: site, namespace: other}}",
        );
        desk.ok(&format!(
            "rm bin/helm; skep bundle create -f site.yaml --chart own/base=chart -o a.bundle \
             --no-programs --helm repository/target/clients/bin/{helm}"
        ));
        desk.ok("skep bundle install a.bundle");
        desk.prints("skep bundle install a.bundle", &["release base unchanged"]);
        desk.prints("skep get namespaces -l from=chart -o name", &["/own", "/other"]);
        desk.ok("skep get -n other configmap/site");
    }
}

#[test]
fn installation_resumes_after_helm_was_killed() {
    let cluster = ControlPlane::on_loopback(1);
    let desk = desk_with_bundle(&cluster, "helm", "stuck: true");
    let mut command = desk.command("TMPDIR=$PWD skep bundle install a.bundle");
    let mut install = command.stdout(Stdio::null()).process_group(0).spawn().unwrap();
    eventually("Helm waits", WITHIN, || {
        (cluster.skep(&["get", "-n", "shop", "pvc/stuck"]).code == 0).then_some(())
    });
    killpg(Pid::from_raw(install.id().cast_signed()), Signal::SIGKILL).unwrap();
    install.wait().unwrap();
    desk.prints("skep chart history prices -n shop", &["pending-install"]);

    desk.prints(
        "skep bundle install a.bundle --wait=false",
        &["revision 1", "bundle a is installed"],
    );
}

#[test]
fn no_upgrade_deletes_a_claim_unless_it_is_told_to() {
    for helm in ["helm-3", "helm-4"] {
        let cluster = ControlPlane::on_loopback(1);
        let desk = desk_with_bundle(&cluster, helm, "discount: 10");
        desk.write("site.yaml", "stuck: true");
        desk.ok("skep bundle install a.bundle --values site.yaml --wait=false");
        for upgrade in [
            "bundle install a.bundle --reset-values",
            "bundle install a.bundle --reset-values --dry-run",
            "chart upgrade prices a.bundle",
            "chart upgrade prices chart --set discount=5 --namespace=shop",
        ] {
            desk.refuses(
                &format!("skep {upgrade}"),
                "would delete persistentvolumeclaim/stuck",
            );
        }
        desk.ok("skep chart upgrade prices chart -n shop --reuse-values --set discount=5; skep get -n shop pvc/stuck");
        desk.refuses(
            "skep delete -n shop secret/skep.values.prices; skep fleet apply --bundle a.bundle --all",
            "would delete persistentvolumeclaim/stuck",
        );
        desk.ok("skep fleet apply --bundle a.bundle --all --delete-claims; skep wait -n shop --for=delete pvc/stuck");
    }
}

#[test]
fn no_rollback_deletes_a_claim_unless_it_is_told_to() {
    let cluster = ControlPlane::on_loopback(1);
    let desk = desk_with_bundle(&cluster, "helm", "discount: 10");
    desk.ok("skep bundle install a.bundle; skep chart upgrade prices chart -n shop --set stuck=true");
    for rollback in ["prices -n shop", "prices 1 -n shop"] {
        desk.refuses(
            &format!("skep chart rollback {rollback}"),
            "would delete persistentvolumeclaim/stuck",
        );
    }
    desk.ok("skep chart rollback prices 2 -n shop; skep get -n shop pvc/stuck");
    desk.prints(
        "skep chart uninstall prices -n shop --dry-run 2>&1",
        &["deletes persistentvolumeclaim/stuck"],
    );
    desk.ok("skep chart rollback prices 1 -n shop --delete-claims; skep wait -n shop --for=delete pvc/stuck");
}
