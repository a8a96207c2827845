//! Claims, volumes and snapshots under the controllers and the scheduler.

mod binding;
mod contents;
mod csi;
mod csi_claims;
mod lifecycle;

use expect_test::Expect;
use serde_json::json;
use skep_api::{
    Condition, Event, Node, Object, ObjectKey, PersistentVolume, PersistentVolumeClaim as Claim, Pod,
    Resource, VolumeData,
};
use skep_state::{Change, DeleteOptions};
use skep_test_kit::{node, quantity};

use crate::{moving::Led, sim::manifest as object};

/// Nodes `a` and `b` with disks of 100 GiB, the default class `local`, and the class `manual` without a provisioner.
struct Store {
    led: Led,
    /// Claims and snapshots whose data a node was instructed to erase.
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
