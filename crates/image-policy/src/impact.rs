//! The existing pods that a policy would not admit as they are.

use std::collections::HashSet;

use futures::FutureExt as _;
use skep_api::{ImagePolicy, ObjectKey, Pod, ScanReport, Time, image::Digest};

use crate::{Checker, Evidence, Signature, Signatures, Violation};

/// Looks up a scan report by its key.
pub type ScanReports<'a> = dyn Fn(&ObjectKey) -> Option<&'a ScanReport> + Sync + 'a;

/// The evidence that a pod's node has: the pod's own signatures, and the scan reports.
struct PodEvidence<'a, 'r> {
    pod: &'a Pod,
    reports: &'a ScanReports<'r>,
}

impl Evidence for PodEvidence<'_, '_> {
    fn signatures(&self, digest: Digest) -> Vec<Signature> {
        let mut signatures = Signatures::read(&self.pod.metadata, digest);
        signatures.dedup();
        signatures
    }

    fn report(&self, digest: Digest) -> Option<&ScanReport> {
        (self.reports)(&ScanReport::key_of(digest))
    }
}

/// `namespace/name: violation` for one pod of each workload, by stored evidence alone.
pub fn violating_pods(
    policy: &ImagePolicy,
    pods: &[&Pod],
    reports: &ScanReports<'_>,
    now: Time,
) -> Vec<String> {
    let mut seen = HashSet::new();
    pods.iter()
        .copied()
        .filter(|pod| {
            let meta = &pod.metadata;
            let images = Vec::from_iter(pod.spec.all_containers().map(|container| &container.image));
            seen.insert((
                meta.controller().map_or(&meta.uid, |owner| &owner.uid),
                images,
                &meta.annotations,
            ))
        })
        .filter_map(|pod| {
            Some(format!(
                "{}: {}",
                pod.metadata.key(),
                violation(reports, policy, pod, now)?
            ))
        })
        .collect()
}

fn violation(reports: &ScanReports<'_>, policy: &ImagePolicy, pod: &Pod, now: Time) -> Option<Violation> {
    let checker = Checker {
        policies: &[policy],
        evidence: &PodEvidence { pod, reports },
        at: now,
        now,
    };
    pod.spec.all_containers().find_map(|container| {
        checker
            .check(&container.image, None)
            .now_or_never()?
            .violations
            .pop()
    })
}
