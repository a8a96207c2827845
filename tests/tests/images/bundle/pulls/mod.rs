//! Applications that the cluster pulls: from a real Git server over HTTPS and SSH, from Debian's registry, a URL and a stick.

mod accounts;
mod boundary;
mod chart_releases;
mod chart_sources;
mod ciphertext;
mod converted;
mod drift;
mod git_servers;
mod order;
mod rendering;
mod roots;
mod safety;
mod snapshots;

use std::{
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use skep_tests::{
    ControlPlane, GitHost, Host, Loopback, eventually, kubernetes::in_repository, registry::Registry,
    seconds_since_1970,
};
use tempfile::TempDir;

use super::{
    WITHIN, Workstation,
    applications::{MAPS, deployment, map},
};

const SYNCED: &str =
    r#"-o jsonpath='{range .status.conditions[?(@.type=="Synced")]}{.reason}: {.message}{end}'"#;

/// Servers without a node, with Helm where the user `nobody` can run it.
struct Site {
    workstation: Workstation,
    cluster: ControlPlane,
    programs: TempDir,
}

/// This machine, with a directory for programs and temporary files.
struct SearchPath(String);

impl Host for SearchPath {
    fn command(&self, program: &Path) -> Command {
        let mut command = Loopback.command(program);
        command
            .env("PATH", format!("{}:/usr/bin:/bin", self.0))
            .env("TMPDIR", &self.0);
        command
    }

    fn address(&self) -> String {
        Loopback.address()
    }
}

impl Site {
    fn new(servers: usize) -> Self {
        let programs = tempfile::tempdir().unwrap();
        std::fs::set_permissions(&programs, std::os::unix::fs::PermissionsExt::from_mode(0o1777)).unwrap();
        std::fs::copy(
            in_repository("target/clients/bin/helm"),
            programs.path().join("helm"),
        )
        .unwrap();
        let mut cluster = ControlPlane::new();
        let host = SearchPath(programs.path().display().to_string());
        for _ in 0..servers {
            cluster.add_server(&host, &[]);
        }
        cluster.wait_for_voters(servers);
        Self {
            workstation: Workstation::with_config(&cluster.config()),
            cluster,
            programs,
        }
    }

    /// Packages the chart in a directory, and adds it to the repository `files/charts` of the Git host.
    fn publish(&self, directory: &str) {
        self.workstation.ok(&format!(
            "helm package {directory} -d files/charts; helm repo index files/charts"
        ));
    }

    fn git_host(&self) -> GitHost {
        let host = GitHost::start(self.workstation.directory.path());
        self.workstation.ok(GitHost::SECRETS);
        host
    }

    fn commit(&self, files: &[(&str, &str)]) {
        for (name, text) in files {
            self.workstation.write(&format!("work/{name}"), text);
        }
        self.workstation
            .ok("git -C work add -A; git -C work commit -q --allow-empty -m change");
    }

    #[track_caller]
    fn until(&self, script: &str, holds: impl Fn(&str) -> bool) -> String {
        let began = Instant::now();
        eventually(script, WITHIN, || {
            let text = self.workstation.ok(script);
            let is_met = holds(text.trim());
            assert!(
                is_met || began.elapsed() < Duration::from_secs(90),
                "{text}\n{}",
                self.workstation.ok("skep app ls")
            );
            is_met.then(|| text.trim().to_owned())
        })
    }

    #[track_caller]
    fn gets_maps(&self, maps: &str) {
        self.until(MAPS, |found| found == maps);
    }

    /// Waits until the condition `Synced` has this text.
    #[track_caller]
    fn reports(&self, app: &str, part: &str) {
        self.until(&format!("skep get app {app} {SYNCED}"), |text| {
            text.contains(part)
        });
    }

    /// Adds an application that polls the repository every second, and does not wait for it.
    fn follow(&self, host: &GitHost, arguments: &str) {
        self.workstation.ok(&format!(
            "skep app add {arguments} --git {}/work/.git --secret https --interval 1s --wait=false",
            host.https
        ));
    }

    /// Waits until the condition `Synced` has this reason for the last commit.
    #[track_caller]
    fn reaches(&self, app: &str, reason: &str) {
        let commit = self.workstation.ok("git -C work rev-parse HEAD");
        self.reports(app, &format!("{reason}: HEAD@{}", &commit[..12]));
    }

    fn set(&self, app: &str, source: &str) {
        self.workstation.ok(&format!(
            r#"skep patch app {app} --type merge -p '{{"spec": {{"source": {source}}}}}'"#
        ));
    }
}

#[test]
fn a_renamed_file_keeps_its_objects_and_only_a_new_patch_needs_a_target() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.commit(&[("a.yaml", &map("a", "1")), ("b.yaml", &map("b", "1"))]);
    workstation.write("patches.yaml", map("b", "north"));
    workstation.ok(&format!(
        "skep create secret generic own --from-file=patches.yaml; \
         skep app add shop --git {}/work/.git --secret https --values-secret own",
        host.https
    ));
    workstation.has_maps("a=1 b=north");

    workstation.ok("git -C work mv a.yaml A.YAML; git -C work rm -q b.yaml");
    site.commit(&[]);
    workstation.ok("skep app sync shop");
    workstation.has_maps("a=1");

    workstation.write("patches.yaml", map("b", "north") + &map("typo", "north"));
    workstation.ok("skep create secret generic own --from-file=patches.yaml --dry-run=client -o yaml | skep replace -f -");
    workstation.refuses(
        "skep app sync shop",
        "the patch for configmap/typo matches no manifest",
    );
}

#[test]
fn commits_are_installed_and_a_source_that_is_away_or_empty_deletes_nothing() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let mut host = site.git_host();
    let url = format!("{}/work/.git", host.https);
    site.commit(&[
        ("deploy/a.yaml", &map("a", "1")),
        ("deploy/more/b.yml", &map("b", "1")),
        ("deploy/.github/ci.yaml", "on: push"),
    ]);
    workstation.refuses(
        &format!("skep app add shop --git {url} --path deploy"),
        "certificate",
    );
    workstation.prints(
        &format!("skep app add shop --git {url} --path deploy --secret https --interval 1s"),
        &["Synced: HEAD@", "shop is healthy"],
    );
    workstation.ok("rm -r work/deploy/more");
    site.commit(&[("deploy/a.yaml", &map("a", "2"))]);
    site.gets_maps("a=2");

    workstation.ok("git -C work reset -q --hard HEAD~");
    site.gets_maps("a=1 b=1");
    workstation.ok("rm -r work/deploy/*");
    site.commit(&[]);
    site.reports("shop", "the source has no objects, and nothing was deleted");
    site.commit(&[(
        "deploy/a.yaml",
        "{apiVersion: v1, kind: Namespace, metadata: {name: beyond}}",
    )]);
    site.reports("shop", "system:serviceaccount:default:skep-app-shop");
    site.commit(&[
        ("deploy/a.yaml", &map("a", "8")),
        ("deploy/again.yaml", &map("a", "9")),
    ]);
    site.reports(
        "shop",
        "configmap/a is in ./deploy/a.yaml and again in ./deploy/again.yaml",
    );
    site.set("shop", r#"{"mendDrift": true}"#);
    workstation.ok("skep delete cm b; rm work/deploy/again.yaml");
    site.until("skep get events", |events| {
        events.contains("restored configmap/b")
    });
    workstation.refuses(
        &format!("skep app add shop --git {url} --secret https"),
        "shop would lose",
    );
    host.switch_off();
    site.reports("shop", "Unreachable");
    workstation.has_maps("a=1 b=1");
    let own = "{apiVersion: v1, kind: Namespace, metadata: {name: default}}";
    site.commit(&[("deploy/a.yaml", &map("a", "3")), ("deploy/namespace.yaml", own)]);
    host.switch_on();
    site.gets_maps("a=3");

    workstation.refuses(
        &format!("skep app add rival --git {url} --path deploy --secret https"),
        "the application shop in default has configmap/a in default already",
    );
    workstation.ok("skep app rm rival; skep app rollback shop");
    let version = "skep get app shop -o jsonpath={.metadata.resourceVersion}";
    let polls = || {
        workstation
            .ok("grep -c info/refs access.log")
            .trim()
            .parse::<u32>()
            .unwrap()
    };
    let await_polls = || {
        let before = polls();
        eventually("the source is looked at", WITHIN, || {
            (polls() > before + 8).then_some(())
        });
    };
    await_polls();
    // Git would follow each poll with a POST.
    let runs_of_git = "grep -c '/git-upload-pack ' access.log";
    let before = workstation.ok(version);
    let runs = workstation.ok(runs_of_git);
    await_polls();
    assert_eq!(workstation.ok(runs_of_git), runs, "a poll starts no git");
    assert_eq!(
        workstation.ok(version),
        before,
        "an unchanged source causes no write"
    );
    workstation.has_maps("a=1 b=1");
    workstation.ok("skep app sync shop");
    workstation.has_maps("a=3");
    workstation.ok("skep app rm shop; ! skep get serviceaccount skep-app-shop");
    workstation.has_maps("");
}

#[test]
fn webhooks_drift_windows_and_broken_releases_on_three_servers() {
    let mut site = Site::new(3);
    let mut host = site.git_host();
    site.commit(&[("a.yaml", &(map("a", "1") + &deployment(0)))]);
    site.workstation.ok(&format!(
        "skep app add shop --git {}/work/.git --secret https --interval 1h --rollback-on-failure",
        host.https
    ));
    let leader = site.cluster.leader();
    let follower = (site.cluster.leader() + 1) % 3;
    let hook = format!(
        "curl -sk --noproxy '*' -o /dev/null -w '%{{http_code}}' https://{}/hooks/applications/default/shop -d push",
        site.cluster.addresses[follower]
    );
    let signed = |token: &str| {
        format!(
            r#"{hook} -H "X-Hub-Signature-256: sha256=$(printf push | openssl dgst -sha256 -hmac {token} -r | cut -c1-64)""#
        )
    };
    site.commit(&[("a.yaml", &(map("a", "2") + &deployment(0)))]);
    assert_eq!(
        site.workstation.ok(&format!(
            "{hook}; {}; {hook} -H 'X-Gitlab-Token: hus'; {}",
            signed("other"),
            signed("hush")
        )),
        "403403403202"
    );
    site.reports(
        "shop",
        &format!(
            "Synced: HEAD@{}",
            &site.workstation.ok("git -C work rev-parse HEAD")[..12]
        ),
    );
    site.workstation.has_maps("a=2");

    site.cluster.servers[leader].kill();
    site.cluster.apply(&map("a", "by hand"));
    site.reports("shop", "Drifted: changed since the last release: configmap/a");
    site.set("shop", r#"{"mendDrift": true, "timeout": "3s"}"#);
    site.gets_maps("a=2");
    site.workstation.ok("skep delete cm a");
    site.gets_maps("a=2");

    site.commit(&[("a.yaml", &(map("broken", "3") + &deployment(1)))]);
    assert_eq!(
        site.workstation.ok(&format!("{hook} -H 'X-Gitlab-Token: hush'")),
        "202"
    );
    site.reports("shop", "rolled back to release 2");
    site.workstation.has_maps("a=2");

    site.set(
        "shop",
        r#"{"window": {"schedule": "0 0 29 2 *", "duration": "1m"}}"#,
    );
    site.commit(&[("a.yaml", &map("a", "4"))]);
    site.workstation.ok(&signed("hush"));
    site.reports("shop", "is fetched, and waits for the window at");
    site.workstation.has_maps("a=2");
    host.switch_off();
    site.set(
        "shop",
        r#"{"window": {"schedule": "* * * * *"}, "interval": "1s"}"#,
    );
    site.gets_maps("a=4");
}

#[test]
fn a_rollback_stops_a_pull_that_waits_for_its_workloads() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.commit(&[("a.yaml", &map("a", "1"))]);
    workstation.ok(&format!(
        "skep app add shop --git {} --secret ssh --interval 1s --rollback-on-failure",
        host.ssh
    ));
    site.commit(&[("a.yaml", &(map("a", "2") + &deployment(1)))]);
    site.gets_maps("a=2");
    workstation.prints(
        "skep app rollback shop; skep app ls",
        &["The source is suspended until", "as release 1", "Suspended"],
    );
    workstation.has_maps("a=1");
    site.commit(&[("a.yaml", &map("a", "3"))]);
    workstation.prints("skep app sync shop", &["Synced"]);
    workstation.has_maps("a=3");
}

#[test]
fn only_signed_commits_of_a_version_range_are_installed_over_ssh() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    workstation.ok(
        "for key in trusted other; do ssh-keygen -q -t ed25519 -N '' -f $key; done; \
         gpg -q --batch --passphrase '' --quick-generate-key 'ci <ci@example.com>' ed25519; gpg -a --export >trusted.asc",
    );
    let release = |version: &str, signer: &str| {
        workstation.write("work/a.yaml", map("a", version));
        let how = match signer {
            "" => "commit".to_owned(),
            "gpg" => "commit -S".to_owned(),
            key => format!("-c gpg.format=ssh -c user.signingKey=$PWD/{key} commit -S"),
        };
        workstation.ok(&format!("git -C work add -A; git -C work {how} -q -m {version}; git -C work tag -a -m {version} v{version}"));
    };
    workstation.ok("export GIT_COMMITTER_DATE=2020-01-01T00:00:00Z; echo '{apiVersion: v1, kind: ConfigMap, metadata: {name: old}}' >work/a.yaml; \
        git -C work add -A; git -C work -c gpg.format=ssh -c user.signingKey=$PWD/trusted commit -q -S -m old; git -C work tag v0.1.0");
    release("1.9.0", "trusted");
    release("2.0.0", "trusted");
    workstation.prints(
        &format!("skep app add shop --git {} --secret ssh --versions 1.x --key trusted.pub --key trusted.asc --interval 1s", host.ssh),
        &["Synced: v1.9.0@"],
    );
    for (version, signer) in [("1.10.0", ""), ("1.11.0", "other")] {
        release(version, signer);
        site.until(&format!("skep get app shop {SYNCED}"), |text| {
            text.contains(version) && text.contains("not signed by a key")
        });
    }
    workstation.ok("git -C work tag v1.12.0 v0.1.0");
    site.reports("shop", "older than the installed revision");
    workstation.has_maps("a=1.9.0");
    release("1.13.0", "gpg");
    workstation.ok("gpgconf --kill gpg-agent");
    site.gets_maps("a=1.13.0");

    workstation.ok("sed -i \"s|ssh-ed25519.*|$(cat other.pub)|\" known_hosts; skep create secret generic impostor --from-file=identity --from-file=known_hosts");
    site.set("shop", r#"{"secretName": "impostor"}"#);
    site.reports("shop", "Host key verification failed");
}

#[test]
fn charts_kustomizations_and_compose_files_are_rendered_and_read_nothing_of_the_server() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    workstation.chart(
        "work/chart",
        "1.0.0",
        &map("chart", "{{ .Values.tier }}-{{ .Values.site }}"),
    );
    site.commit(&[
        ("production.yaml", "{tier: production, site: any}"),
        ("base/kustomization.yaml", "resources: [a.yaml]"),
        ("base/a.yaml", &map("built", "base")),
        (
            "overlay/kustomization.yaml",
            "{resources: [../base], namePrefix: north-}",
        ),
        (
            "project/compose.yaml",
            "services: {worker: {image: 'absent:${TAG:?}', deploy: {replicas: 0}}}",
        ),
        (
            "spy/compose.yaml",
            "services: {worker: {image: absent, env_file: /etc/os-release}}",
        ),
    ]);
    workstation.write(
        "patches.yaml",
        "{kind: ConfigMap, metadata: {name: north-built}, data: {key: patched}}",
    );
    workstation.ok("skep create secret generic chart --from-literal=values.yaml='site: north'; skep create secret generic built --from-file=patches.yaml; \
        skep create secret generic project --from-literal=variables.env=TAG=7");
    let add = format!(
        "skep app add --replace --git {}/work/.git --secret https",
        host.https
    );
    workstation.ok(&format!("{add} chart --path chart --values-file production.yaml --values-secret chart --mend-drift; {add} built --path overlay --values-secret built"));
    workstation.has_maps("chart=production-north north-built=patched");
    workstation.ok("skep delete cm chart");
    site.gets_maps("chart=production-north north-built=patched");
    workstation.ok(r#"skep patch secret chart -p '{"stringData": {"values.yaml": "site: south"}}'"#);
    site.gets_maps("chart=production-south north-built=patched");
    workstation.refuses(
        &format!("{add} project --path project --values-secret chart"),
        "has the key values.yaml, but this release takes only variables.env",
    );
    workstation.prints(
        &format!("{add} project --path project --values-secret project; skep get deployment worker -o yaml"),
        &["image: absent:7"],
    );
    workstation.refuses(
        &format!("{add} spy --path project --values-secret project"),
        "the stack in default belongs to the application project",
    );
    workstation.refuses(
        &format!("{add} spy --path base --on-server s9"),
        "there is no server s9",
    );

    workstation.refuses(&format!("{add} spy --path spy"), "lies outside the source");
    workstation.ok("mkdir work/linked; ln -s /etc/os-release work/linked/a.yaml");
    workstation.chart("work/greedy", "1.0.0", "{{ range until 400000000 }}{{ end }}");
    site.commit(&[]);
    workstation.refuses(
        &format!("{add} spy --path linked"),
        "the link linked/a.yaml does not lead to a file of the source",
    );
    workstation.refuses(&format!("{add} spy --path greedy"), "memory");
    // Ten trees of ten entries each name ten billion files.
    workstation.ok(r#"cd work; entry="100644 blob $(git hash-object -w production.yaml)"
        for _ in 1 2 3 4 5 6 7 8 9 10; do entry="040000 tree $(for name in 0 1 2 3 4 5 6 7 8 9; do printf '%s\t%s\n' "$entry" $name; done | git mktree)"; done
        git branch huge $(git commit-tree -m huge ${entry##* })"#);
    workstation.refuses(&format!("{add} spy --branch huge"), "more than 200000 files");
    workstation.ok("skep app rm spy; skep app rm chart; skep app rm built");
    workstation.has_maps("");
}

#[test]
fn bundles_come_from_a_stick_and_a_url_if_they_are_signed_and_newer() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    let key = site.cluster.config().with_file_name("bundle.pub");
    for (name, maps) in [
        ("shop-1", map("a", "1") + &map("b", "1")),
        ("shop-2", map("a", "2")),
        ("bank-9", map("bank", "9")),
    ] {
        workstation.bundle(name, &maps, "");
        // The times of bundles are whole seconds.
        let created = seconds_since_1970();
        eventually("the next second", WITHIN, || {
            (seconds_since_1970() > created).then_some(())
        });
    }
    workstation.ok("mkdir stick stranger; SKEP_CONFIG=stranger/config skep bundle create --no-programs -f manifests.yaml -o shop-3.bundle");
    let stick = |files: &str| {
        workstation.ok(&format!("rm -f stick/*; for file in {files}; do cp ${{file%:*}} stick/.new; mv stick/.new stick/${{file#*:}}; done"))
    };
    let server = &site.cluster.servers[0].name;
    workstation.prints(
        &format!("skep app add shop --folder $PWD/stick --on-server {server} --path 'shop-*' --key {} --interval 1s", key.display()),
        &["Absent:", "has no bundle shop-*"],
    );
    stick("shop-1.bundle");
    site.gets_maps("a=1 b=1");
    stick("shop-3.bundle");
    site.reports("shop", "nothing is installed while that file is in the directory");
    stick("bank-9.bundle:shop-4.bundle shop-2.bundle:SHOP-2.BUNDLE shop-1.bundle");
    site.gets_maps("a=2");
    stick("shop-1.bundle");
    site.reports("shop", "older than the installed revision");
    workstation.has_maps("a=2");
    workstation.ok("skep app sync shop; skep app rm shop; cp shop-1.bundle files/shop.bundle");

    workstation.ok(&format!(
        "skep app add web --bundle {}/latest --secret https --key {} --interval 1s",
        host.https,
        key.display()
    ));
    workstation.has_maps("a=1 b=1");
    workstation.ok("mv shop-3.bundle files/shop.bundle");
    site.reports("web", "sign");
    workstation.ok("mv shop-2.bundle files/shop.bundle");
    site.gets_maps("a=2");
}

#[test]
fn a_chart_comes_from_a_registry_and_an_editor_needs_a_grant_for_it() {
    let site = Site::new(1);
    let registry = Registry::start();
    let workstation = &site.workstation;
    let address = registry.address();
    workstation.chart("store", "1.0.0", &map("a", "1"));
    workstation.ok(&format!(
        "helm package store; helm push --plain-http store-1.0.0.tgz oci://{address}/charts; export COSIGN_PASSWORD=; \
         repository/target/cosign/bin/cosign generate-key-pair; skep user add editor --role edit -n default --file editor; \
         skep create serviceaccount deployer; skep create rolebinding deployer --clusterrole edit --serviceaccount default:deployer"
    ));
    let add = format!(
        "SKEP_CONFIG=editor skep app add store --oci oci://{address}/charts/store:1.0.0 --key cosign.pub --service-account deployer"
    );
    workstation.refuses(
        &add,
        "in the annotation skep.io/allow-sources of namespace default",
    );
    workstation.ok(&format!(
        "skep annotate namespace default skep.io/allow-sources={address}/charts/"
    ));
    workstation.refuses(&add, "the artifact has no signature");
    workstation.ok(&format!(
        "COSIGN_PASSWORD= repository/target/cosign/bin/cosign sign --yes --use-signing-config=false --tlog-upload=false --key cosign.key {address}/charts/store:1.0.0; \
         SKEP_CONFIG=editor skep app sync store"
    ));
    workstation.has_maps("a=1");

    workstation.chart("store", "2.0.0", &map("a", "2"));
    workstation.ok(&format!(
        "helm package store; helm push --plain-http store-2.0.0.tgz oci://{address}/charts; skep app rm store"
    ));
    let ca = workstation.sign_with_notation(&format!("{address}/charts/store:2.0.0"));
    let add = format!(
        "skep app add store --oci {address}/charts/store:2.0.0 --notation-ca {ca} --notation-identity"
    );
    workstation.refuses(
        &format!("{add} 'x509.subject: C=US, ST=WA, O=Other'"),
        "is not a trusted identity",
    );
    workstation.ok(&format!("{add} 'x509.subject: C=US, ST=WA, O=Notary'"));
    workstation.has_maps("a=2");
}

#[test]
fn a_private_registry_is_trusted_by_the_ca_in_the_secret() {
    let site = Site::new(1);
    let plain = Registry::start();
    let workstation = &site.workstation;
    workstation.chart("store", "1.0.0", &map("a", "1"));
    workstation.ok(&format!(
        "helm package store; helm push --plain-http store-1.0.0.tgz oci://{}/charts; \
         openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt -subj /CN=registry -addext subjectAltName=IP:127.0.0.1; \
         skep create secret generic registry --from-file=ca.crt=tls.crt",
        plain.address()
    ));
    let registry = plain.with_tls([127, 0, 0, 1], &workstation.path(""));
    let add = format!(
        "skep app add store --oci {}/charts/store:1.0.0",
        registry.address()
    );
    workstation.refuses(&add, "Unreachable");
    workstation.ok(&format!("{add} --secret registry"));
    workstation.has_maps("a=1");
}
