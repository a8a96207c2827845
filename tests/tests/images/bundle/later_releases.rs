//! The second bundle at a site: its values, its definitions, the order of its parts, and rollbacks.

use std::{os::unix::process::CommandExt, process::Stdio};

use nix::{
    sys::signal::{Signal, killpg},
    unistd::Pid,
};
use skep_tests::{ControlPlane, eventually};

use super::{WITHIN, Workstation};

const HELMS: [&str; 2] = ["helm-3", "helm-4"];

const SETTINGS: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: about}, data: {site: '{{ .Values.site }}', version: '{{ .Chart.Version }}'} }";

/// A cluster without nodes, and the chart `app`.
struct Site {
    workstation: Workstation,
    helm: &'static str,
    cluster: ControlPlane,
}

impl Site {
    fn new(helm: &'static str) -> Self {
        let cluster = ControlPlane::on_loopback(1);
        let workstation = Workstation::with_config(&cluster.config());
        workstation.write("app/templates/about.yaml", SETTINGS);
        Self {
            workstation,
            helm,
            cluster,
        }
    }

    /// Creates `VERSION.bundle`.
    fn bundle(&self, version: &str, more: &str) {
        self.workstation.write(
            "app/Chart.yaml",
            format!("{{apiVersion: v2, name: app, version: {version}}}"),
        );
        self.workstation.ok(&format!(
            "skep bundle create --chart shop/app=app {more} -o {version}.bundle --no-programs --helm repository/target/clients/bin/{}",
            self.helm
        ));
    }

    fn about(&self) -> String {
        self.cluster
            .ok(&["get", "-n", "shop", "configmap/about", "-o", "jsonpath={.data.*}"])
            .trim()
            .to_owned()
    }
}

fn definition(plural: &str, kind: &str, fields: &str) -> String {
    format!(
        "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {{name: {plural}.example.com}}\nspec: {{group: example.com, \
         scope: Namespaced, names: {{kind: {kind}, plural: {plural}}}, versions: [{{name: v1, served: true, storage: true, \
         schema: {{openAPIV3Schema: {{type: object, properties: {{spec: {{type: object, properties: {{{fields}}}}}}}}}}}}}]}}\n"
    )
}

fn pump(spec: &str) -> String {
    format!(
        "{{apiVersion: example.com/v1, kind: Pump, metadata: {{name: one, namespace: plant}}, spec: {{{spec}}}}}"
    )
}

#[test]
fn a_site_keeps_its_values_until_they_are_replaced() {
    let site = Site::new("helm");
    let workstation = &site.workstation;
    workstation.write("app/values.yaml", "site: any");
    for version in ["1.0.0", "2.0.0"] {
        site.bundle(version, "");
    }
    workstation.write("north.yaml", "site: north");
    workstation.write("south.yaml", "site: south");
    workstation
        .ok("skep bundle install 1.0.0.bundle --values north.yaml; skep fleet diff --bundle 1.0.0.bundle");
    workstation.ok("skep fleet apply --bundle 2.0.0.bundle --all");
    workstation.prints(
        "skep bundle install 2.0.0.bundle",
        &["with the site's values, is unchanged"],
    );
    assert_eq!(site.about(), "north 2.0.0");
    workstation.ok("skep bundle install 2.0.0.bundle --values south.yaml; skep bundle install 1.0.0.bundle");
    assert_eq!(site.about(), "south 1.0.0");
    workstation.ok("skep bundle install 1.0.0.bundle --reset-values; skep bundle install 2.0.0.bundle");
    assert_eq!(site.about(), "any 2.0.0");
    workstation.ok("skep bundle install 2.0.0.bundle --values north.yaml; skep chart uninstall app -n shop");
    workstation.ok("skep bundle install 1.0.0.bundle; skep bundle install 2.0.0.bundle");
    assert_eq!(site.about(), "any 2.0.0");
}

#[test]
fn a_rollback_keeps_the_fields_that_a_chart_has_added_under_the_same_version() {
    let site = Site::new("helm");
    let workstation = &site.workstation;
    for (release, fields) in [("one", ""), ("two", "valve: {type: string}")] {
        workstation.write("app/crds/pump.yaml", definition("pumps", "Pump", fields));
        workstation.write("app/values.yaml", format!("site: {release}"));
        site.bundle("1.0.0", "");
        workstation.ok("skep bundle install 1.0.0.bundle --app plant; rm 1.0.0.bundle");
    }
    workstation.ok("skep app rollback plant");
    assert_eq!(site.about(), "one 1.0.0");
    workstation.prints("skep get crd pumps.example.com -o yaml", &["valve"]);
}

#[test]
fn definitions_are_upgraded_and_do_not_go_back() {
    for helm in HELMS {
        let site = Site::new(helm);
        let workstation = &site.workstation;
        workstation.write(
            "app/crds/pump.yaml",
            definition("pumps", "Pump", "rate: {type: integer}"),
        );
        workstation.write("app/crds/pipe.yaml", definition("pipes", "Pipe", ""));
        workstation.write("pump.yaml", pump("rate: 1"));
        site.bundle("1.9.0", "-f pump.yaml");
        workstation.write(
            "app/crds/pump.yaml",
            definition("pumps", "Pump", "rate: {type: integer}, valve: {type: string}"),
        );
        workstation.write("app/crds/tank.yaml", definition("tanks", "Tank", ""));
        workstation.write("pump.yaml", pump("rate: 1, valve: open"));
        site.bundle("1.10.0", "-f pump.yaml");

        workstation.prints(
            "skep bundle install 1.9.0.bundle",
            &["namespace/plant created", "one created"],
        );
        let upgraded = workstation.ok("skep bundle install 1.10.0.bundle");
        super::assert_has(
            &upgraded,
            &[
                "~ customresourcedefinition",
                "+ customresourcedefinition",
                "one configured",
            ],
        );
        assert!(!upgraded.contains("pipes"), "{upgraded}");
        workstation.ok("skep delete crd tanks.example.com");
        workstation.prints(
            "skep bundle install 1.10.0.bundle",
            &["unchanged + customresourcedefinition"],
        );
        workstation.prints(
            "skep bundle install 1.9.0.bundle; skep get crd pumps.example.com tanks.example.com -o yaml",
            &["valve"],
        );
    }
}

#[test]
fn a_later_chart_finds_the_objects_of_an_earlier_chart_s_kind() {
    let site = Site::new("helm");
    let workstation = &site.workstation;
    workstation.write(
        "app/crds/pump.yaml",
        definition("pumps", "Pump", "rate: {type: integer}"),
    );
    workstation.write("pump.yaml", pump("rate: 7"));
    workstation.write("user/Chart.yaml", "{apiVersion: v2, name: user, version: 1.0.0}");
    workstation.write(
        "user/templates/seen.yaml",
        r#"{apiVersion: v1, kind: ConfigMap, metadata: {name: seen}, data: {rate: '{{ dig "spec" "rate" 0 (lookup "example.com/v1" "Pump" "plant" "one") }}'} }"#,
    );
    site.bundle("1.0.0", "--chart shop/user=user -f pump.yaml");
    workstation.prints(
        "skep bundle install 1.0.0.bundle; skep get -n shop configmap/seen -o yaml",
        &[r#"rate: "7""#],
    );
}

#[test]
fn an_interrupted_upgrade_can_be_rolled_back() {
    // Helm waits for this pod until its timeout: the cluster has no node.
    const STUCK: &str = "{apiVersion: v1, kind: Pod, metadata: {name: stuck}, spec: {containers: [{name: main, image: absent}]} }";
    for helm in HELMS {
        let site = Site::new(helm);
        let workstation = &site.workstation;
        let cluster = &site.cluster;
        site.bundle("1.0.0", "--set site=any");
        workstation.write("app/templates/stuck.yaml", STUCK);
        site.bundle("2.0.0", "--set site=any --exclude-image absent");
        workstation.ok("skep bundle install 1.0.0.bundle; skep image settings --offline");
        workstation.prints(
            "skep bundle install 2.0.0.bundle --dry-run",
            &["image absent:latest is in neither the bundle nor the offline cluster"],
        );
        let is_back = || {
            workstation.prints(
                "skep bundle install 1.0.0.bundle",
                &["taking back the unfinished revision"],
            );
            workstation.ok("skep wait -n shop --for=delete pod/stuck");
            assert_eq!(site.about(), "any 1.0.0");
        };

        let mut command = workstation.command("TMPDIR=$PWD skep bundle install 2.0.0.bundle");
        let mut install = command.stdout(Stdio::null()).process_group(0).spawn().unwrap();
        eventually("Helm waits", WITHIN, || {
            (cluster.skep(&["get", "-n", "shop", "pod/stuck"]).code == 0).then_some(())
        });
        killpg(Pid::from_raw(install.id().cast_signed()), Signal::SIGKILL).unwrap();
        install.wait().unwrap();
        is_back();

        workstation.refuses(
            "skep bundle install 2.0.0.bundle --timeout 3s",
            "cannot deploy the release app",
        );
        is_back();
    }
}

#[test]
fn a_chart_from_another_checkout_is_unchanged() {
    let site = Site::new("helm");
    site.bundle("1.0.0", "");
    site.workstation
        .ok("skep bundle install 1.0.0.bundle; touch -d '1 hour ago' app/templates/about.yaml");
    site.bundle("1.0.0", "");
    site.workstation
        .prints("skep bundle install 1.0.0.bundle", &["release app unchanged"]);
}

#[test]
fn a_schema_that_refers_to_a_url_needs_no_network_at_the_site() {
    use std::io::{BufRead, BufReader, Write};

    let site = Site::new("helm-4");
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let server = std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let head = BufReader::new(&stream)
                .lines()
                .map(Result::unwrap)
                .take_while(|line| !line.is_empty());
            if head.count() == 0 {
                return;
            }
            stream.write_all(b"HTTP/1.0 200 OK\r\n\r\n{}").unwrap();
        }
    });
    site.workstation.write(
        "app/values.schema.json",
        format!(r#"{{"properties": {{"site": {{"$ref": "http://{address}/site.json"}}}}}}"#),
    );
    site.bundle("1.0.0", "--set site=any");
    drop(std::net::TcpStream::connect(address));
    server.join().unwrap();
    site.workstation
        .ok("skep bundle install 1.0.0.bundle --timeout 20s");
}

#[test]
fn a_failed_job_runs_again() {
    let Site {
        workstation, cluster, ..
    } = &Site::new("helm");
    // Without a node, the Job fails at activeDeadlineSeconds.
    workstation.write(
        "job.yaml",
        "{apiVersion: batch/v1, kind: Job, metadata: {name: migrate}, spec: {activeDeadlineSeconds: 1, \
         template: {spec: {restartPolicy: Never, containers: [{name: main, image: absent}]}}}}",
    );
    workstation.ok("skep bundle create --no-programs -f job.yaml --exclude-image absent -o job.bundle");
    workstation.refuses("skep bundle install job.bundle", "it has failed");
    let first = cluster.object("job/migrate")["metadata"]["uid"].clone();
    workstation.prints(
        "skep bundle install job.bundle --wait=false",
        &["is replaced, and runs again"],
    );
    assert_ne!(cluster.object("job/migrate")["metadata"]["uid"], first);
}
