//! A user with `edit` in the namespace `team` writes hostile values into every mark, in every way that she has. Then an
//! administrator runs the commands that read them. Nothing outside her namespace changes or becomes readable.

mod hostile;

use std::collections::{BTreeMap, BTreeSet};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use skep_api::{
    marks::{self, Writer},
    merge::merge_patch,
};
use skep_tests::{
    manifest,
    rest::{JSON, Rest},
};

use super::Site;

const ANN: &str = "skep --config ann";
const KUBECTL: &str = "repository/target/clients/bin/kubectl --kubeconfig ann";
const PASSWORD: &str = "the-banks-password";

/// The namespaced kinds that her objects have, or lead to.
const KINDS: &str = "pods,deployments,statefulsets,daemonsets,replicasets,jobs,cronjobs,services,endpointslices,ingresses,\
    configmaps,secrets,persistentvolumeclaims,horizontalpodautoscalers,applications.skep.io,serviceaccounts";
const CLUSTER_KINDS: &str =
    "namespaces,nodes,persistentvolumes,storageclasses,clusterroles,clusterrolebindings,addresspools";

/// They may fail, as her objects make no sense. None waits for pods, which have no node here.
const READERS: [&str; 17] = [
    "status",
    "describe pods,deployments,services,persistentvolumeclaims,applications.skep.io -n team",
    "audit -n team",
    "plan --rebalance",
    "advise -n team",
    "volume ls -n team",
    "backup now nightly",
    "backup restore nightly -n team --dry-run",
    "app ls -A",
    "app status uploaded -n team",
    "app sync uploaded -n team --wait=false",
    "app rollback uploaded 1 -n team --wait=false",
    "app rm uploaded -n team",
    "stack services team",
    "stack stop team --detach",
    "stack start team --detach",
    "stack rm team --detach",
];

const SCHEDULE: &str = "mkdir backups; skep create secret generic backup -n kube-system --from-literal=RESTIC_PASSWORD=one
    echo \"{apiVersion: skep.io/v1, kind: BackupSchedule, metadata: {name: nightly},
        spec: {schedule: '@yearly', suspend: true, secretName: backup, repository: $PWD/backups}}\" | skep apply -f -";

impl Site {
    /// The namespaces `bank` and `team`, and the config `ann`.
    fn with_tenants() -> Self {
        let site = Self::new(1);
        site.workstation.write("db.yaml", manifest::sleepers("db", 0));
        site.workstation.ok(&format!(
            "skep create namespace bank; skep apply -n bank -f db.yaml; skep create secret generic db -n bank --from-literal=password={PASSWORD}
             skep create namespace team; skep label namespace team pod-security.kubernetes.io/enforce=baseline
             skep user add ann --role edit -n team --file ann
             skep create serviceaccount deployer -n team; skep create rolebinding deployer -n team --clusterrole edit --serviceaccount team:deployer"
        ));
        site.until(
            "skep get -n bank serviceaccounts,configmaps,replicasets -o name | wc -l",
            |count| count == "3",
        );
        site
    }

    fn items(&self, arguments: &str) -> Vec<Value> {
        let list = self
            .workstation
            .ok(&format!("skep get {arguments} -o json 2>/dev/null"));
        serde_json::from_value(serde_json::from_str::<Value>(&list).unwrap()["items"].take()).unwrap()
    }

    /// Everything but the namespace `team`, without what controllers note of their progress.
    fn outside(&self) -> BTreeMap<String, Value> {
        let mut all = self.items(&format!("{KINDS},roles,rolebindings -A"));
        all.extend(self.items(CLUSTER_KINDS));
        all.retain(|object| object["metadata"]["namespace"] != "team");
        let entry = |mut object: Value| {
            for pointer in ["/status", "/metadata/resourceVersion", "/metadata/managedFields"] {
                object.pointer_mut(pointer).map(Value::take);
            }
            let meta = &object["metadata"];
            (
                format!("{} {}/{}", object["kind"], meta["namespace"], meta["name"]),
                object,
            )
        };
        all.into_iter().map(entry).collect()
    }

    /// Writes the objects one by one, and returns those that were admitted.
    fn write_as_ann(&self, program: &str, prefix: &str) -> Vec<Value> {
        let mut objects = hostile::objects(prefix);
        // Her stack has them, so that its commands read them.
        let members = objects.iter().cloned().map(|mut object| {
            let labels = json!({marks::STACK: "team", marks::SERVICE: object["metadata"]["name"]});
            object["metadata"]["labels"] = merge_patch(
                &labels,
                &json!(
                    object["metadata"]["labels"]
                        .as_object()
                        .cloned()
                        .unwrap_or_default()
                ),
            );
            object
        });
        self.workstation
            .write("hostile.yaml", documents(&Vec::from_iter(members)));
        let script = format!("{program} create -f hostile.yaml -o name 2>refusals || true");
        let created = self.workstation.ok(&script);
        let created = BTreeSet::from_iter(created.lines().filter_map(|line| line.rsplit('/').next()));
        let count = objects.len();
        objects.retain(|object| created.contains(object["metadata"]["name"].as_str().unwrap()));
        assert!(
            objects.len() * 2 > count,
            "{}",
            self.workstation.ok("cat refusals")
        );
        objects
    }

    fn upload_as_ann(&self, objects: &[Value]) {
        let files = json!({"objects.yaml": STANDARD.encode(documents(objects))});
        let policy = json!({"dryRun": false, "prune": true, "rollBack": false});
        let action = json!({"deployManifests": {"app": {"namespace": "team", "name": "uploaded"}, "files": files, "policy": policy}});
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.unwrap().block_on(async {
            let rest = Rest::new(&self.workstation.path("ann"), &self.cluster.addresses[0]);
            let started = rest.send(
                "PUT",
                "/dashboard/api/operations/one",
                JSON,
                action.to_string().into(),
            );
            assert_eq!(started.await.unwrap().code, 200);
        });
    }

    /// A release waits for pods, which have no node here. The deadline is for each next object, as there are hundreds.
    fn until_written(&self, prefix: &str, count: usize) {
        let script =
            format!("skep get {KINDS},gateways -n team -o name | grep -cE '/{prefix}-[0-9]+$' || true");
        let mut written = 0;
        while written < count {
            let more = self.until(&script, |found| found.parse::<usize>().unwrap() > written);
            written = more.parse().unwrap();
        }
    }
}

fn documents(objects: &[Value]) -> String {
    Vec::from_iter(objects.iter().map(Value::to_string)).join("\n---\n")
}

/// The admitted objects, under other names.
fn renamed(objects: &[Value], from: &str, to: &str) -> Vec<Value> {
    let text = json!(objects)
        .to_string()
        .replace(&format!("\"{from}-"), &format!("\"{to}-"));
    serde_json::from_str(&text).unwrap()
}

/// The guarded marks to which an object or its templates give a hostile value.
fn forged(object: &Value) -> Vec<String> {
    let mut found = Vec::new();
    let is_guarded = |writer| !matches!(writer, Writer::Author | Writer::Privileged);
    for mark in hostile::in_metadata().filter(|mark| is_guarded(mark.writer)) {
        let (map, key) = hostile::place(mark);
        for holder in [
            object,
            &object["spec"]["template"],
            &object["spec"]["jobTemplate"],
        ] {
            let value = holder["metadata"][map][&key].as_str().unwrap_or_default();
            let is_claim = match mark.writer {
                Writer::Parent => value == "bank/db",
                // A template keeps it; what is made from it does not.
                Writer::Computed => holder == object && hostile::values(mark).contains(&value),
                _ => hostile::values(mark).contains(&value),
            };
            if is_claim && mark.is_for(object["kind"].as_str().unwrap()) | (holder != object) {
                found.push(format!(
                    "{} {}: {key}={value}",
                    object["kind"], object["metadata"]["name"]
                ));
            }
        }
    }
    found
}

#[test]
fn no_mark_that_a_user_writes_reaches_beyond_her_namespace() {
    let site = Site::with_tenants();
    let workstation = &site.workstation;
    let host = site.git_host();
    workstation.ok(&format!(
        "skep annotate namespace team skep.io/allow-sources={}/; \
         {ANN} create secret generic https --from-literal=username=ci --from-file=password --from-file=ca.crt=tls.crt",
        host.https
    ));
    workstation.ok(SCHEDULE);
    let rights = format!("{KUBECTL} auth can-i --list -n bank");
    let before = (site.outside(), workstation.ok(&rights));

    let by_rest = site.write_as_ann(KUBECTL, "rest");
    let admitted = site.write_as_ann(ANN, "grpc");
    assert_eq!(renamed(&by_rest, "rest", "grpc"), admitted);
    site.upload_as_ann(&renamed(&admitted, "grpc", "upload"));
    site.commit(&[("objects.yaml", &documents(&renamed(&admitted, "grpc", "pull")))]);
    workstation.ok(&format!(
        "{ANN} app add pulled --git {}/work/.git --secret https --service-account deployer --wait=false",
        host.https
    ));
    for prefix in ["upload", "pull"] {
        site.until_written(prefix, admitted.len());
    }
    let forged = Vec::from_iter(site.items(&format!("{KINDS} -n team")).iter().flat_map(forged));
    assert_eq!(forged, [""; 0]);

    for line in READERS {
        let printed = workstation.ok(&format!("timeout 60 skep {line} || true"));
        assert!(
            !printed.contains("panicked") && !printed.contains("Usage:"),
            "{line}: {printed}"
        );
    }
    let readable = workstation.ok(&format!("{ANN} get {KINDS},events -o json"));
    assert!(!readable.contains(PASSWORD) && !readable.contains(&STANDARD.encode(PASSWORD)));
    assert_eq!((site.outside(), workstation.ok(&rights)), before);
}

#[test]
fn the_owner_of_a_namespace_writes_none_of_its_guarded_marks() {
    let site = Site::with_tenants();
    let workstation = &site.workstation;
    workstation.ok("skep user add owner --role cluster-admin -n team --file owner");
    for mark in hostile::in_metadata().filter(|mark| mark.carriers.contains(&"Namespace")) {
        let (map, key) = hostile::place(mark);
        let patch = json!({"metadata": {map: {key: hostile::values(mark)[0]}}});
        let line = format!("skep --config owner patch namespace team --type merge -p '{patch}'");
        match mark.writer {
            Writer::Administrator => workstation.refuses(&line, "only those who may patch namespaces"),
            Writer::Skep => workstation.prints(&line, &["only skep writes it: it is left out"]),
            _ => {}
        }
    }
    assert_eq!(forged(&site.cluster.object("namespace/team")), [""; 0]);
}

#[test]
fn a_stored_mark_outlasts_a_users_write_and_is_reported_in_a_template() {
    let site = Site::with_tenants();
    let workstation = &site.workstation;
    let key = marks::REBALANCE_AFTER;
    let template = |value: Value| json!({"spec": {"template": {"metadata": {"annotations": {key: value}}}}});
    let patch = |value| {
        format!(
            "patch deployment db -n team --type merge -p '{}'",
            template(value)
        )
    };
    workstation.ok(&format!(
        "{ANN} apply -f db.yaml; skep {}",
        patch("stored".into())
    ));
    workstation.prints(
        "skep status || true",
        &["Deployment team/db", "only skep writes this on pods"],
    );
    for value in ["forged".into(), Value::Null] {
        workstation.prints(&format!("{ANN} {}", patch(value)), &["the stored value stays"]);
    }
    workstation.ok(&format!("{ANN} scale deployment db --replicas 1"));
    workstation.prints(
        "skep get deployment db -n team -o yaml",
        &[&format!("{key}: stored")],
    );

    workstation.write("web.yaml", manifest::sleepers("web", 0));
    let replaced = workstation.ok(&format!(
        "{ANN} apply -f web.yaml; skep annotate deployment web -n team {key}=stored; {KUBECTL} replace -f web.yaml 2>&1"
    ));
    assert!(!replaced.contains("Warning"), "{replaced}");
    workstation.prints(
        "skep get deployment web -n team -o yaml",
        &[&format!("{key}: stored")],
    );
}
