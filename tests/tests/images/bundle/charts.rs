//! Releases through `skep bundle install` and `skep chart`, on a machine whose only Helm is the bundle's.

use std::{os::unix::process::CommandExt, process::Stdio};

use nix::{
    sys::signal::{Signal, killpg},
    unistd::Pid,
};
use skep_tests::{ControlPlane, eventually};

use super::{WITHIN, Workstation};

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

fn workstation_with_bundle(cluster: &ControlPlane, helm: &str, values: &str) -> Workstation {
    let workstation = Workstation::with_config(&cluster.config());
    workstation.write(
        "chart/Chart.yaml",
        "{apiVersion: v2, name: prices, version: 1.0.0}",
    );
    workstation.write("chart/templates/all.yaml", TEMPLATE);
    workstation.write("promotion.yaml", PROMOTION);
    workstation.write("values.yaml", values);
    workstation.ok("rm bin/helm; cp -r repository/examples/charts/shop/crds chart");
    workstation.ok(&format!(
        "skep bundle create -n shop -f promotion.yaml --chart chart --values values.yaml -o a.bundle \
         --no-programs --helm repository/target/clients/bin/{helm}"
    ));
    workstation
}

fn release_lifecycle(helm: &str) {
    let cluster = ControlPlane::on_loopback(1);
    let workstation = workstation_with_bundle(&cluster, helm, "discount: 10");
    let discount = || {
        workstation
            .ok("skep get -n shop configmap/prices -o jsonpath={.data.discount}")
            .trim()
            .to_owned()
    };

    workstation.prints(
        "skep bundle install a.bundle",
        &[
            "is installed from prices-1.0.0",
            "+ configmap/prices",
            "spring created",
        ],
    );
    workstation.prints("skep bundle install a.bundle", &["release prices unchanged"]);
    workstation.prints("skep fleet diff --bundle a.bundle", &["up to date"]);
    workstation.refuses(
        "skep delete -n shop promotion/spring; skep fleet diff --bundle a.bundle",
        "missing: promotion",
    );
    workstation.ok("skep chart upgrade prices a.bundle --set discount=20");
    workstation.refuses("skep fleet diff --bundle a.bundle", "~ configmap/prices");
    assert_eq!(discount(), "20");
    workstation.prints("skep bundle install a.bundle --dry-run", &["~ configmap/prices"]);
    workstation.write("site.yaml", "discount: 30");
    workstation.prints("skep bundle install a.bundle --values site.yaml", &["revision 3"]);
    assert_eq!(discount(), "30");
    workstation.ok("rm a.bundle; skep chart rollback prices 1 -n shop");
    assert_eq!(discount(), "10");
    workstation.prints("skep chart history prices -n shop", &["Rollback to 1"]);
    workstation.refuses("skep chart list -n shop --as reader", "forbidden");
    workstation
        .ok("skep chart uninstall prices -n shop; skep chart install prices chart -n shop --set discount=40");
    assert_eq!(discount(), "40");
}

#[test]
fn helm_3_installs_upgrades_and_rolls_back() {
    release_lifecycle("helm-3");
}

#[test]
fn helm_4_installs_upgrades_and_rolls_back() {
    release_lifecycle("helm-4");
}

#[test]
fn a_rollback_runs_the_hooks_that_helm_runs() {
    let hooks = "{{- range list \"install\" \"upgrade\" \"rollback\" }}{{ range $when := list (print \"pre-\" .) (print \"post-\" .) }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $when }}-{{ $.Chart.Version }}, labels: {is: hook}, annotations: {helm.sh/hook: {{ $when }}}}
{{- end }}{{ end }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: prices}, data: {version: '{{ .Chart.Version }}'}}
";
    for helm in ["helm-3", "helm-4"] {
        let cluster = ControlPlane::on_loopback(1);
        let workstation = Workstation::with_config(&cluster.config());
        workstation.ok(&format!(
            "ln -sf ../repository/target/clients/bin/{helm} bin/helm; skep create namespace theirs; skep create namespace ours"
        ));
        workstation.write("chart/templates/all.yaml", hooks);
        // The hooks that each command has run, and the version after it.
        let compare = |theirs: &str, ours: &str| {
            let effects = |namespace: &str, command: &str| {
                workstation.ok(&format!(
                    "{command} -n {namespace} >log || {{ cat log; false; }}; skep delete -n {namespace} configmaps -l is=hook -o name
                    skep get -n {namespace} configmap/prices -o jsonpath={{.data.version}}"
                ))
            };
            let expected = effects("theirs", &format!("skep chart {theirs}"));
            assert_eq!(
                effects("ours", &format!("skep {ours}")),
                expected,
                "{helm} {theirs}"
            );
            expected
        };
        for version in [1, 2] {
            let chart = format!("{{apiVersion: v2, name: shop, version: {version}.0.0}}");
            workstation.write("chart/Chart.yaml", chart);
            workstation.ok(&format!(
                "skep bundle create --chart chart --no-programs -o shop-{version}.bundle"
            ));
            let verb = if version == 1 { "install" } else { "upgrade" };
            compare(
                &format!("{verb} shop chart"),
                &format!("bundle install shop-{version}.bundle"),
            );
        }
        let run = compare("rollback shop 1", "app rollback shop");
        assert!(
            run.contains("pre-rollback-1.0.0") && !run.contains("upgrade"),
            "{run}"
        );
        compare("rollback shop 2", "app rollback shop 2");
        compare("rollback shop 1", "app rollback shop 1");
    }
}

#[test]
fn a_chart_adopts_its_namespaces_that_were_needed_before_it() {
    for helm in ["helm-3", "helm-4"] {
        let cluster = ControlPlane::on_loopback(1);
        let workstation = Workstation::with_config(&cluster.config());
        workstation.write("chart/Chart.yaml", "{apiVersion: v2, name: base, version: 1.0.0}");
        for name in ["own", "other"] {
            workstation.write(
                &format!("chart/templates/{name}.yaml"),
                format!(
                    "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: {name}\n  labels: {{from: chart}}"
                ),
            );
        }
        workstation.write(
            "site.yaml",
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: site, namespace: other}}",
        );
        workstation.ok(&format!(
            "rm bin/helm; skep bundle create -f site.yaml --chart own/base=chart -o a.bundle \
             --no-programs --helm repository/target/clients/bin/{helm}"
        ));
        workstation.ok("skep bundle install a.bundle");
        workstation.prints("skep bundle install a.bundle", &["release base unchanged"]);
        workstation.prints("skep get namespaces -l from=chart -o name", &["/own", "/other"]);
        workstation.ok("skep get -n other configmap/site");
    }
}

#[test]
fn installation_resumes_after_helm_was_killed() {
    let cluster = ControlPlane::on_loopback(1);
    let workstation = workstation_with_bundle(&cluster, "helm", "stuck: true");
    let mut command = workstation.command("TMPDIR=$PWD skep bundle install a.bundle");
    let mut install = command.stdout(Stdio::null()).process_group(0).spawn().unwrap();
    eventually("Helm waits", WITHIN, || {
        (cluster.skep(&["get", "-n", "shop", "pvc/stuck"]).code == 0).then_some(())
    });
    killpg(Pid::from_raw(install.id().cast_signed()), Signal::SIGKILL).unwrap();
    install.wait().unwrap();
    workstation.prints("skep chart history prices -n shop", &["pending-install"]);

    workstation.prints(
        "skep bundle install a.bundle --wait=false",
        &["revision 1", "bundle a is installed"],
    );
}

#[test]
fn no_upgrade_deletes_a_claim_without_consent() {
    for helm in ["helm-3", "helm-4"] {
        let cluster = ControlPlane::on_loopback(1);
        let workstation = workstation_with_bundle(&cluster, helm, "discount: 10");
        workstation.write("site.yaml", "stuck: true");
        workstation.ok("skep bundle install a.bundle --values site.yaml --wait=false");
        for upgrade in [
            "bundle install a.bundle --reset-values",
            "bundle install a.bundle --reset-values --dry-run",
            "chart upgrade prices a.bundle",
            "chart upgrade prices chart --set discount=5 --namespace=shop",
        ] {
            workstation.refuses(
                &format!("skep {upgrade}"),
                "would delete persistentvolumeclaim/stuck",
            );
        }
        workstation.ok("skep chart upgrade prices chart -n shop --reuse-values --set discount=5; skep get -n shop pvc/stuck");
        workstation.refuses(
            "skep delete -n shop secret/skep.values.prices; skep fleet apply --bundle a.bundle --all",
            "would delete persistentvolumeclaim/stuck",
        );
        workstation.ok("skep fleet apply --bundle a.bundle --all --delete-claims; skep wait -n shop --for=delete pvc/stuck");
    }
}

#[test]
fn no_rollback_deletes_a_claim_without_consent() {
    let cluster = ControlPlane::on_loopback(1);
    let workstation = workstation_with_bundle(&cluster, "helm", "discount: 10");
    workstation.ok("skep bundle install a.bundle; skep chart upgrade prices chart -n shop --set stuck=true");
    for rollback in ["prices -n shop", "prices 1 -n shop"] {
        workstation.refuses(
            &format!("skep chart rollback {rollback}"),
            "would delete persistentvolumeclaim/stuck",
        );
    }
    workstation.ok("skep chart rollback prices 2 -n shop; skep get -n shop pvc/stuck");
    workstation.prints(
        "skep chart uninstall prices -n shop --dry-run 2>&1",
        &["deletes persistentvolumeclaim/stuck"],
    );
    workstation
        .ok("skep chart rollback prices 1 -n shop --delete-claims; skep wait -n shop --for=delete pvc/stuck");
}
