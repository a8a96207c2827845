//! Ranks pods for eviction, by the kubelet's rules. Pure.

use skep_agent_node::config::Signal;

use super::shortage::Shortage;

/// Pods with this priority or a higher one are critical and never evicted.
const CRITICAL: i32 = 2_000_000_000;

/// A pod's usage and requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PodUse {
    pub(super) uid: String,
    /// Namespace and name.
    pub(super) key: String,
    pub(super) priority: i32,
    /// Bytes requested for the pod as a whole.
    pub(super) memory_request: u64,
    pub(super) containers: Vec<ContainerUse>,
    /// Bytes in volumes that are deleted with the pod.
    pub(super) volume_bytes: u64,
    pub(super) volume_inodes: u64,
}

/// A container's usage and requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ContainerUse {
    pub(super) name: String,
    pub(super) memory_bytes: u64,
    pub(super) memory_request: u64,
    /// Its writable layer and its log.
    pub(super) disk_bytes: u64,
    pub(super) disk_request: u64,
    /// In its writable layer.
    pub(super) inodes: u64,
    pub(super) pids: u64,
}

impl PodUse {
    /// Usage and request of the resource of this signal.
    fn of(&self, signal: Signal) -> (u64, u64) {
        let sum =
            |part: fn(&ContainerUse) -> u64| self.containers.iter().map(part).fold(0, u64::saturating_add);
        match signal {
            Signal::MemoryAvailable => (
                sum(|c| c.memory_bytes),
                sum(|c| c.memory_request).max(self.memory_request),
            ),
            Signal::PidAvailable => (sum(|c| c.pids), 0),
            _ if signal.is_inodes() => (sum(|c| c.inodes).saturating_add(self.volume_inodes), 0),
            _ => (sum(|c| c.disk_bytes) + self.volume_bytes, sum(|c| c.disk_request)),
        }
    }
}

/// The pod to evict; `None` if no eviction would help.
///
/// On a disk, it is known beforehand what an eviction frees. Pods that hold little stay, and the others go only if that ends the
/// shortage. On a disk that is nearly full, a tenth of what is missing is worth it too.
pub(super) fn victim<'a>(pods: &'a [PodUse], short: &Shortage) -> Option<&'a PodUse> {
    let signal = short.signal;
    if !short.is_of_disk() {
        return first(pods, signal, 1);
    }
    let gains = candidates(pods, signal, short.gain_min()).map(|pod| pod.of(signal).0);
    let needed = short.missing() / if short.is_critical() { 10 } else { 1 };
    first(pods, signal, short.gain_min()).filter(|_| gains.fold(0, u64::saturating_add) >= needed)
}

fn candidates(pods: &[PodUse], signal: Signal, used_min: u64) -> impl Iterator<Item = &PodUse> {
    pods.iter()
        .filter(move |pod| pod.priority < CRITICAL && pod.of(signal).0 >= used_min)
}

/// Pods whose usage exceeds their requests come first, then those of the lowest priority, then those that
/// exceed their requests most.
fn first(pods: &[PodUse], signal: Signal, used_min: u64) -> Option<&PodUse> {
    candidates(pods, signal, used_min).min_by(|a, b| order(a, signal).cmp(&order(b, signal)))
}

/// The sort key; the smallest is evicted first. Process ids cannot be requested, so no pod exceeds its request.
fn order(pod: &PodUse, signal: Signal) -> (bool, i32, std::cmp::Reverse<i128>, &str) {
    let (used, requested) = pod.of(signal);
    let within = signal != Signal::PidAvailable && used <= requested;
    let beyond = i128::from(used) - i128::from(requested);
    (within, pod.priority, std::cmp::Reverse(beyond), &pod.key)
}

/// The message of an eviction, in the kubelet's words.
pub(super) fn message(pod: &PodUse, short: &Shortage) -> String {
    let signal = short.signal;
    let mut text = format!(
        "The node was low on resource: {}. Threshold quantity: {}, available: {}. ",
        signal.resource(),
        signal.shown(short.threshold),
        signal.shown(short.available)
    );
    for container in &pod.containers {
        let (used, requested) = match signal {
            Signal::MemoryAvailable => (container.memory_bytes, container.memory_request),
            Signal::PidAvailable => (container.pids, 0),
            _ if signal.is_inodes() => (container.inodes, 0),
            _ => (container.disk_bytes, container.disk_request),
        };
        if used > requested {
            text += &format!(
                "Container {} was using {}, request is {}, has larger consumption of {}. ",
                container.name,
                signal.shown(used),
                signal.shown(requested),
                signal.resource()
            );
        }
    }
    let in_volumes = if signal.is_inodes() {
        pod.volume_inodes
    } else {
        pod.volume_bytes
    };
    if short.is_of_disk() && in_volumes > 0 {
        let unit = if signal.is_inodes() { " inodes" } else { "" };
        text += &format!("Its volumes held {}{unit}. ", signal.shown(in_volumes));
    }
    text
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use expect_test::expect;
    use proptest::prelude::*;

    use super::*;

    const MIB: u64 = 1 << 20;

    fn pod(key: &str, priority: i32, used_mib: u64, requested_mib: u64) -> PodUse {
        PodUse {
            uid: key.to_owned(),
            key: key.to_owned(),
            priority,
            containers: vec![ContainerUse {
                name: "main".to_owned(),
                memory_bytes: used_mib * MIB,
                memory_request: requested_mib * MIB,
                disk_bytes: used_mib * MIB,
                disk_request: requested_mib * MIB,
                inodes: used_mib,
                pids: used_mib,
            }],
            ..PodUse::default()
        }
    }

    fn order_of(mut pods: Vec<PodUse>, signal: Signal) -> String {
        let mut names = Vec::new();
        while let Some(next) = first(&pods, signal, 1).map(|pod| pod.uid.clone()) {
            pods.retain(|pod| pod.uid != next);
            names.push(next);
        }
        names.join(" ")
    }

    #[test]
    fn usage_above_the_request_goes_before_priority_and_priority_before_use() {
        let pods = vec![
            pod("within-low", -10, 90, 100),
            pod("over-high", 100, 500, 100),
            pod("over-low-small", 0, 120, 100),
            pod("over-low-large", 0, 300, 100),
            pod("critical", CRITICAL, 900, 0),
            pod("idle", -20, 0, 0),
        ];
        assert_eq!(
            order_of(pods, Signal::MemoryAvailable),
            "over-low-large over-low-small over-high within-low"
        );
    }

    #[test]
    fn for_process_numbers_priority_counts_then_use() {
        let pods = vec![
            pod("many", 5, 900, 1000),
            pod("some", 0, 30, 0),
            pod("few", 0, 3, 0),
        ];
        assert_eq!(order_of(pods, Signal::PidAvailable), "some few many");
    }

    fn short(signal: Signal, threshold: u64, available: u64) -> Shortage {
        Shortage {
            signal,
            threshold,
            available,
            grace: Duration::ZERO,
        }
    }

    #[test]
    fn a_pod_is_evicted_for_a_disk_only_if_that_helps() {
        for (available_mib, used_mib, expected, why) in [
            (4500, [1, 1], None, "a foreign file"),
            (
                6399,
                [1, 50],
                None,
                "a foreign file that has just crossed the threshold",
            ),
            (0, [1, 50], None, "a foreign file that fills the disk"),
            (4500, [1, 900], None, "the shortage would last"),
            (4500, [1, 1900], Some("high"), "a small pod of low priority stays"),
            (4500, [1000, 1000], Some("low"), "both together end the shortage"),
            (500, [1, 900], Some("high"), "the disk is about to be full"),
        ] {
            let pods = [pod("low", 0, used_mib[0], 0), pod("high", 9, used_mib[1], 0)];
            let short = short(Signal::NodefsAvailable, 6400 * MIB, available_mib * MIB);
            assert_eq!(
                victim(&pods, &short).map(|pod| pod.key.as_str()),
                expected,
                "{why}"
            );
        }
    }

    #[test]
    fn when_inodes_run_out_the_pod_that_holds_them_goes() {
        let mut spool = pod("spool", 9, 0, 0);
        spool.volume_inodes = 11_500;
        let pods = [pod("till", 0, 20, 0), spool];
        let short = short(Signal::NodefsInodesFree, 600, 90);
        expect!["The node was low on resource: inodes. Threshold quantity: 600, available: 90. Its volumes held 11500 inodes. "]
            .assert_eq(&message(victim(&pods, &short).unwrap(), &short));
        assert_eq!(victim(&pods[..1], &short), None);
    }

    #[test]
    fn volumes_count_as_disk() {
        let mut heavy = pod("heavy", 0, 1, 0);
        heavy.volume_bytes = 100 * MIB;
        assert_eq!(
            order_of(
                vec![pod("light", 0, 50, 0), heavy.clone()],
                Signal::NodefsAvailable
            ),
            "heavy light"
        );
        let short = Shortage {
            signal: Signal::NodefsAvailable,
            threshold: 10 << 30,
            available: 9 << 30,
            grace: Duration::ZERO,
        };
        expect!["The node was low on resource: ephemeral-storage. Threshold quantity: 10Gi, available: 9Gi. Container main was using 1Mi, request is 0, has larger consumption of ephemeral-storage. Its volumes held 100Mi. "].assert_eq(&message(&heavy, &short));
    }

    #[test]
    fn the_message_names_the_resource_and_the_containers_that_used_more_than_requested() {
        let short = Shortage {
            signal: Signal::MemoryAvailable,
            threshold: 100 * MIB,
            available: 90 * MIB,
            grace: Duration::ZERO,
        };
        expect!["The node was low on resource: memory. Threshold quantity: 100Mi, available: 90Mi. Container main was using 300Mi, request is 100Mi, has larger consumption of memory. "].assert_eq(&message(&pod("a", 0, 300, 100), &short));
        expect!["The node was low on resource: memory. Threshold quantity: 100Mi, available: 90Mi. "]
            .assert_eq(&message(&pod("a", 0, 50, 100), &short));
    }

    proptest! {
        #[test]
        fn no_pod_within_its_request_is_evicted_before_one_beyond_it_and_the_order_of_the_list_does_not_matter(
            uses in proptest::collection::vec((-3i32..3, 0u64..5, 0u64..5), 1..8),
            rotation in 0usize..8,
        ) {
            let pods: Vec<PodUse> = uses
                .iter()
                .enumerate()
                .map(|(n, (priority, used, requested))| pod(&format!("p{n}"), *priority, *used, *requested))
                .collect();
            let mut turned = pods.clone();
            turned.rotate_left(rotation % pods.len());
            for signal in Signal::ALL {
                let chosen = first(&pods, signal, 1);
                prop_assert_eq!(chosen, first(&turned, signal, 1));
                let Some(chosen) = chosen else {
                    prop_assert!(pods.iter().all(|pod| pod.of(signal).0 == 0));
                    continue;
                };
                let (used, requested) = chosen.of(signal);
                for other in &pods {
                    let (others_use, others_request) = other.of(signal);
                    if others_use > others_request && signal != Signal::PidAvailable {
                        prop_assert!(used > requested, "{} is within its request", chosen.key);
                        prop_assert!(chosen.priority <= other.priority);
                    }
                }
            }
        }
    }
}
