//! Waves, hooks and dependencies. There is no node: a test ends the pods of Jobs, and scales a Deployment down to make it ready.

use super::{SearchPath, Site, deployment, map};

/// The objects that a sync of `order.yaml` by Argo CD 3.4.3 leaves, in the order of their creation.
const ORDER_OF_ARGO_CD: &str = "i-helm-pre h-pre g-early f-plain e-both d-two c-ten a-post b-helm-post";

pub(super) fn in_wave(wave: i32, manifest: &str) -> String {
    annotated(&format!("argocd.argoproj.io/sync-wave: '{wave}'"), manifest)
}

fn annotated(annotations: &str, manifest: &str) -> String {
    manifest.replacen(
        "metadata: {",
        &format!("metadata: {{annotations: {{{annotations}}}, "),
        1,
    )
}

fn job(name: &str, annotations: &str) -> String {
    let manifest = format!(
        "---\n{{apiVersion: batch/v1, kind: Job, metadata: {{{name}}}, spec: {{backoffLimit: 0, \
         template: {{spec: {{restartPolicy: Never, containers: [{{name: job, image: absent}}]}}}}}}}}\n"
    );
    annotated(annotations, &manifest)
}

impl Site {
    /// Waits for the pod of a Job, and gives it this phase.
    fn end_job(&self, prefix: &str, phase: &str) {
        let pod = format!(
            "skep get pods --field-selector status.phase=Pending -o name | sed -n '/^pod.{prefix}/p'"
        );
        self.until(&pod, |name| name.starts_with("pod/"));
        self.workstation.ok(&format!(
            r#"skep patch $({pod}) --subresource status --type merge -p '{{"status": {{"phase": "{phase}"}}}}'"#
        ));
    }

    fn job_uids(&self) -> String {
        self.workstation
            .ok("skep get jobs -o jsonpath='{.items[*].metadata.uid}'")
    }

    /// As a restore does.
    fn lose_status(&self, app: &str) {
        self.set(app, r#"{"suspend": true}"#);
        self.reports(app, "Suspended");
        self.workstation.ok(&format!(
            r#"skep patch app {app} --subresource status --type merge -p '{{"status": null}}'"#
        ));
        self.set(app, r#"{"suspend": null}"#);
    }

    fn restart(&mut self) {
        self.cluster.servers[0].kill();
        self.cluster
            .start_server(0, &SearchPath(self.programs.path().display().to_string()));
        self.cluster.wait_for_voters(1);
    }
}

#[test]
fn each_way_of_installing_has_the_order_of_argo_cd() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.commit(&[("order.yaml", include_str!("order.yaml"))]);
    workstation.bundle("shop", include_str!("order.yaml"), "");
    let listing = r#"skep get cm -l test=order -o jsonpath='{range .items[*]}{.metadata.resourceVersion} {.metadata.name}{"\n"}{end}' \
        | sort -n | cut -d ' ' -f 2 | xargs"#;
    for install in [
        "skep bundle install shop.bundle",
        "skep fleet apply -f manifests.yaml --all --app shop",
        &format!("skep app add shop --git {}/work/.git --secret https", host.https),
    ] {
        workstation.ok(&format!(
            "{install}; skep app sync shop; skep app diff shop; skep wait app/shop --for=condition=Ready"
        ));
        assert_eq!(workstation.ok(listing).trim(), ORDER_OF_ARGO_CD, "{install}");
        workstation.ok("skep app rm shop");
        assert_eq!(workstation.ok(listing).trim(), "");
    }
}

#[test]
fn a_hook_runs_once_through_a_restart_a_waiting_wave_and_self_healing() {
    let mut site = Site::new(1);
    let mut host = site.git_host();
    let manifests = [
        job("name: migrate", "argocd.argoproj.io/hook: PreSync"),
        map("first", "1"),
        deployment(1).replace("replicas: 1, ", ""),
        in_wave(1, &map("second", "1")),
        job(
            "generateName: smoke-",
            "argocd.argoproj.io/hook: PostSync, argocd.argoproj.io/hook-delete-policy: HookSucceeded",
        ),
    ];
    site.commit(&[("all.yaml", &manifests.concat())]);
    site.follow(&host, "shop --self-heal");
    site.until("skep get jobs", |jobs| jobs.contains("migrate"));
    let migration = site.job_uids();
    site.restart();
    site.workstation.has_maps("");
    site.end_job("migrate", "Succeeded");
    site.reports("shop", "wave 0 waits for deployment/web");
    site.lose_status("shop");
    site.reports("shop", "wave 0 waits for deployment/web");
    site.workstation.has_maps("first=1");
    assert_eq!(site.job_uids(), migration);

    host.switch_off();
    site.workstation.ok("skep delete job migrate");
    site.restart();
    site.workstation.ok("skep scale deployment web --replicas 0");
    site.end_job("smoke", "Succeeded");
    host.switch_on();
    site.reaches("shop", "Synced");
    site.lose_status("shop");
    site.reaches("shop", "Synced");
    site.workstation.ok("skep delete cm second");
    site.gets_maps("first=1 second=1");
    site.workstation.ok("skep app sync shop");
    assert_eq!(site.job_uids(), "");
}

#[test]
fn a_failed_hook_of_manifests_or_a_chart_runs_again_only_for_a_sync() {
    for is_chart in [false, true] {
        let site = Site::new(1);
        let host = site.git_host();
        if is_chart {
            site.workstation.chart("work/shop", "1.0.0", "");
        }
        site.commit(&[("shop/templates/all.yaml", &map("a", "1"))]);
        site.follow(&host, "shop --path shop");
        site.reaches("shop", "Synced");
        let mut next = map("a", "2") + &job("name: migrate", "helm.sh/hook: pre-upgrade");
        if !is_chart {
            next += &annotated("argocd.argoproj.io/hook: SyncFail", &map("alarm", "1"));
        }
        site.commit(&[("shop/templates/all.yaml", &next)]);
        site.end_job("migrate", "Failed");
        site.reaches("shop", "Rejected");
        site.workstation
            .has_maps(if is_chart { "a=1" } else { "a=1 alarm=1" });
        let failed = site.job_uids();
        site.commit(&[("README.md", "hello")]);
        site.reaches("shop", "Rejected");
        assert_eq!(site.job_uids(), failed);
        site.workstation.ok("skep app sync shop --wait=false");
        site.end_job("migrate", "Succeeded");
        site.gets_maps("a=2");
    }
}

#[test]
fn a_commit_ends_the_wait_for_a_broken_one_which_is_rolled_back_if_no_release_follows() {
    let site = Site::new(1);
    let host = site.git_host();
    site.commit(&[("a.yaml", &(map("a", "1") + &deployment(1)))]);
    site.follow(&host, "shop --rollback-on-failure");
    // The first release has nothing to go back to.
    site.reaches("shop", "Synced");
    for next in [map("a", "3"), "no: manifest".to_owned()] {
        site.commit(&[("a.yaml", &(map("a", "broken") + &deployment(1)))]);
        site.gets_maps("a=broken");
        site.commit(&[("a.yaml", &next)]);
        site.gets_maps("a=3");
    }
}

#[test]
fn an_application_waits_for_its_dependency_at_each_commit() {
    let site = Site::new(1);
    let workstation = &site.workstation;
    let host = site.git_host();
    site.commit(&[("db/a.yaml", &map("db", "1")), ("web/a.yaml", &map("web", "1"))]);
    let add = format!(
        "skep app add --git {}/work/.git --secret https --interval 1h",
        host.https
    );
    workstation.refuses(
        &format!("{add} web --path web --depends-on db"),
        "there is no application db in default",
    );
    workstation.refuses(&format!("{add} db --path db --depends-on web"), "db -> web -> db");
    site.set("db", r#"{"dependsOn": null}"#);
    site.reaches("web", "Synced");
    site.commit(&[
        ("db/a.yaml", &(map("db", "2") + &deployment(1))),
        ("web/a.yaml", &map("web", "2")),
    ]);
    workstation.ok("skep app sync web --wait=false");
    site.reaches("db", "Synced");
    site.reaches("web", "DependencyNotReady");
    workstation.has_maps("db=2 web=1");
    workstation.ok("skep scale deployment web --replicas 0");
    site.gets_maps("db=2 web=2");
}
