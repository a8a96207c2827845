//! Applications that are kept in Git.

use skep_tests::GitHost;

use super::{super::applications::CLAIM, Site, deployment, map, order::in_wave};

const APPS: &str = "skep get apps -o jsonpath='{.items[*].metadata.name}'";

/// With the account of `root`, and these fields of a source.
fn child(host: &GitHost, name: &str, fields: &str) -> String {
    format!(
        "---\n{{apiVersion: skep.io/v1, kind: Application, metadata: {{name: {name}}}, spec: {{source: {{git: {{url: '{}/work/.git'}}, \
         secretName: https, serviceAccountName: skep-app-root, interval: 1h, {fields}}}}}}}\n",
        host.https
    )
}

impl Site {
    fn add_root(&self, host: &GitHost, flags: &str) {
        self.workstation.ok(&format!(
            "skep app add root --git {}/work/.git --secret https --path root --cluster-admin --interval 1h --timeout 90s {flags}",
            host.https
        ));
    }

    fn sync_root(&self, apps: &str) {
        self.workstation.ok("skep app sync root --timeout 90s");
        self.until(APPS, |found| found == apps);
    }
}

#[test]
fn a_renamed_split_or_moved_child_keeps_its_objects_and_a_dropped_one_its_data() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.commit(&[
        (
            "root/self.yaml",
            &child(&host, "root", "path: root, deleteClaims: true"),
        ),
        ("root/a.yaml", &child(&host, "till", "path: till")),
        ("till/a.yaml", &(map("a", "1") + CLAIM)),
        ("till/b.yaml", &map("b", "1")),
    ]);
    site.add_root(&host, "");
    let uids = |objects: &str| workstation.ok(&format!("skep get {objects} -o jsonpath='{{..uid}}'"));
    let before = uids("cm/a cm/b pvc/data");

    workstation.ok("git -C work mv till shop");
    site.commit(&[("root/a.yaml", &child(&host, "shop", "path: shop"))]);
    site.sync_root("root shop");
    let record = uids("app/shop");

    workstation.ok("cd work; mkdir bank; git mv shop/b.yaml bank");
    site.commit(&[("root/b.yaml", &child(&host, "bank", "path: bank"))]);
    workstation.ok("skep app sync shop");
    site.sync_root("bank root shop");

    workstation.ok("cd work; mkdir group; git mv root/a.yaml group");
    site.commit(&[(
        "root/group.yaml",
        &child(&host, "group", "path: group, deleteClaims: true"),
    )]);
    site.sync_root("bank group root shop");
    workstation.ok("skep app sync shop");
    assert_eq!((uids("cm/a cm/b pvc/data"), uids("app/shop")), (before, record));

    workstation.ok("git -C work rm -qr root/group.yaml root/self.yaml group shop");
    site.commit(&[]);
    site.sync_root("bank root");
    workstation.has_maps("b=1");
    site.until("skep get events", |events| {
        events.contains("persistentvolumeclaim/data in default kept")
    });
    workstation.prints(
        "skep app rm root --dry-run",
        &["configmap/b in default is deleted"],
    );
    workstation.ok("skep app rm root; skep get pvc data; ! skep get serviceaccount skep-app-root");
    workstation.has_maps("");
    assert_eq!(workstation.ok(APPS), "");
}

#[test]
fn a_chart_that_drops_a_child_removes_it_unless_its_helm_release_has_data() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    workstation.chart(
        "work/root",
        "1.0.0",
        &(child(&host, "db", "path: db") + &child(&host, "web", "path: web")),
    );
    workstation.chart("work/db", "1.0.0", &(map("db", "1") + CLAIM));
    site.commit(&[("web/a.yaml", &map("web", "1"))]);
    site.add_root(&host, "");
    site.commit(&[("root/templates/all.yaml", &map("root", "2"))]);
    site.sync_root("db root");
    workstation.refuses("skep app rm root", "the Helm release default/db stays");
    workstation.has_maps("db=1 root=2");
    workstation.ok("skep app rm root --delete-claims");
    workstation.has_maps("");
}

#[test]
fn more_parents_than_slots_wait_for_their_children() {
    let site = Site::new(1);
    let host = site.git_host();
    for n in 1..=5 {
        let waves = child(
            &host,
            &format!("c{n}"),
            &format!("path: c{n}, dependsOn: [{{name: db}}, {{name: root}}]"),
        ) + &in_wave(1, &map(&format!("p{n}"), "1"));
        site.commit(&[
            (
                &format!("root/p{n}.yaml"),
                &child(&host, &format!("p{n}"), &format!("path: p{n}")),
            ),
            (&format!("p{n}/a.yaml"), &waves),
            (&format!("c{n}/a.yaml"), &map(&format!("c{n}"), "1")),
        ]);
    }
    site.commit(&[
        ("root/db.yaml", &child(&host, "db", "path: db")),
        ("db/a.yaml", &deployment(1)),
    ]);
    site.add_root(&host, "--wait=false");
    site.until("skep get apps -o yaml", |apps| {
        apps.matches("wave 0 waits for").count() == 5
    });
    site.workstation
        .refuses("skep app status root", "application/db in default is not ready");
    site.workstation.has_maps("");
    site.workstation
        .ok("skep scale deployment web --replicas 0; skep wait app/root --for=condition=Ready --timeout 90s");
    site.workstation
        .has_maps("c1=1 c2=1 c3=1 c4=1 c5=1 p1=1 p2=1 p3=1 p4=1 p5=1");
}

#[test]
fn the_record_and_a_suspension_outlast_manifests_and_self_healing() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.commit(&[
        ("root/a.yaml", &child(&host, "shop", "path: shop, suspend: false")),
        ("shop/a.yaml", &map("a", "1")),
    ]);
    site.add_root(&host, "--self-heal");
    workstation.ok("skep get app shop -o yaml >dump.yaml; grep -v resourceVersion dump.yaml >stale.yaml");
    site.commit(&[("shop/a.yaml", &map("b", "2"))]);
    workstation.ok("skep app sync shop; skep app rollback shop");
    site.set("shop", r#"{"suspend": true, "keepDropped": true}"#);
    site.until(
        "skep get app shop -o jsonpath='{.spec.source.suspend}/{.spec.source.keepDropped}'",
        |fields| fields == "true/",
    );
    workstation.refuses("skep app rm shop", "would create shop again");

    site.set("root", r#"{"suspend": true}"#);
    let record = || workstation.ok("skep get app shop -o jsonpath='{.spec.releases}{.spec.objects}'");
    let before = record();
    for program in [
        "skep",
        "repository/target/clients/bin/kubectl --kubeconfig $SKEP_CONFIG",
    ] {
        for verb in ["apply", "apply --server-side --force-conflicts", "replace"] {
            for file in ["stale.yaml", "work/root/a.yaml"] {
                // A replace can lose the race against a write of the status.
                workstation.ok(&format!(
                    "{program} {verb} -f {file} || {program} {verb} -f {file}"
                ));
                assert_eq!(record(), before, "{program} {verb} -f {file}");
            }
        }
    }
    workstation.has_maps("a=1");
    site.set("shop", r#"{"suspend": true}"#);
    site.commit(&[("root/a.yaml", &workstation.ok("cat dump.yaml"))]);
    site.sync_root("root shop");
    assert_eq!(record(), before);
}

#[test]
fn a_sync_judges_children_at_the_new_commit_and_a_needed_one_returns_with_its_objects() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.commit(&[
        (
            "root/db.yaml",
            &child(&host, "db", "path: db").replace("{url", "{branch: main, url"),
        ),
        (
            "root/web.yaml",
            &child(&host, "web", "path: web, dependsOn: [{name: db}]"),
        ),
        ("root/misc.yaml", &child(&host, "misc", "path: misc")),
        ("db/a.yaml", &map("db", "1")),
        ("db/b.yaml", &map("moved", "1")),
        ("web/a.yaml", &map("web", "1")),
        ("misc/a.yaml", &map("misc", "1")),
    ]);
    site.add_root(&host, "");
    let uids = || workstation.ok("skep get cm/db cm/moved -o jsonpath='{..uid}'");
    let before = uids();
    workstation.ok("git -C work rm -qr root/db.yaml db");
    site.commit(&[("misc/b.yaml", &map("moved", "2"))]);
    workstation.refuses(
        "skep app sync root --timeout 90s",
        "default/db is dropped by its parent",
    );
    workstation.has_maps("db=1 misc=1 moved=2 web=1");

    // As the rollback of a bundle does, this brings back the revision that the child has installed.
    workstation.ok("git -C work reset -q --hard HEAD~");
    site.sync_root("db misc root web");
    workstation.has_maps("db=1 misc=1 moved=1 web=1");
    workstation.prints(
        "skep get app db -o jsonpath='{.spec.objects[*].name}'",
        &["db moved"],
    );
    assert_eq!(uids(), before);
}
