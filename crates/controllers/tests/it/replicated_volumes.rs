//! Replicated volumes under the controllers and the scheduler, with nodes that make the requests of agents.

use expect_test::{Expect, expect};
use skep_api::{
    Condition, ConditionStatus, CopyDisk, CopyObservation, CopyState, Handover, Kind, Node,
    NodeConditionType, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod, ReclaimPolicy, StorageDriver,
    VolumeData, VolumeReplication, well_known,
};
use skep_state::{Change, DeleteOptions, Format, Verb};
use skep_test_kit::{node, quantity};
use skep_volume_replication::{Report, Request, arbiter};

use crate::{moving::Led, sim::manifest};

/// Nodes with DRBD and disks of 100 GiB, and the class `replicated`.
struct Cluster(Led);

impl Cluster {
    fn new(nodes: &[&str]) -> Self {
        let mut led = Led::new();
        led.apply(vec![Change::new(Verb::Raise(Format::newest("test")))]);
        for name in nodes {
            let mut node: Node = node(name).build();
            node.status.storage_drivers = [StorageDriver::Local, StorageDriver::Replicated]
                .map(|driver| driver.name().to_owned())
                .into();
            node.status
                .capacity
                .insert("ephemeral-storage".to_owned(), quantity("100Gi"));
            led.create(node);
        }
        led.create(manifest(
            "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: replicated}, provisioner: skep.io/replicated}",
        ));
        Self(led)
    }

    /// With the stateful set `db`, whose pod runs on `a`.
    fn with_database(nodes: &[&str]) -> Self {
        let mut cluster = Self::new(nodes);
        cluster.set("db", &["data"], "1Gi");
        cluster
    }

    fn set(&mut self, name: &str, claims: &[&str], size: &str) {
        let spec = format!(
            "{{storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: {size}}}}}}}"
        );
        let templates = Vec::from_iter(
            claims
                .iter()
                .map(|claim| format!("{{metadata: {{name: {claim}}}, spec: {spec}}}")),
        )
        .join(", ");
        self.0.create(manifest(&format!(
            "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: {name}}}, spec: {{selector: {{matchLabels: {{app: {name}}}}},
            template: {{spec: {{containers: [{{name: c, image: c}}]}}}}, volumeClaimTemplates: [{templates}]}}}}"
        )));
        self.run(12);
    }

    fn change_node(&mut self, name: &str, change: impl FnOnce(&mut Node)) {
        let mut node = self
            .0
            .state
            .get::<Node>(&ObjectKey::cluster(name))
            .unwrap()
            .clone();
        change(&mut node);
        self.0.apply(vec![Change::update_status(node)]);
    }

    fn set_ready(&mut self, name: &str, is_ready: bool) {
        let now = self.0.now();
        self.change_node(name, |node| {
            let ready = node
                .status
                .conditions
                .iter_mut()
                .find(|one| one.r#type == NodeConditionType::Ready)
                .unwrap();
            ready.status = if is_ready {
                ConditionStatus::True
            } else {
                ConditionStatus::Unknown
            };
            ready.last_transition_time = Some(now);
        });
        self.0.kubelet.dead.retain(|dead| dead != name);
        self.0.kubelet.dead.extend((!is_ready).then(|| name.to_owned()));
    }

    fn delete(&mut self, kind: Kind, name: &str) {
        let key = ObjectKey::new(if kind.namespaced() { "default" } else { "" }, name);
        let change = Change::delete(self.0.state.object(kind, &key).unwrap(), DeleteOptions::default());
        self.0.apply(vec![change]).remove(0).unwrap();
    }

    /// Deletes a Node, whose agent then registers it again.
    fn register_again(&mut self, name: &str) {
        let old = self
            .0
            .state
            .get::<Node>(&ObjectKey::cluster(name))
            .unwrap()
            .clone();
        self.0.kubelet.dead.insert(name.to_owned());
        self.delete(Kind::Node, name);
        self.run(3);
        self.0.create(Node {
            status: old.status,
            ..node(name).build()
        });
        self.0.kubelet.dead.remove(name);
    }

    fn volume(&self) -> PersistentVolume {
        self.0
            .state
            .list::<PersistentVolume>(None)
            .next()
            .unwrap()
            .clone()
    }

    /// The node goes on alone with the first volume, as the other one has lost its power; that one is still taken for ready.
    fn takes_over(&mut self, node: &str, lost: &str) {
        self.0.kubelet.dead.insert(lost.to_owned());
        let mut volume = self.volume();
        report(
            volume.status.replication.as_mut().unwrap(),
            node,
            Some(Request::Claim("1".to_owned())),
        );
        self.0.apply(vec![Change::update_status(volume)]);
    }

    fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.0.advance(1);
            for mut volume in Vec::from_iter(self.0.state.list::<PersistentVolume>(None).cloned()) {
                let before = volume.status.clone();
                if volume.status.data == VolumeData::Pending {
                    (volume.status.data, volume.status.capacity) =
                        (VolumeData::Provisioned, Some(volume.size()));
                } else if let Some(record) = &mut volume.status.replication {
                    self.answer(record);
                }
                if volume.status != before {
                    self.0.apply(vec![Change::update_status(volume)]);
                }
            }
        }
    }

    fn answer(&self, record: &mut VolumeReplication) {
        let is_alive = |node: &str| !self.0.kubelet.dead.contains(node);
        for copy in record
            .copies
            .clone()
            .into_iter()
            .filter(|copy| is_alive(&copy.node))
        {
            let is_primary = copy.node == record.primary;
            let is_connected = record
                .peer_of(&copy.node)
                .is_some_and(|peer| is_alive(&peer.node));
            let request = match record.handover {
                _ if copy.state == CopyState::Retired => {
                    (record.is_redundant() || record.active().next().is_none()).then_some(Request::Erased)
                }
                Handover::Planned if is_primary => Some(Request::Yield),
                Handover::Urgent if !is_primary => Some(Request::Claim("2".to_owned())),
                _ => (is_connected && !record.is_redundant()).then_some(Request::Synced),
            };
            report(record, &copy.node, request);
        }
    }

    fn check(&mut self, seconds: u64, expected: &Expect) {
        self.run(seconds);
        let state = &self.0.state;
        let claims = state.list::<PersistentVolumeClaim>(None).map(|claim| {
            let record = state.volume_of(claim).and_then(PersistentVolume::replication);
            let copies = record.iter().flat_map(|record| {
                let mark = |node: &str| if node == record.primary { "*" } else { "" };
                record
                    .copies
                    .iter()
                    .map(move |copy| format!("{}{} {}, ", copy.node, mark(&copy.node), copy.describe()))
            });
            format!(
                "{}: {}{}",
                claim.metadata.name,
                String::from_iter(copies),
                claim.waits_for().unwrap_or_default()
            )
        });
        let pods = state.list::<Pod>(None).map(|pod| {
            let why =
                Condition::find(&pod.status.conditions, "PodScheduled").map_or("", |found| &found.message);
            format!("pod {}: {}{why}", pod.metadata.name, pod.spec.node_name)
        });
        expected.assert_eq(&String::from_iter(
            claims
                .chain(pods)
                .map(|line| line.trim_end_matches([' ', ',']).to_owned() + "\n"),
        ));
    }
}

fn report(record: &mut VolumeReplication, node: &str, request: Option<Request>) {
    let observed = CopyObservation {
        address: format!("{node}:17000"),
        disk: CopyDisk::UpToDate,
        ..CopyObservation::default()
    };
    let epoch = record.epoch;
    arbiter::receive(
        record,
        node,
        Report {
            epoch,
            observed,
            request,
        },
    );
}

#[test]
fn the_volumes_of_a_pod_get_the_same_two_nodes() {
    let mut cluster = Cluster::new(&["a", "b", "c"]);
    cluster.set("db", &["data", "log"], "1Gi");
    cluster.check(
        1,
        &expect![[r#"
        data-db-0: a* current, b current
        log-db-0: a* current, b current
        pod db-0: a
    "#]],
    );
}

#[test]
fn a_claim_reports_what_the_nodes_lack() {
    Cluster::with_database(&["a"]).check(1, &expect![[r#"
        data-db-0: class replicated needs two nodes: add one with `skep invite`, or name the class local
        pod db-0: claim data-db-0: class replicated needs two nodes: add one with `skep invite`, or name the class local
    "#]]);
    let mut cluster = Cluster::new(&["a", "b"]);
    cluster.change_node("b", |node| node.status.storage_drivers.truncate(1));
    cluster.set("db", &["data"], "1Gi");
    cluster.check(1, &expect![[r#"
        data-db-0: class replicated needs two nodes, and node b lacks DRBD 8.4: install drbd-utils, and a kernel with the module drbd
        pod db-0: claim data-db-0: class replicated needs two nodes, and node b lacks DRBD 8.4: install drbd-utils, and a kernel with the module drbd
    "#]]);
}

#[test]
fn both_copies_take_disk_space() {
    let mut cluster = Cluster::new(&["a", "b"]);
    cluster.set("first", &["data"], "60Gi");
    cluster.set("second", &["data"], "60Gi");
    cluster.check(1, &expect![[r#"
        data-first-0: a* current, b current
        data-second-0: other volumes leave 40960Mi of the disk of node b: request less than 60Gi, or delete some
        pod first-0: a
        pod second-0: claim data-second-0: other volumes leave 40960Mi of the disk of node a: request less than 60Gi, or delete some
    "#]]);
}

#[test]
fn a_node_that_shuts_down_hands_over_its_volume_and_the_pod_follows() {
    let mut cluster = Cluster::with_database(&["a", "b"]);
    cluster.change_node("a", |node| {
        let mut conditions = node.status.conditions.iter_mut();
        let ready = conditions
            .find(|one| one.r#type == NodeConditionType::Ready)
            .unwrap();
        ready.status = ConditionStatus::False;
        ready.reason = Node::SHUTDOWN.to_owned();
    });
    cluster.run(8);
    assert_eq!(cluster.volume().replication().unwrap().primary, "b");
    let pod = cluster.0.state.list::<Pod>(None).next().unwrap();
    assert_eq!(pod.spec.node_name, "b");
}

#[test]
fn a_pod_follows_a_takeover_before_its_node_is_known_to_be_lost() {
    let mut cluster = Cluster::with_database(&["a", "b"]);
    cluster.takes_over("b", "a");
    cluster.check(3, &expect![[r#"
        data-db-0: a outdated, b* current, the copy on node a is outdated until node b reaches it at a:17000 (TCP)
        pod db-0: b
    "#]]);
    cluster.set_ready("a", true);
    cluster.check(
        3,
        &expect![[r#"
        data-db-0: a current, b* current
        pod db-0: b
    "#]],
    );
}

#[test]
fn the_volume_follows_a_drained_pod() {
    let mut cluster = Cluster::with_database(&["a", "b", "c"]);
    cluster
        .0
        .edit::<Node>(&ObjectKey::cluster("a"), |node| node.spec.unschedulable = true);
    cluster.delete(Kind::Pod, "db-0");
    cluster.check(
        10,
        &expect![[r#"
        data-db-0: a current, b* current
        pod db-0: b
    "#]],
    );
}

#[test]
fn a_node_that_is_not_ready_keeps_the_volume_while_its_pod_tolerates_that() {
    let mut cluster = Cluster::with_database(&["a", "b"]);
    cluster.set_ready("a", false);
    cluster.check(
        25,
        &expect![[r#"
        data-db-0: a* current, b current
        pod db-0: a
    "#]],
    );
    cluster.check(
        15,
        &expect![[r#"
        data-db-0: a outdated, b* current, it has one current copy: node a is not ready
        pod db-0: b
    "#]],
    );
}

#[test]
fn only_a_person_goes_on_with_an_outdated_copy() {
    let mut cluster = Cluster::with_database(&["a", "b"]);
    cluster.takes_over("a", "b");
    cluster.set_ready("a", false);
    cluster.set_ready("b", true);
    cluster.check(120, &expect![[r#"
        data-db-0: a* current, b outdated, its data is on node a, which is not ready, and the copy on node b is outdated; if that is for good: skep volume lost data-db-0 -n default
        pod db-0: a
    "#]]);
    let volume = cluster.volume();
    for (epoch, primary) in [(0, "a"), (volume.replication().unwrap().epoch, "b")] {
        cluster
            .0
            .edit::<PersistentVolume>(&volume.metadata.key(), |volume| {
                volume
                    .metadata
                    .annotations
                    .insert(well_known::USE_COPY.to_owned(), format!("{epoch}/b"));
            });
        cluster.run(3);
        assert_eq!(cluster.volume().home(), Some(primary));
    }
    cluster.check(
        1,
        &expect![[r#"
        data-db-0: a outdated, b* current, it has one current copy: node a is not ready
        pod db-0: b
    "#]],
    );
}

#[test]
fn a_copy_that_stays_away_is_rebuilt_and_the_old_one_erased_on_its_return() {
    let mut cluster = Cluster::with_database(&["a", "b", "c"]);
    cluster.takes_over("a", "b");
    cluster.set_ready("b", false);
    cluster.check(
        590,
        &expect![[r#"
        data-db-0: a* current, b outdated, it has one current copy: node b is not ready
        pod db-0: a
    "#]],
    );
    cluster.check(
        20,
        &expect![[r#"
        data-db-0: a* current, b retired, c current
        pod db-0: a
    "#]],
    );
    cluster.set_ready("b", true);
    cluster.check(
        3,
        &expect![[r#"
        data-db-0: a* current, c current
        pod db-0: a
    "#]],
    );
}

#[test]
fn the_last_copy_outlives_its_node_object_whether_the_primary_is_known_to_be_dead_or_not() {
    for is_known in [false, true] {
        let mut cluster = Cluster::with_database(&["a", "b"]);
        cluster.0.kubelet.dead.insert("a".to_owned());
        if is_known {
            cluster.set_ready("a", false);
        }
        cluster.register_again("b");
        cluster.0.advance(3);
        // A copy without a report would be created again.
        let volume = cluster.volume();
        let copy = volume.replication().unwrap().copy("b").unwrap();
        assert_eq!(copy.observed.disk, CopyDisk::UpToDate, "{is_known}");
    }
}

#[test]
fn a_node_that_registers_again_beside_a_live_primary_gets_a_current_copy() {
    let mut cluster = Cluster::with_database(&["a", "b"]);
    cluster.register_again("b");
    cluster.run(5);
    assert!(cluster.volume().replication().unwrap().is_redundant());
}

#[test]
fn the_next_volume_of_a_claim_keeps_retain_and_what_people_have_noted() {
    let mut cluster = Cluster::with_database(&["a", "b"]);
    let old = cluster.volume().metadata.key();
    cluster.0.edit::<PersistentVolume>(&old, |volume| {
        volume.spec.persistent_volume_reclaim_policy = ReclaimPolicy::Retain;
        volume
            .metadata
            .labels
            .insert("team".to_owned(), "till".to_owned());
        volume
            .metadata
            .annotations
            .insert(well_known::USE_COPY.to_owned(), "0/b".to_owned());
    });
    let claim = ObjectKey::new("default", "data-db-0");
    cluster.0.edit::<PersistentVolumeClaim>(&claim, |claim| {
        let name = std::mem::take(&mut claim.spec.volume_name);
        claim
            .metadata
            .annotations
            .insert(well_known::ABANDONED_VOLUME.to_owned(), name);
    });
    cluster.delete(Kind::Pod, "db-0");
    cluster.run(12);
    let new = cluster
        .0
        .state
        .volume_of(cluster.0.state.get(&claim).unwrap())
        .unwrap();
    assert_ne!(new.metadata.name, old.name);
    assert_eq!(new.spec.persistent_volume_reclaim_policy, ReclaimPolicy::Retain);
    assert_eq!(new.metadata.labels["team"], "till");
    assert!(!new.metadata.annotations.contains_key(well_known::USE_COPY));
}

#[test]
fn a_removed_node_is_replaced_at_once() {
    let mut cluster = Cluster::with_database(&["a", "b", "c"]);
    cluster.0.kubelet.dead.insert("a".to_owned());
    cluster.delete(Kind::Node, "a");
    cluster.check(
        10,
        &expect![[r#"
        data-db-0: b* current, c current
        pod db-0: b
    "#]],
    );
}

#[test]
fn a_volume_is_removed_once_both_copies_are_erased() {
    let mut cluster = Cluster::with_database(&["a", "b"]);
    cluster.set_ready("b", false);
    cluster.delete(Kind::StatefulSet, "db");
    cluster.delete(Kind::PersistentVolumeClaim, "data-db-0");
    cluster.run(10);
    assert_eq!(
        Vec::from_iter(
            cluster
                .volume()
                .replication()
                .unwrap()
                .copies
                .iter()
                .map(|copy| &copy.node)
        ),
        ["b"]
    );
    cluster.set_ready("b", true);
    cluster.run(3);
    assert_eq!(cluster.0.state.count(Kind::PersistentVolume), 0);
}
