//! Claims, volumes and snapshots under the controllers and the scheduler.

mod csi;

use expect_test::{Expect, expect};
use serde_json::json;
use skep_api::{
    Condition, ConditionStatus, Event, Node, Object, ObjectKey, OwnerReference, PersistentVolume,
    PersistentVolumeClaim as Claim, Pod, Resource, STORAGE, Secret, StatefulSet, VolumeData, VolumeSnapshot,
    well_known,
};
use skep_controllers::admission;
use skep_state::{Change, DeleteOptions};
use skep_testkit::{node, quantity, secret};

use crate::{
    moving::Led,
    sim::{Sim, manifest as object},
};

/// Nodes `a` and `b` with disks of 100 GiB, the default class `local`, and the class `manual` without a provisioner.
struct Store {
    led: Led,
    /// Claims and snapshots whose data a node was told to erase.
    erased: Vec<String>,
}

fn key<K: Resource>(name: &str) -> ObjectKey {
    ObjectKey::new(if K::KIND.namespaced() { "default" } else { "" }, name)
}

fn claim(name: &str, size: &str, more: &str) -> Object {
    let modes = if more.contains("accessModes") {
        ""
    } else {
        "accessModes: [ReadWriteOnce],"
    };
    object(&format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}}},
        spec: {{{modes} resources: {{requests: {{storage: {size}}}}}, {more}}}}}"
    ))
}

impl Store {
    fn new() -> Self {
        let mut store = Self {
            led: Led::new(),
            erased: Vec::new(),
        };
        for name in ["a", "b"] {
            let mut node: Node = node(name).pods(1000).build();
            node.status.storage_drivers = vec!["skep.io/local".to_owned()];
            node.status
                .capacity
                .insert("ephemeral-storage".to_owned(), quantity("100Gi"));
            store.led.create(node);
        }
        store.class(
            "local, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}",
            "skep.io/local, allowVolumeExpansion: true",
        );
        store.class(
            "manual",
            "kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer",
        );
        store
    }

    fn class(&mut self, name: &str, provisioner: &str) {
        self.led.create(object(&format!("{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: {name}}}, provisioner: {provisioner}}}")));
    }

    fn volume(&mut self, name: &str, size: &str, node: &str) {
        let nodes = json!(skep_api::NodeSelector::of_names(vec![node.to_owned()]));
        self.led.create(object(&format!(
            "{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: {name}}},
            spec: {{storageClassName: manual, accessModes: [ReadWriteOnce], capacity: {{storage: {size}}},
            local: {{path: /mnt}}, nodeAffinity: {{required: {nodes}}}}}}}"
        )));
    }

    fn pod(&mut self, name: &str, claim: &str, more: &str) {
        self.led.create(object(&format!("{{apiVersion: v1, kind: Pod, metadata: {{name: {name}}}, spec: {{containers: [{{name: c, image: c}}],
            volumes: [{{name: v, persistentVolumeClaim: {{claimName: {claim}}}}}], {more}}}}}")));
    }

    /// A claim and a pod of this name.
    fn used(&mut self, name: &str, size: &str, more: &str) {
        self.led.create(claim(name, size, more));
        self.pod(name, name, "");
    }

    fn set(&mut self, policy: &str) {
        self.led.create(object(&format!("{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db}}, spec: {{replicas: 2,
            selector: {{matchLabels: {{app: db}}}}, template: {{spec: {{containers: [{{name: c, image: c}}]}}}},
            persistentVolumeClaimRetentionPolicy: {{{policy}}}, volumeClaimTemplates: [{{metadata: {{name: data}},
            spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}]}}}}")));
        self.run();
    }

    fn delete<K: Resource>(&mut self, name: &str) {
        let change = Change::delete(
            self.led.state.object(K::KIND, &key::<K>(name)).unwrap(),
            DeleteOptions::default(),
        );
        self.led.apply(vec![change]).remove(0).unwrap();
    }

    /// Runs controllers and agents until they rest, and checks that a new leader finds nothing to do.
    fn run(&mut self) {
        for _ in 0..6 {
            self.led.advance(2);
            self.report();
        }
        let revision = self.led.state.revision();
        self.led.new_leader();
        self.led.advance(1);
        // These warnings are counted again.
        let is_repeated = |object: &Object| {
            Event::from_object(object)
                .is_some_and(|event| ["FailedAttachVolume", "FailedRegistration"].contains(&&*event.reason))
        };
        let mut changes = self.led.state.changes_since(revision).unwrap();
        let missed = changes.find(|change| !change.after.as_deref().is_some_and(is_repeated));
        assert!(missed.is_none(), "a controller has missed a change: {missed:?}");
    }

    fn report(&mut self) {
        let state = self.led.state.clone();
        for mut volume in state
            .list::<Node>(None)
            .flat_map(|node| state.volumes_on(&node.metadata.name))
            .cloned()
        {
            if volume.status.data == VolumeData::Erasing {
                self.erased.push(volume.holder().unwrap().1.name);
                volume.status.data = VolumeData::Erased;
            } else {
                (volume.status.data, volume.status.capacity) = (VolumeData::Provisioned, Some(volume.size()));
            }
            self.led.apply(vec![Change::update_status(volume)]);
        }
    }

    fn check(&mut self, expected: &Expect) {
        self.run();
        let state = &self.led.state;
        let claims = state.list::<Claim>(None).map(|claim| {
            let volume = state.volume_of(claim).map(|volume| {
                format!(
                    "{} {} ",
                    volume.provided_size(),
                    volume.manager().unwrap_or(&volume.metadata.name)
                )
            });
            format!(
                "claim {}: {:?} {}{}",
                claim.metadata.name,
                claim.status.phase,
                volume.unwrap_or_default(),
                claim.waits_for().unwrap_or_default()
            )
        });
        let others = state
            .list::<PersistentVolume>(None)
            .filter(|volume| !volume.status.message.is_empty());
        let others = others.map(|volume| {
            format!(
                "volume of {}: {}",
                volume.holder().unwrap().1.name,
                volume.status.message
            )
        });
        let pods = state.list::<Pod>(None).map(|pod| {
            let why =
                Condition::find(&pod.status.conditions, "PodScheduled").map_or("", |found| &found.message);
            format!("pod {}: {}{why}", pod.metadata.name, pod.spec.node_name)
        });
        let lines = claims
            .chain(others)
            .chain(pods)
            .chain(self.erased.iter().map(|name| format!("erased {name}")));
        expected.assert_eq(
            &lines
                .map(|line| line.trim_end().to_owned() + "\n")
                .collect::<String>(),
        );
    }
}

#[test]
fn a_volume_follows_its_first_pod_and_later_pods_follow_the_volume() {
    let mut store = Store::new();
    store.used("shared", "1Gi", "");
    store.pod("second", "shared", "");
    store.led.create(claim("unused", "1Gi", ""));
    store.led.create(claim("preset", "1Gi", ""));
    store.pod("preset", "preset", "nodeName: b");
    store.run();
    store
        .led
        .edit::<Node>(&key::<Node>("a"), |node| node.spec.unschedulable = true);
    store.pod("third", "shared", "");
    store.check(&expect![[r#"
        claim preset: Bound 1Gi b
        claim shared: Bound 1Gi a
        claim unused: Pending its volume is chosen when the first pod that uses it is scheduled
        pod preset: b
        pod second: a
        pod shared: a
        pod third: 0/2 nodes fit: 1 is cordoned, 1 does not match its node affinity (metadata.name=a); the data of claim shared is on node a
    "#]]);
}

#[test]
fn a_moving_claim_leaves_the_node_of_its_pods_if_its_class_has_to() {
    let mut store = Store::new();
    store.led.edit::<Node>(&key::<Node>("b"), |node| {
        node.metadata.labels.insert("disk".to_owned(), "fast".to_owned());
    });
    store.class(
        "fast",
        "skep.io/local, allowedTopologies: [{matchLabelExpressions: [{key: disk, values: [fast]}]}]",
    );
    let mut moving = claim("data", "1Gi", "storageClassName: fast");
    let annotations = [
        ("skep.io/moving-from", "local/1Gi"),
        ("skep.io/from-backup", "true"),
    ];
    moving.meta_mut().annotations = annotations
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into();
    store.pod("data", "data", "nodeName: a");
    let mut misspelt = moving.clone();
    "misspelt".clone_into(&mut misspelt.meta_mut().name);
    let node = ("volume.kubernetes.io/selected-node".to_owned(), "c".to_owned());
    misspelt.meta_mut().annotations.extend([node]);
    store.led.create(moving);
    store.led.create(misspelt);
    store.run();
    assert_eq!(store.led.state.volumes_on("b").count(), 1);
    let misspelt = store.led.state.get::<Claim>(&key::<Claim>("misspelt"));
    assert!(
        misspelt
            .unwrap()
            .waits_for()
            .unwrap()
            .contains("there is no ready node c")
    );
}

#[test]
fn existing_volumes_go_to_one_claim_each() {
    let mut store = Store::new();
    for (name, size, node) in [("large", "9Gi", "a"), ("small", "2Gi", "a"), ("tiny", "1Mi", "b")] {
        store.volume(name, size, node);
    }
    for name in ["one", "three", "two"] {
        store.used(name, "1Gi", "storageClassName: manual");
    }
    store.check(&expect![[r#"
        claim one: Bound 2Gi small
        claim three: Bound 9Gi large
        claim two: Pending no volume matches (volume tiny has 1Mi of the 1Gi requested), and class manual provisions no volumes: create one
        pod one: a
        pod three: a
        pod two: claim two: no volume matches (volume tiny has 1Mi of the 1Gi requested), and class manual provisions no volumes: create one
    "#]]);
}

#[test]
fn claims_that_cannot_be_served_say_why() {
    let mut store = Store::new();
    store.used("huge", "1Ti", "");
    store.led.create(claim("cloud", "1Gi", "storageClassName: gp2"));
    store.led.create(claim("named", "1Gi", "volumeName: nothing"));
    store.pod("typo", "nothing", "");
    store.check(&expect![[r#"
        claim cloud: Pending there is no storage class gp2 (classes: local, manual)
        claim huge: Pending 1Ti is more than the whole disk of node b (102400Mi): request less
        claim named: Pending there is no volume nothing
        pod huge: claim huge: 1Ti is more than the whole disk of node a (102400Mi): request less
        pod typo: claim nothing: it does not exist
    "#]]);
}

#[test]
fn access_modes_hold_among_pods_that_come_at_once() {
    let mut store = Store::new();
    store.class("nfs", "skep.io/nfs, parameters: {server: nas, share: /x}");
    for (name, mode) in [
        ("many", "ReadWriteMany"),
        ("node", "ReadWriteOnce"),
        ("pod", "ReadWriteOncePod"),
    ] {
        store.used(
            name,
            "1Gi",
            &format!("storageClassName: nfs, accessModes: [{mode}]"),
        );
        store.pod(&format!("{name}-2"), name, "");
    }
    store.check(&expect![[r#"
        claim many: Bound 1Gi a
        claim node: Bound 1Gi a
        claim pod: Bound 1Gi a
        pod many: a
        pod many-2: b
        pod node: a
        pod node-2: a
        pod pod: b
        pod pod-2: claim pod: pod pod uses it, and it is ReadWriteOncePod
    "#]]);
}

#[test]
fn only_a_properly_deleted_claim_erases_data() {
    let mut store = Store::new();
    store.class("kept", "skep.io/local, reclaimPolicy: Retain");
    for (name, class) in [
        ("deleted", "local"),
        ("forced", "local"),
        ("in-use", "local"),
        ("retained", "kept"),
    ] {
        store.used(name, "1Gi", &format!("storageClassName: {class}"));
    }
    store.run();
    let first = store
        .led
        .state
        .get::<Claim>(&key::<Claim>("deleted"))
        .unwrap()
        .spec
        .volume_name
        .clone();
    store.delete::<PersistentVolume>(&first);
    store.delete::<Claim>("in-use");
    for name in ["deleted", "forced", "retained"] {
        store.delete::<Claim>(name);
        store.delete::<Pod>(name);
    }
    store
        .led
        .edit::<Claim>(&key::<Claim>("forced"), |claim| claim.metadata.finalizers.clear());
    store.check(&expect![[r#"
        claim in-use: Bound 1Gi a it is deleted once pod in-use is gone
        volume of retained: its claim was deleted; the data is kept (Retain)
        volume of forced: its claim gave it up or was removed by force, so the data is kept
        pod in-use: a
        erased deleted
    "#]]);
}

#[test]
fn the_claim_of_a_removed_node_waits_for_a_person() {
    let mut store = Store::new();
    store.used("data", "1Gi", "");
    store.run();
    store.delete::<Pod>("data");
    store.run();
    store.delete::<Node>("a");
    store.pod("data", "data", "");
    store.check(&expect![[r#"
        claim data: Bound 1Gi a its data is on node a, which has left the cluster; if that is for good: skep volume lost data -n default
        pod data: claim data: its data is on node a, which has left the cluster; if that is for good: skep volume lost data -n default
    "#]]);
    store.led.edit::<Claim>(&key::<Claim>("data"), |claim| {
        claim.metadata.annotations.insert(
            well_known::ABANDONED_VOLUME.to_owned(),
            std::mem::take(&mut claim.spec.volume_name),
        );
    });
    store.check(&expect![[r#"
        claim data: Bound 1Gi b
        volume of data: its claim gave it up or was removed by force, so the data is kept
        pod data: b
    "#]]);
}

#[test]
fn the_claims_of_a_stateful_set_go_only_as_its_policy_says() {
    for (policy, erased) in [
        ("", ""),
        ("whenScaled: Delete", "data-db-1"),
        ("whenDeleted: Delete", "data-db-0 data-db-1"),
    ] {
        let mut store = Store::new();
        store.set(policy);
        store.delete::<Pod>("db-1");
        store.run();
        assert_eq!(store.erased, [""; 0], "a replaced pod keeps its claim");
        store
            .led
            .edit::<StatefulSet>(&key::<StatefulSet>("db"), |set| set.spec.replicas = 1);
        store.run();
        store.delete::<StatefulSet>("db");
        store.run();
        store.erased.sort();
        assert_eq!(store.erased.join(" "), erased, "{policy}");
    }
}

#[test]
fn a_larger_template_expands_claims_within_the_quota() {
    let mut store = Store::new();
    store.led.create(object(
        "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {requests.storage: 5Gi}}}",
    ));
    store.set("");
    store.led.edit::<StatefulSet>(&key::<StatefulSet>("db"), |set| {
        set.spec.volume_claim_templates[0]
            .spec
            .resources
            .requests
            .insert(STORAGE.to_owned(), quantity("3Gi"));
    });
    store.check(&expect![[r#"
        claim data-db-0: Bound 3Gi a
        claim data-db-1: Bound 1Gi b
        pod db-0: a
        pod db-1: b
    "#]]);
    let set = store
        .led
        .state
        .get::<StatefulSet>(&key::<StatefulSet>("db"))
        .unwrap();
    expect!["claim data-db-1 is forbidden: exceeded quota: q, requested: requests.storage=2Gi, used: requests.storage=4Gi, limited: requests.storage=5Gi"].assert_eq(&set.status.conditions[0].message);
}

#[test]
fn copies_are_made_on_the_node_of_their_source() {
    let mut store = Store::new();
    store.led.create(object(
        "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: monday},
        spec: {source: {persistentVolumeClaimName: data}}}",
    ));
    store.led.create(claim(
        "restored",
        "2Gi",
        "dataSource: {kind: VolumeSnapshot, name: monday}",
    ));
    store.led.create(claim(
        "clone",
        "3Gi",
        "dataSource: {kind: PersistentVolumeClaim, name: data}",
    ));
    store.led.create(claim(
        "small",
        "1Gi",
        "dataSource: {kind: PersistentVolumeClaim, name: data}",
    ));
    store.used("data", "2Gi", "");
    store.run();
    store.delete::<VolumeSnapshot>("monday");
    store.check(&expect![[r#"
        claim clone: Bound 3Gi a
        claim data: Bound 2Gi a
        claim restored: Bound 2Gi a
        claim small: Pending its dataSource data has 2Gi: request at least that
        pod data: a
        erased monday
    "#]]);
}

#[test]
fn a_snapshot_of_another_drivers_class_waits_and_says_why() {
    let mut store = Store::new();
    store.led.create(object(
        "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotClass, metadata: {name: other},
        driver: disks.example.com, deletionPolicy: Delete}",
    ));
    store.led.create(object(
        "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: monday},
        spec: {volumeSnapshotClassName: other, source: {persistentVolumeClaimName: data}}}",
    ));
    store.used("data", "2Gi", "");
    store.run();
    let state = &store.led.state;
    let snapshot = state
        .get::<VolumeSnapshot>(&key::<VolumeSnapshot>("monday"))
        .unwrap();
    let message = &snapshot.status.error.as_ref().unwrap().message;
    assert!(
        message.contains("`disks.example.com` of its class cannot copy this claim"),
        "{message}"
    );
}

#[test]
fn an_ephemeral_volume_goes_with_its_pod() {
    let mut store = Store::new();
    store.led.create(object("{apiVersion: v1, kind: Pod, metadata: {name: job}, spec: {containers: [{name: c, image: c}], volumes: [{name: tmp,
        ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}]}}"));
    store.check(&expect![[r#"
        claim job-tmp: Bound 1Gi a
        pod job: a
    "#]]);
    store.delete::<Pod>("job");
    store.check(&expect![[r#"
        erased job-tmp
    "#]]);
}

#[test]
fn a_limit_range_and_the_class_bound_the_size() {
    let mut store = Store::new();
    store.class("fixed", "skep.io/local");
    store.led.create(object(
        "{apiVersion: v1, kind: LimitRange, metadata: {name: r},
        spec: {limits: [{type: PersistentVolumeClaim, max: {storage: 2Gi}}]}}",
    ));
    store.used("data", "1Gi", "storageClassName: fixed");
    store.run();
    let mut larger = store
        .led
        .state
        .get::<Claim>(&key::<Claim>("data"))
        .unwrap()
        .clone();
    larger
        .spec
        .resources
        .requests
        .insert(STORAGE.to_owned(), quantity("3Gi"));
    let errors = admission::outlook(&store.led.state, &larger.into()).unwrap_err();
    expect![[r#"
        spec.resources.requests[storage]: maximum storage usage per PersistentVolumeClaim is 2Gi, but limit is 3Gi (limit range r)
        spec.resources.requests[storage]: storage class fixed needs `allowVolumeExpansion: true` for this
    "#]].assert_eq(
        &errors
            .iter()
            .map(|error| format!("{error}\n"))
            .collect::<String>(),
    );
}

#[test]
fn a_pod_with_a_local_volume_is_not_evicted_from_a_silent_node() {
    let (store, mut sim) = (Store::new(), Sim::new());
    for class in store.led.state.list::<skep_api::StorageClass>(None) {
        sim.create(class.clone());
    }
    for name in ["a", "b", "c"] {
        sim.status::<Node>(name, |node| {
            node.status.storage_drivers = vec!["skep.io/local".to_owned()];
        });
    }
    sim.create(claim("data", "1Gi", ""));
    sim.create(object("{apiVersion: apps/v1, kind: Deployment, metadata: {name: db}, spec: {selector: {matchLabels: {app: db}},
        template: {spec: {containers: [{name: c, image: c}], volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}}}}"));
    sim.advance(10);
    let before = sim.pods()[0].clone();
    sim.kubelet.dead.insert(before.spec.node_name.clone());
    sim.advance(1000);
    let pods: Vec<_> = sim
        .pods()
        .iter()
        .map(|pod| (pod.key(), pod.metadata.is_deleting()))
        .collect();
    assert_eq!(pods, [(before.key(), false)]);
    assert!(
        sim.get::<Claim>("data")
            .waits_for()
            .unwrap()
            .contains("which is not ready")
    );
}

#[test]
fn hundreds_of_claims_get_a_volume_each() {
    let mut store = Store::new();
    store.class("at-once", "skep.io/local, volumeBindingMode: Immediate");
    for index in 0..100 {
        store.volume(&format!("disk-{index}"), "1Gi", ["a", "b"][index % 2]);
        store.used(&format!("manual-{index}"), "1Gi", "storageClassName: manual");
        store.used(&format!("local-{index}"), "1Gi", "");
        store.led.create(claim(
            &format!("at-once-{index}"),
            "1Gi",
            "storageClassName: at-once",
        ));
    }
    store.run();
    let state = &store.led.state;
    assert_eq!(
        (
            state.unbound_claims().count(),
            state.unbound_pods().count(),
            state.unclaimed_volumes().count()
        ),
        (0, 0, 0)
    );
}

#[test]
fn a_set_owns_a_claim_beside_an_owner_that_is_no_controller() {
    let mut store = Store::new();
    store.led.create(secret("bundle").build());
    let bundle = store.led.state.get::<Secret>(&key::<Secret>("bundle")).unwrap();
    let mut data = claim("data-db-0", "1Gi", "");
    data.meta_mut().owner_references.push(OwnerReference {
        controller: None,
        ..OwnerReference::controller_of(Secret::KIND, &bundle.metadata)
    });
    store.led.create(data);
    store.set("whenDeleted: Delete");
    store.delete::<Secret>("bundle");
    store.run();
    let data = store.led.state.get::<Claim>(&key::<Claim>("data-db-0")).unwrap();
    assert!(!data.metadata.is_deleting());
    assert_eq!(data.metadata.controller().unwrap().name, "db");
}

#[test]
fn a_condition_of_another_program_stays_on_a_claim() {
    let mut store = Store::new();
    store.led.create(claim("data", "1Gi", ""));
    store.run();
    let stored = |store: &Store| {
        store
            .led
            .state
            .get::<Claim>(&key::<Claim>("data"))
            .unwrap()
            .clone()
    };
    let (mut data, own) = (
        stored(&store),
        Condition::new("BackedUp", ConditionStatus::True, "", ""),
    );
    data.status.conditions.push(own.clone());
    store.led.apply(vec![Change::update_status(data)]);
    store.pod("user", "data", "");
    store.run();
    assert_eq!(stored(&store).status.conditions, [own]);
}

#[test]
fn an_external_provisioner_is_asked_for_a_volume_on_the_chosen_node() {
    let mut store = Store::new();
    store.class(
        "ext",
        "example.com/disks, volumeBindingMode: WaitForFirstConsumer",
    );
    store.used("db", "1Gi", "storageClassName: ext");
    store.run();
    let meta = store
        .led
        .state
        .get::<Claim>(&key::<Claim>("db"))
        .unwrap()
        .metadata
        .clone();
    assert_eq!(
        meta.annotations["volume.kubernetes.io/storage-provisioner"],
        "example.com/disks"
    );
    assert_eq!(
        store.led.state.unbound_pods().count(),
        1,
        "the pod waits for the volume"
    );

    let node = &meta.annotations[well_known::SELECTED_NODE];
    let nodes = json!(skep_api::NodeSelector::of_names(vec![node.clone()]));
    store.led.create(object(&format!(
        "{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: made}}, spec: {{storageClassName: ext,
        accessModes: [ReadWriteOnce], capacity: {{storage: 1Gi}}, persistentVolumeReclaimPolicy: Recycle, hostPath: {{path: /mnt}},
        nodeAffinity: {{required: {nodes}}}, claimRef: {{namespace: default, name: db, uid: '{}'}}}}}}",
        meta.uid
    )));
    store.run();
    assert_eq!(store.led.state.pods_on(node).count(), 1);
    store.delete::<Pod>("db");
    store.delete::<Claim>("db");
    store.run();
    let made: &PersistentVolume = store.led.state.get(&ObjectKey::cluster("made")).unwrap();
    assert_eq!(
        (made.status.phase, made.status.data),
        (skep_api::VolumePhase::Released, VolumeData::Pending)
    );
}

#[test]
fn storage_that_skep_cannot_provide_is_bound_or_waited_for_but_never_imitated() {
    let mut store = Store::new();
    store.led.create(object(
        "{apiVersion: v1, kind: PersistentVolume, metadata: {name: ebs}, spec: {storageClassName: manual,
        accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: ebs.csi.aws.com, volumeHandle: v}}}",
    ));
    store.used("raw", "1Gi", "volumeMode: Block");
    store.used(
        "filled",
        "1Gi",
        "dataSourceRef: {apiGroup: example.com, kind: Backup, name: b}",
    );
    store.used("cloud", "1Gi", "volumeName: ebs");
    store.run();
    let state = &store.led.state;
    assert_eq!(
        (
            state.list::<PersistentVolume>(None).count(),
            state.unbound_claims().count()
        ),
        (1, 2)
    );
    for (name, why) in [
        ("raw", "no block devices"),
        ("filled", "needs a populator"),
        ("cloud", "the CSI driver ebs.csi.aws.com has not registered"),
    ] {
        let pod: &Pod = state.get(&key::<Pod>(name)).unwrap();
        let message = &Condition::find(&pod.status.conditions, "PodScheduled")
            .unwrap()
            .message;
        assert!(message.contains(why), "{message}");
    }
}
