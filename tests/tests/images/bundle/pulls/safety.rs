//! The objects that a pull must not delete, and the values that it must not reveal.

use super::{Site, deployment, map};

#[test]
fn a_pull_prunes_once_its_release_is_healthy() {
    let site = Site::new(1);
    let host = site.git_host();
    site.commit(&[
        ("a.yaml", &map("old", "1")),
        ("notes/b.yaml", "no: manifest"),
        (".sourceignore", "\u{feff}notes/\r\n"),
    ]);
    site.workstation.ok(&format!(
        "skep app add shop --git {}/work/.git --secret https --interval 1h",
        host.https
    ));
    site.commit(&[("a.yaml", &(map("new", "2") + &deployment(1)))]);
    site.workstation.ok("skep app sync shop --wait=false");
    site.reports("shop", &site.workstation.ok("git -C work rev-parse HEAD")[..12]);
    site.workstation.has_maps("new=2 old=1");
    site.workstation.ok("skep scale deployment web --replicas 0");
    site.gets_maps("new=2");
}

#[test]
fn two_applications_exchange_their_objects_in_one_commit() {
    let site = Site::new(1);
    let host = site.git_host();
    let workstation = &site.workstation;
    site.commit(&[("one/m.yaml", &map("a", "1")), ("two/m.yaml", &map("b", "1"))]);
    for app in ["one", "two"] {
        workstation.ok(&format!(
            "skep app add {app} --path {app} --git {}/work/.git --secret https --interval 1h",
            host.https
        ));
    }
    let uids = || workstation.ok("skep get cm a b -o jsonpath='{.items[*].metadata.uid}'");
    let before = uids();
    site.commit(&[("one/m.yaml", &map("b", "2")), ("two/m.yaml", &map("a", "2"))]);
    workstation.ok("skep app sync one; skep app sync two");
    workstation.has_maps("a=2 b=2");
    assert_eq!(uids(), before);
    let hook = map("hook", "1").replace("metadata: {", "metadata: {annotations: {helm.sh/hook: test}, ");
    site.commit(&[
        ("one/m.yaml", &(map("c", "3") + &hook)),
        ("two/m.yaml", "no: manifest"),
    ]);
    workstation.ok("skep app sync one");
    workstation.has_maps("a=2 b=2 c=3");
    workstation.prints(
        "skep get events -o json",
        &[
            "configmap/hook is not applied",
            "nothing is pruned, as the path of the application two",
        ],
    );
    workstation.ok("skep app rm one");
    workstation.has_maps("a=2");
}

#[test]
fn a_value_that_a_chart_rejects_reaches_no_status_event_or_log() {
    let site = Site::new(1);
    let host = site.git_host();
    let workstation = &site.workstation;
    workstation.chart("work", "1.0.0", r#"{{ fail (print "weak: " .Values.password) }}"#);
    site.commit(&[]);
    workstation.ok("skep create secret generic own --from-literal=values.yaml='password: Till-4711'");
    workstation.refuses(
        &format!(
            "skep app add shop --git {}/work/.git --secret https --values-secret own",
            host.https
        ),
        "weak: ***",
    );
    let visible =
        workstation.ok("skep get applications.skep.io,events -o json") + &site.cluster.servers[0].log();
    assert!(!visible.contains("Till-4711"), "{visible}");
}
