//! `skep fleet` on clusters of one server each.

use std::{fs, process::Command};

use expect_test::expect;
use skep_tests::{ControlPlane, Loopback, kubernetes::Tool, manifest, skep_binary};
use tempfile::TempDir;

/// Clusters with the label `env=shop`, and the directory of the client.
struct Fleet {
    clusters: Vec<ControlPlane>,
    home: TempDir,
}

impl Fleet {
    fn start(names: &[&str]) -> Self {
        let clusters = names.iter().map(|_| ControlPlane::on_loopback(1)).collect();
        let fleet = Self {
            clusters,
            home: TempDir::new().unwrap(),
        };
        for (name, cluster) in names.iter().zip(&fleet.clusters) {
            fleet.skep(
                0,
                &format!("fleet add {name} {} env=shop", cluster.config().display()),
            );
        }
        fleet.write(&settings("1"));
        fleet
    }

    fn write(&self, manifest: &str) {
        fs::write(self.home.path().join("app.yaml"), manifest).unwrap();
    }

    /// Both outputs of a command that ends with `code`. Standard input is `app.yaml`, once it exists.
    #[track_caller]
    fn skep(&self, code: i32, line: &str) -> String {
        let mut command = Command::new(skep_binary());
        let home = self.home.path();
        command
            .args(line.split(' '))
            .current_dir(home)
            .env("SKEP_CONFIG", home.join("config"));
        if let Ok(file) = fs::File::open(home.join("app.yaml")) {
            command.stdin(file);
        }
        let output = command.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {text}");
        text
    }

    #[track_caller]
    fn prints(&self, code: i32, line: &str, parts: &[&str]) {
        let text = self.skep(code, line);
        assert!(parts.iter().all(|part| text.contains(part)), "{line}: {text}");
    }
}

fn settings(version: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Namespace\nmetadata: {{name: shop}}\n---\n\
         apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: settings, namespace: shop}}\ndata: {{version: '{version}'}}\n"
    )
}

#[test]
fn a_release_goes_out_in_waves_and_a_cluster_that_was_off_catches_up() {
    let mut fleet = Fleet::start(&["a", "b", "c"]);
    fleet.prints(0, "fleet apply -f app.yaml --all --dry-run", &["Wave 3 of 3: c"]);
    fleet.prints(
        1,
        "fleet diff -f app.yaml",
        &[
            "=== a, b, c: different",
            "missing: configmap/settings in namespace shop",
        ],
    );
    expect![[r#"
        Wave 1 of 2: a
          a: ready, 2 of 2 objects changed
        Wave 2 of 2: b, c
          b: ready, 2 of 2 objects changed
          c: ready, 2 of 2 objects changed
        3 ready, 0 failed, 0 unreachable, 0 not started
    "#]]
    .assert_eq(&fleet.skep(0, "fleet apply -f - -l env=shop --waves 1,100% --parallel 1"));

    fleet.write(&settings("2"));
    fleet.skep(0, "fleet apply -f app.yaml --context b");
    fleet.prints(
        1,
        "fleet diff -f app.yaml",
        &["=== b: up to date", "=== a, c: different", "+  version: \"2\""],
    );
    fleet.clusters[0].servers[0].kill();
    fleet.prints(1, "fleet status", &["Unreachable", "Healthy"]);
    fleet.prints(
        1,
        "fleet apply -f app.yaml --all",
        &["Wave 1 of 2: b", "2 ready, 0 failed, 1 unreachable"],
    );
    fleet.prints(
        2,
        "fleet diff -f app.yaml",
        &["=== b, c: up to date", "=== a: not compared"],
    );
    fleet.clusters[0].start_server(0, &Loopback);
    fleet.clusters[0].leader();
    fleet.prints(
        0,
        "fleet apply -f app.yaml --all",
        &["a: ready, 1 of 2", "c: ready, 0 of 2"],
    );
    fleet.skep(0, "fleet status");
}

#[test]
fn a_workload_that_does_not_get_ready_stops_the_next_wave() {
    let fleet = Fleet::start(&["a", "b"]);
    // No cluster has a node.
    fleet.write(&manifest::sleepers("web", 1));
    fleet.prints(
        1,
        "fleet apply -f app.yaml --all --timeout 5s",
        &["deployment.apps/web is not ready", "b (not started)"],
    );
    fleet.prints(1, "get deployment web --context b", &["NotFound"]);
    fleet.prints(
        1,
        "fleet status",
        &["Degraded", "a: 1 of 1 deployments not ready"],
    );
    fleet.prints(
        1,
        "fleet apply -f app.yaml --all --timeout 1s --max-failures 1",
        &["2 failed"],
    );
    fleet.write(&manifest::sleepers("web", 0));
    fleet.prints(0, "fleet apply -f app.yaml --all", &["2 ready"]);
}

#[test]
fn a_bundle_goes_to_the_clusters_with_the_label() {
    let fleet = Fleet::start(&["a", "b"]);
    fleet.skep(0, "fleet label b env- region=north");
    Tool::new("kubectl", &fleet.home.path().join("config")).ok(&["config", "use-context", "b"]);
    fleet.prints(1, "fleet add a config", &["exists already"]);
    fleet.prints(1, "fleet apply -f app.yaml --selector=", &["or pass --all"]);
    fleet.prints(
        1,
        "fleet apply -f app.yaml -l env=shop,region=north",
        &["no cluster matches"],
    );
    fleet.skep(0, "bundle create -f app.yaml --no-programs -o app.bundle");
    fleet.prints(
        0,
        "fleet apply --bundle app.bundle -l region=north",
        &["b: ready"],
    );
    fleet.prints(
        1,
        "fleet diff --bundle app.bundle",
        &["=== b: up to date", "=== a: different"],
    );
}
