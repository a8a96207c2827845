//! Chooses the shim that a container shares with others: docs/decisions/0045-containers-share-shims.md

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use skep_agent_node::spec::{ContainerLabels, label};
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

/// The members of each shim, by namespace and number. Rebuilt from the containers' labels.
#[derive(Default)]
pub(crate) struct Shims(Mutex<BTreeMap<(String, u32), Members>>);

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
        let mut shims = self.0.locked();
        let none = Members::new();
        let open = (0..=u32::MAX)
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

    /// Forgets a container that has ended.
    pub(super) fn remove(&self, labels: &BTreeMap<String, String>) {
        if let Some(((namespace, run), (number, _))) = identify(labels).zip(placement(labels))
            && let Some(members) = self.0.locked().get_mut(&(namespace, number))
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
                self.0
                    .locked()
                    .entry((namespace, number))
                    .or_default()
                    .insert(run, Member::of(workload));
            }
        }
        self.0.locked().retain(|_, members| {
            members.retain(|_, member| member.seen.elapsed() < CREATION_MAX);
            !members.is_empty()
        });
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
    let (number, workload) = labels.get(label::SHIM)?.split_once('/')?;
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
        shims.0.locked().values().map(Members::len).collect()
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
