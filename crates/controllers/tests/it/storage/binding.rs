//! Which volume and node a claim gets, and why it gets none.

use expect_test::expect;
use serde_json::json;
use skep_api::{
    Condition, Node, ObjectKey, PersistentVolume, PersistentVolumeClaim as Claim, Pod, VolumeData, well_known,
};

use super::{Store, claim, key, object};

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
        pod third: 0/2 nodes fit: 1 is cordoned, 1 is not a; the data of claim shared is on node a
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
fn claims_that_cannot_be_served_report_why() {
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
fn a_claim_for_one_pod_is_taken_from_a_pod_of_lower_priority_only_by_one_that_can_run() {
    let mut store = Store::new();
    let running = |store: &mut Store| {
        store.run();
        let pods = store.led.state.pods_mounting(&key::<Claim>("low"));
        Vec::from_iter(pods.map(|pod| pod.metadata.name.clone()))
    };
    store.used("low", "1Gi", "accessModes: [ReadWriteOncePod]");
    store.run();
    store.pod("equal", "low", "");
    store.pod("patient", "low", "priority: 5, preemptionPolicy: Never");
    store.pod("misfit", "low", "priority: 7, nodeSelector: {disk: none}");
    assert_eq!(running(&mut store), ["low"]);
    store.pod("high", "low", "priority: 9");
    assert_eq!(running(&mut store), ["high"]);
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
fn an_external_provisioner_gets_a_request_for_a_volume_on_the_chosen_node() {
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
