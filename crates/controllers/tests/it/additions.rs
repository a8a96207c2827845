//! The fields that admission adds to new objects. The values are those of kube-apiserver 1.33, but for the time of the tolerations.

use serde_json::{Value, json};
use skep_api::{Job, Object, Pod};
use skep_test_kit::{job, replica_set};

use crate::sim::{Sim, manifest};

fn admitted(sim: &Sim, text: &str) -> Result<Value, String> {
    let mut object = manifest(text);
    skep_admission::object(&sim.state, &mut object).map_err(|errors| errors[0].to_string())?;
    let mut again = object.clone();
    skep_admission::object(&sim.state, &mut again).unwrap();
    assert_eq!(again, object, "admission is idempotent");
    Ok(object.to_value())
}

fn pod(spec: &str) -> String {
    format!("{{apiVersion: v1, kind: Pod, metadata: {{name: p}}, spec: {{{spec}}}}}")
}

#[test]
fn the_token_is_mounted_where_nothing_conflicts() {
    let sim = Sim::new();
    let spec = "volumes: [{name: s, secret: {secretName: s}}], containers: [{name: a, image: a},
        {name: b, image: b, volumeMounts: [{name: s, mountPath: run/secrets}]}]";
    let new = admitted(&sim, &pod(spec)).unwrap();
    let mounts = |index: usize| &new["spec"]["containers"][index]["volumeMounts"];
    let path = "/var/run/secrets/kubernetes.io/serviceaccount";
    assert_eq!(
        *mounts(0),
        json!([{ "name": "kube-api-access-token", "mountPath": path, "readOnly": true }])
    );
    assert_eq!(mounts(1).as_array().unwrap().len(), 1);
    let token = &new["spec"]["volumes"][1]["projected"]["sources"][0]["serviceAccountToken"];
    assert_eq!(*token, json!({ "expirationSeconds": 3607, "path": "token" }));
    let spec = &new["spec"];
    assert_eq!(
        json!([
            spec["priority"],
            spec["preemptionPolicy"],
            spec["serviceAccount"],
            new["status"]["qosClass"]
        ]),
        json!([0, "PreemptLowerPriority", "default", "BestEffort"])
    );
    let private = pod("automountServiceAccountToken: false, containers: [{name: a, image: a}]");
    assert_eq!(admitted(&sim, &private).unwrap()["spec"]["volumes"], Value::Null);
}

#[test]
fn pods_state_when_they_leave_a_lost_node_and_share_the_additions_in_memory() {
    let mut sim = Sim::new();
    sim.create(replica_set("web", 2));
    sim.advance(5);
    let [one, other]: [&Pod; 2] = sim.pods().try_into().unwrap();
    let limits: Vec<_> = one
        .spec
        .tolerations
        .iter()
        .map(|one| (&*one.key, one.toleration_seconds))
        .collect();
    assert_eq!(
        limits,
        [
            ("node.kubernetes.io/not-ready", Some(30)),
            ("node.kubernetes.io/unreachable", Some(30))
        ]
    );
    assert!(std::ptr::eq(&one.spec.volumes[0], &other.spec.volumes[0]));

    let read = |pod: &Pod| Object::from_value(Object::from(pod.clone()).to_value()).unwrap();
    let restored = skep_state::State::from_objects(1, [read(one), read(other)]);
    let pods: Vec<&Pod> = restored.list(None).collect();
    assert!(std::ptr::eq(&pods[0].spec.volumes[0], &pods[1].spec.volumes[0]));
    assert!(std::ptr::eq(
        &pods[0].spec.tolerations[0],
        &pods[1].spec.tolerations[0]
    ));
}

#[test]
fn label_keys_join_the_selectors_and_the_same_manifest_still_applies() {
    let text = "{apiVersion: v1, kind: Pod, metadata: {name: p, labels: {a: '1'}}, spec: {containers: [{name: a, image: a}],
        topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {}, matchLabelKeys: [a, b]}]}}";
    let live = admitted(&Sim::new(), text).unwrap();
    assert_eq!(
        live["spec"]["topologySpreadConstraints"][0]["labelSelector"],
        json!({ "matchExpressions": [{ "key": "a", "operator": "In", "values": ["1"] }] })
    );
    let [live, mut again] =
        [live, manifest(text).to_value()].map(|pod| serde_json::from_value::<Pod>(pod).unwrap());
    skep_admission::keep_additions(&live, &mut again);
    assert_eq!(
        again.spec.topology_spread_constraints,
        live.spec.topology_spread_constraints
    );
}

#[test]
fn switching_evictions_off_protects_older_pods() {
    let mut sim = Sim::new();
    sim.create(replica_set("web", 2));
    sim.advance(5);
    sim.settings.default_toleration = None;
    let lost = sim.pods()[0].spec.node_name.clone();
    sim.kubelet.dead.insert(lost);
    sim.advance(600);
    assert_eq!(sim.pods().len(), 2, "switching evictions off protects older pods");
}

#[test]
fn a_runtime_class_adds_overhead_and_placement() {
    let mut sim = Sim::new();
    let wanted = |more: &str| {
        pod(&format!(
            "runtimeClassName: kata, containers: [{{name: a, image: a}}], {more}"
        ))
    };
    assert!(
        admitted(&sim, &wanted(""))
            .unwrap_err()
            .contains(r#"pod rejected: RuntimeClass "kata" not found"#)
    );
    sim.create(manifest(
        "{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: kata}, handler: kata, overhead: {podFixed: {cpu: 10m}},
        scheduling: {nodeSelector: {vm: 'on'}, tolerations: [{key: vm, operator: Exists}]}}",
    ));
    let spec = &admitted(&sim, &wanted("")).unwrap()["spec"];
    assert_eq!(
        json!([
            spec["overhead"],
            spec["nodeSelector"],
            spec["tolerations"][0]["key"]
        ]),
        json!([{ "cpu": "10m" }, { "vm": "on" }, "vm"])
    );
    assert!(
        admitted(&sim, &wanted("nodeSelector: {vm: 'off'}"))
            .unwrap_err()
            .contains("conflict")
    );
    assert!(
        admitted(&sim, &wanted("overhead: {cpu: 1}"))
            .unwrap_err()
            .starts_with("spec.overhead")
    );
}

#[test]
fn an_ingress_gets_the_default_class() {
    let mut sim = Sim::new();
    sim.create(manifest(
        "{apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {controller: example.com/proxy},
        metadata: {name: other, annotations: {ingressclass.kubernetes.io/is-default-class: 'true'}}}",
    ));
    let ingress = "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: i},
        spec: {defaultBackend: {service: {name: web, port: {number: 80}}}}}";
    assert_eq!(
        admitted(&sim, ingress).unwrap()["spec"]["ingressClassName"],
        "other"
    );
}

#[test]
fn a_claim_gets_its_finalizer() {
    let sim = Sim::new();
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: c},
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    assert_eq!(
        admitted(&sim, claim).unwrap()["metadata"]["finalizers"],
        json!(["kubernetes.io/pvc-protection"])
    );
}

#[test]
fn a_job_gets_its_labels() {
    let mut sim = Sim::new();
    let mut sum = job("sum").build();
    sum.metadata.labels.clear();
    sum.spec
        .template
        .metadata
        .labels
        .insert("team".into(), "shop".into());
    sim.create(sum);
    let meta = sim.get::<Job>("sum").metadata;
    assert_eq!(
        (&*meta.labels["team"], &*meta.labels["job-name"]),
        ("shop", "sum")
    );
    assert_eq!(meta.labels["batch.kubernetes.io/controller-uid"], meta.uid);
}

#[test]
fn the_controller_of_cert_manager_gets_no_lease() {
    let lease = |name: &str| {
        format!("{{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {{name: {name}}}}}")
    };
    let sim = Sim::empty();
    assert!(
        admitted(&sim, &lease("cert-manager-controller"))
            .unwrap_err()
            .contains("skep serves Certificates")
    );
    assert!(admitted(&sim, &lease("cert-manager-cainjector-leader-election")).is_ok());
}
