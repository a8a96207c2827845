//! Rehearsals on a generated site. `tests::images::bundle::office` compares the answers with a real one.

use serde_json::{Value, json};
use skep_api::{Application, ApplicationObject, ApplicationSource, Kind, Object, ObjectKey, SourceStatus};
use skep_deploy_bundle::Image;
use skep_deploy_pull_plan::site::{Room, SiteReport};
use skep_image_registry::Platform;
use skep_simulator::Rehearsal;
use skep_state::State;
use skep_test_kit::{node, start};

use super::*;
use crate::{
    copy::{Contents, Logs},
    gate::{CopyStamp, Published},
};

fn till(memory: &str, replicas: i32) -> Value {
    let container = json!({"name": "till", "image": "till:1", "resources": {"requests": {"memory": memory}}});
    let template = json!({"metadata": {"labels": {"app": "till"}}, "spec": {"containers": [container]}});
    let spec =
        json!({"replicas": replicas, "selector": {"matchLabels": {"app": "till"}}, "template": template});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "till", "namespace": "shop"}, "spec": spec})
}

fn release(objects: &[Value]) -> Release {
    Release {
        parts: vec![Part {
            application: None,
            objects: Some(objects.to_vec()),
        }],
        ..Release::default()
    }
}

/// One node with 1 GiB, on which the release [`Shop::RUNNING`] runs.
struct Shop {
    further: Vec<Value>,
    app: Application,
    report: SiteReport,
}

impl Shop {
    const RUNNING: &str = "600Mi";

    fn new() -> Self {
        let mut app = Application::default();
        app.metadata.namespace = "shop".into();
        app.metadata.name = "shop".into();
        app.spec.source = Some(ApplicationSource {
            service_account_name: "puller".into(),
            channel: "https://office".into(),
            ..ApplicationSource::default()
        });
        app.spec
            .objects
            .push(ApplicationObject::new(Kind::Deployment, "shop", "till"));
        app.status.source = Some(SourceStatus::default());
        let mut report = SiteReport::default();
        report.details.room = Some(Room {
            download_bytes: 1000,
            image_bytes: Some(1000),
        });
        let rbac = "rbac.authorization.k8s.io/v1";
        let rules = json!([{"apiGroups": ["", "apps", "batch"], "resources": ["*"], "verbs": ["*"]}]);
        let role =
            json!({"apiVersion": rbac, "kind": "ClusterRole", "metadata": {"name": "pull"}, "rules": rules});
        let subjects = json!([{"kind": "ServiceAccount", "namespace": "shop", "name": "puller"}]);
        let binding = json!({"apiVersion": rbac, "kind": "ClusterRoleBinding", "metadata": {"name": "pull"}, "subjects": subjects, "roleRef": {"kind": "ClusterRole", "name": "pull"}});
        Self {
            further: vec![role, binding],
            app,
            report,
        }
    }

    fn answer(&self, new: &Release) -> String {
        let mut machine = node("m1").memory("1Gi").build();
        "amd64".clone_into(&mut machine.status.node_info.architecture);
        let mut site = Rehearsal::of(
            &State::from_objects(1, [machine.into(), self.app.clone().into()]),
            start(),
        );
        site.apply(&till(Self::RUNNING, 1)).unwrap();
        assert_eq!(site.wait(), []);
        let objects = site.state().all_objects().map(|object| Object::clone(object));
        let further = self
            .further
            .iter()
            .map(|document| Object::from_value(document.clone()).unwrap());
        let state = State::from_objects(site.state().revision(), objects.chain(further));
        let stage = Stage {
            contents: &Contents {
                state,
                logs: Logs::default(),
                gaps: Vec::new(),
            },
            application: &ObjectKey::new("shop", "shop"),
            time: start(),
            report: &self.report,
            running: Some(&release(&[till(Self::RUNNING, 1)])),
        };
        match play(new, &stage) {
            Fit::Fits => "fits".to_owned(),
            Fit::Unknown(why) => format!("unknown: {why}"),
            Fit::Fails(reasons) => Vec::from_iter(reasons).join("; "),
        }
    }
}

#[test]
fn a_rolling_update_needs_room_beside_the_old_pod_and_a_hook_beside_all() {
    let shop = Shop::new();
    let answer = |objects: &[Value]| shop.answer(&release(objects));
    assert_eq!(answer(&[till(Shop::RUNNING, 1)]), "fits");
    assert_eq!(answer(&[till("400Mi", 1)]), "fits");
    assert_eq!(
        answer(&[till("724Mi", 1)]),
        "lacks 300 MiB of memory for deployment/till in shop"
    );
    let mut recreated = till("724Mi", 1);
    recreated["spec"]["strategy"] = json!({"type": "Recreate"});
    assert_eq!(answer(&[recreated]), "fits");
    let mut template = till("500Mi", 1)["spec"]["template"].clone();
    template["metadata"] = json!({});
    template["spec"]["restartPolicy"] = "Never".into();
    let hook = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate"}, "spec": {"template": template}});
    assert_eq!(
        answer(&[till("100Mi", 1), hook]),
        "lacks 76 MiB of memory for job/migrate in shop"
    );
}

#[test]
fn a_pod_needs_the_secrets_and_keys_that_it_names() {
    let answer = |reference: Value| {
        let mut user = till("100Mi", 1);
        user["spec"]["template"]["spec"]["containers"][0]["env"] =
            json!([{"name": "A", "valueFrom": {"secretKeyRef": reference}}]);
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}, "stringData": {"pw": "x"}});
        Shop::new().answer(&release(&[user, secret]))
    };
    assert_eq!(answer(json!({"name": "login", "key": "pw"})), "fits");
    assert_eq!(
        answer(json!({"name": "login", "key": "wp", "optional": true})),
        "fits"
    );
    assert_eq!(
        answer(json!({"name": "login", "key": "wp"})),
        "has no key wp in secret/login in shop"
    );
    assert_eq!(
        answer(json!({"name": "other", "key": "pw"})),
        "unknown: has no secret/other in shop yet, which a pod needs"
    );
}

#[test]
fn an_image_needs_the_architecture_of_its_node_and_room_on_the_disks() {
    let answer = |architecture, size, bytes| {
        let image = Image {
            name: "till:1".parse().unwrap(),
            digest: Default::default(),
            size,
            platforms: [Platform::linux(architecture)].into(),
            attachments: 0,
            origin: String::new(),
        };
        Shop::new().answer(&Release {
            images: vec![image],
            bytes,
            ..release(&[till("100Mi", 1)])
        })
    };
    assert_eq!(answer("amd64", 200, 200), "fits");
    assert_eq!(answer("arm64", 200, 200), "needs till:1 for amd64");
    assert_eq!(
        answer("amd64", 300, 300),
        "unknown: may lack the disk space to unpack the images"
    );
    assert_eq!(
        answer("amd64", 1100, 1100),
        "lacks the disk space for the download; lacks the disk space for the images"
    );
}

#[test]
fn a_claim_that_the_release_drops_and_an_object_beyond_the_account_fail() {
    let mut shop = Shop::new();
    shop.app.spec.objects.push(ApplicationObject::new(
        Kind::PersistentVolumeClaim,
        "shop",
        "sales",
    ));
    let class = json!({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "tills"}, "value": 5});
    assert_eq!(
        shop.answer(&release(&[till("100Mi", 1), class])),
        "does not let system:serviceaccount:shop:puller write priorityclass/tills; would no longer use the claim shop/sales"
    );
}

#[test]
fn what_the_office_cannot_see_does_not_fit() {
    let good = || release(&[till("100Mi", 1)]);
    let answer = |change: fn(&mut Shop)| {
        let mut shop = Shop::new();
        change(&mut shop);
        shop.answer(&good())
    };
    let hook = |shop: &mut Shop| {
        shop.further.push(json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": "guard"}}));
    };
    let mut with_unrendered_part = good();
    with_unrendered_part.parts.push(Part::default());
    let custom = json!({"apiVersion": "example.com/v1", "kind": "Database", "metadata": {"name": "sales"}});
    let answers = [
        answer(hook),
        answer(|shop| shop.app.spec.source.as_mut().unwrap().values_secret_name = "own".into()),
        answer(|shop| shop.report.revision = "later".into()),
        answer(|shop| shop.report.details.room = None),
        Shop::new().answer(&with_unrendered_part),
        Shop::new().answer(&release(&[till("100Mi", 1), custom])),
    ];
    expect_test::expect![[r"
        unknown: fits without its ValidatingWebhookConfiguration, which is not rehearsed
        unknown: fits without its own values, which the office does not see
        unknown: has a copy from before its last release
        unknown: has not reported its free space
        unknown: renders a part of the release itself
        unknown: fits without the effects of database/sales in shop, which only its operator knows"]]
    .assert_eq(&answers.join("\n"));
}

#[test]
fn a_claim_of_another_size_is_unknown() {
    let claim = |size: &str| {
        let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}});
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "sales", "namespace": "shop"}, "spec": spec, "status": {"phase": "Bound"}})
    };
    let mut shop = Shop::new();
    shop.further.push(claim("1Gi"));
    assert_eq!(shop.answer(&release(&[claim("1Gi")])), "fits");
    assert_eq!(
        shop.answer(&release(&[claim("2Gi")])),
        "unknown: may be unable to resize persistentvolumeclaim/sales in shop"
    );
}

#[test]
fn a_report_alone_tells_of_a_newer_release_and_of_another_key() {
    let at = |seconds| Some(Time::from_secs(seconds));
    let plan = Plan {
        releases: vec![Published {
            revision: "shop-2".into(),
            created: at(2),
            ..Published::default()
        }],
        ..Plan::default()
    };
    let mut site = Site::default();
    site.report.revision = "shop-2".into();
    let unknown = |reason: &str| Some(Fit::Unknown(reason.to_owned()));
    assert!(matches!(
        by_report(&plan, &site, at(1), |_| true),
        Some(Fit::Fails(_))
    ));
    assert_eq!(
        by_report(&plan, &site, at(3), |_| false),
        unknown("shares no copy")
    );
    site.report.details.keys.push("AAAA".into());
    assert_eq!(
        by_report(&plan, &site, at(3), |_| true),
        unknown("shares no copy")
    );
    assert_eq!(
        by_report(&plan, &site, at(3), |_| false),
        unknown("shares no copy, and trusts another key")
    );
    site.copy = Some(CopyStamp::default());
    assert_eq!(by_report(&plan, &site, at(3), |_| true), None);
}
