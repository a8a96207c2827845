//! Chooses the shim that a container shares with others: docs/decisions/0045-containers-share-shims.md

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    time::Duration,
};

use skep_agent_node::{
    inventory::Run,
    spec::{ContainerLabels, label},
};
use skep_agent_runtime::{Container, RunState};
use skep_sys::Locked;
use tokio::time::Instant;

/// The fewest shims of a namespace that take new containers. Each starts one container at a time.
const OPEN_MIN: u32 = 4;

/// Bounds the containers that end with one shim, and keeps it below 1,024 open files.
const MEMBERS_MAX: usize = 64;

/// Containers of different workloads get a further shim once each has this many.
const MEMBERS_MIN: usize = 8;

/// How long a placed container may be missing from the engine's lists, while it is created.
const CREATION_MAX: Duration = Duration::from_secs(180);

/// A start or a stop that takes this much longer than expected makes its shim a suspect.
const CALL_MARGIN: Duration = Duration::from_secs(5);

/// The shared shims, and the calls that wait for any shim.
#[derive(Default)]
pub(crate) struct Shims {
    /// Rebuilt from the containers' labels.
    members: Mutex<BTreeMap<Group, Members>>,
    /// The shims that get no new members, because they hang.
    closed: Mutex<BTreeSet<Group>>,
    /// For each start or stop in progress: its pod's uid, and when it is overdue.
    calls: Mutex<Vec<(String, Instant)>>,
}

/// A start or a stop in progress.
pub(crate) struct Call<'a> {
    shims: &'a Shims,
    entry: (String, Instant),
}

/// The pods with an overdue start or stop, and the shared shims on which they are placed.
pub(super) struct Overdue {
    pods: BTreeSet<String>,
    groups: BTreeSet<Group>,
}

/// A shared shim: its namespace and its number.
type Group = (String, u32);

type Members = BTreeMap<RunKey, Member>;

/// A run of a container, whose id is not known yet when it is placed.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RunKey {
    pod_uid: String,
    container: String,
    attempt: u32,
}

struct Member {
    workload: String,
    /// When it was placed or last listed.
    seen: Instant,
}

impl Shims {
    /// Returns the number of the container's shim in its namespace, and records it in the labels.
    pub(crate) fn place(&self, labels: &mut BTreeMap<String, String>, workload: &str) -> Option<u32> {
        let (namespace, run) = identify(labels)?;
        let mut shims = self.members.locked();
        let none = Members::new();
        let closed = self.closed.locked().clone();
        let open = (0..=u32::MAX)
            .filter(|number| !closed.contains(&(namespace.clone(), *number)))
            .map(|number| (number, shims.get(&(namespace.clone(), number)).unwrap_or(&none)))
            .filter(|(_, members)| members.len() < MEMBERS_MAX || members.contains_key(&run));
        // Further shims open several at once: a single empty one would get all new containers.
        let (last, _) = open.clone().nth(OPEN_MIN as usize - 1)?;
        let end = (last + 1).next_multiple_of(OPEN_MIN);
        let (number, _) = open
            .take_while(|(number, _)| *number < end)
            .min_by_key(|(_, members)| cost(members, &run, workload))?;
        shims
            .entry((namespace, number))
            .or_default()
            .insert(run, Member::of(workload));
        labels.insert(label::SHIM.to_owned(), format!("{number}/{workload}"));
        Some(number)
    }

    /// Records a start or a stop in a pod, which is expected to take this long, until the result is dropped.
    pub(crate) fn call(&self, pod_uid: &str, expected: Duration) -> Call<'_> {
        let entry = (pod_uid.to_owned(), Instant::now() + expected + CALL_MARGIN);
        self.calls.locked().push(entry.clone());
        Call { shims: self, entry }
    }

    pub(super) fn overdue(&self) -> Overdue {
        let mut calls = self.calls.locked().clone();
        calls.retain(|(_, due)| *due <= Instant::now());
        let pods = BTreeSet::from_iter(calls.into_iter().map(|(pod_uid, _)| pod_uid));
        let shims = self.members.locked();
        let awaited = shims
            .iter()
            .filter(|(_, members)| members.keys().any(|run| pods.contains(&run.pod_uid)));
        let groups = awaited.map(|(group, _)| group.clone()).collect();
        Overdue { pods, groups }
    }

    /// Sets the shims that get no new members.
    pub(super) fn close(&self, groups: BTreeSet<Group>) {
        *self.closed.locked() = groups;
    }

    /// Forgets a container that has ended.
    pub(super) fn remove(&self, labels: &BTreeMap<String, String>) {
        if let Some(((namespace, run), (number, _))) = identify(labels).zip(placement(labels))
            && let Some(members) = self.members.locked().get_mut(&(namespace, number))
        {
            members.remove(&run);
        }
    }

    /// Takes the engine's complete list.
    pub(super) fn resync(&self, containers: &[Container]) {
        for Container { labels, state, .. } in containers {
            if matches!(state, RunState::Exited { .. }) {
                self.remove(labels);
            } else if let Some(((namespace, run), (number, workload))) =
                identify(labels).zip(placement(labels))
            {
                self.members
                    .locked()
                    .entry((namespace, number))
                    .or_default()
                    .insert(run, Member::of(workload));
            }
        }
        self.members.locked().retain(|_, members| {
            members.retain(|_, member| member.seen.elapsed() < CREATION_MAX);
            !members.is_empty()
        });
    }
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        let mut calls = self.shims.calls.locked();
        if let Some(index) = calls.iter().position(|entry| *entry == self.entry) {
            calls.swap_remove(index);
        }
    }
}

impl Overdue {
    /// True if one of the calls may be waiting for the shim of this container.
    pub(super) fn may_wait_for(&self, run: &Run) -> bool {
        self.pods.contains(&run.pod_uid) || group_of(run).is_some_and(|group| self.groups.contains(&group))
    }
}

impl Member {
    fn of(workload: &str) -> Self {
        Self {
            workload: workload.to_owned(),
            seen: Instant::now(),
        }
    }
}

/// `None` for a container with a shim of its own.
pub(super) fn group_of(run: &Run) -> Option<Group> {
    let (namespace, placement) = run.shared_shim.as_ref()?;
    Some((namespace.clone(), parse(placement)?.0))
}

/// Keeps a pod together, then replicas apart, then the shims few and even.
fn cost(members: &Members, run: &RunKey, workload: &str) -> (bool, usize, usize) {
    let lacks_pod = members.keys().all(|other| other.pod_uid != run.pod_uid);
    let replicas = members.values().filter(|member| member.workload == workload);
    let load = if members.is_empty() {
        MEMBERS_MIN
    } else {
        members.len()
    };
    (lacks_pod, replicas.count(), load)
}

/// The container's namespace and key.
fn identify(labels: &BTreeMap<String, String>) -> Option<(String, RunKey)> {
    let labels = ContainerLabels::parse(labels)?;
    let run = RunKey {
        pod_uid: labels.pod_uid,
        container: labels.container_name,
        attempt: labels.attempt,
    };
    Some((labels.pod_namespace, run))
}

/// The shim's number and the workload.
fn placement(labels: &BTreeMap<String, String>) -> Option<(u32, &str)> {
    parse(labels.get(label::SHIM)?)
}

fn parse(placement: &str) -> Option<(u32, &str)> {
    let (number, workload) = placement.split_once('/')?;
    Some((number.parse().ok()?, workload))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Places a container of the pod `WORKLOAD-REPLICA`.
    fn place(shims: &Shims, workload: &str, replica: usize, name: &str) -> (u32, Container) {
        let pod = format!("{workload}-{replica}");
        let labels = [
            (label::POD_UID, pod.as_str()),
            (label::POD_NAME, &pod),
            (label::CONTAINER_KIND, "app"),
            (label::CONTAINER_NAME, name),
        ];
        let mut container = Container {
            labels: labels
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into(),
            ..Container::default()
        };
        (shims.place(&mut container.labels, workload).unwrap(), container)
    }

    fn sizes(shims: &Shims) -> Vec<usize> {
        shims.members.locked().values().map(Members::len).collect()
    }

    #[test]
    fn replicas_are_spread_and_no_shim_is_overfilled() {
        let shims = Shims::default();
        let numbers = Vec::from_iter((0..1000).map(|replica| place(&shims, "web", replica, "main").0));
        assert_eq!(numbers[..5], [0, 1, 2, 3, 0]);
        assert!(numbers.windows(2).all(|pair| pair[0] != pair[1]), "{numbers:?}");
        assert_eq!(sizes(&shims).len(), 16);
        assert_eq!(sizes(&shims).iter().max(), Some(&MEMBERS_MAX));
    }

    #[test]
    fn a_few_workloads_share_one_shim() {
        let shims = Shims::default();
        for workload in ["web", "db", "cache"] {
            place(&shims, workload, 0, "main");
            place(&shims, workload, 0, "sidecar");
        }
        assert_eq!(sizes(&shims), [6]);
    }

    #[test]
    fn a_restarted_agent_replaces_a_replica_away_from_the_others() {
        let before = Shims::default();
        let containers = [0, 1, 2].map(|replica| place(&before, "web", replica, "main").1);
        let shims = Shims::default();
        shims.resync(&containers);
        shims.remove(&containers[1].labels);
        assert_eq!(
            [3, 4].map(|replica| place(&shims, "web", replica, "main").0),
            [1, 3]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_container_that_was_never_created_is_forgotten() {
        let shims = Shims::default();
        place(&shims, "web", 0, "main");
        shims.resync(&[]);
        assert_eq!(sizes(&shims), [1]);
        tokio::time::advance(CREATION_MAX).await;
        shims.resync(&[]);
        assert!(sizes(&shims).is_empty());
    }
}
