//! [`Security`]: which protections are in effect for the pods that run.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use skep_admission_pod_security::Policy;
use skep_api::{
    AlertPolicy, Event, ImagePolicy, Namespace, Pod, ScanReport, Secret, SecurityLevel, Time,
    VulnerabilitySeverity, mtls::Mode, tunnels::Encryption,
};
use skep_state::State;

use super::{Health, plural::counted};

/// The protections in effect. Counts are of namespaces unless stated otherwise.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Security {
    /// All namespaces.
    pub namespaces: u64,
    /// The images in use that have a ScanReport; healthy without critical vulnerabilities.
    pub scanned_images: Health,
    /// The number of other images in use.
    pub unscanned_images: u64,
    /// With an enforced ImagePolicy.
    pub image_policy: u64,
    /// With one that requires signatures.
    pub signatures: u64,
    /// That enforce `restricted`.
    pub restricted: u64,
    /// That enforce `baseline`.
    pub baseline: u64,
    /// The number of pods that violate the level that their namespace enforces.
    pub violating_pods: u64,
    /// That accept only mutual TLS.
    pub strict_mtls: u64,
    /// That accept plain text too.
    pub permissive_mtls: u64,
    /// The encryption of the pods' traffic between nodes, in words; empty from a server of an earlier release.
    pub node_traffic: String,
    /// With an AlertPolicy.
    pub watched: u64,
    /// The number of alerts among the events that the cluster keeps.
    pub alerts: u64,
    /// The number of Secrets that are due for rotation. Their names are not for every reader of the summary.
    pub overdue_secrets: u64,
}

impl Security {
    pub(super) fn of(state: &State, now: Time) -> Self {
        let alerts = state
            .list::<Event>(None)
            .filter(|event| event.reason == skep_observe_alerts::EVENT_REASON);
        let mut security = Self {
            alerts: alerts.map(|event| u64::from(event.count.unsigned_abs())).sum(),
            overdue_secrets: state
                .list::<Secret>(None)
                .filter(|one| one.is_overdue(now))
                .count() as u64,
            node_traffic: Encryption::of(state.get(&Encryption::key())).describe(state.list(None)),
            ..Self::default()
        };
        security.count_images(state);
        for namespace in state.list::<Namespace>(None) {
            security.count_namespace(state, namespace);
        }
        security
    }

    fn count_images(&mut self, state: &State) {
        let containers = live_pods(state, None).flat_map(|pod| pod.spec.containers_with_ephemeral());
        let images: BTreeSet<&str> = containers.map(|container| container.image.as_str()).collect();
        let verdicts = images.iter().filter_map(|image| {
            let report = state.get::<ScanReport>(&ScanReport::key_for(image)?)?;
            Some((
                image.split('@').next()?,
                report.count(VulnerabilitySeverity::Critical) == 0,
            ))
        });
        self.scanned_images = verdicts.collect();
        self.unscanned_images = images.len() as u64 - self.scanned_images.total;
    }

    fn count_namespace(&mut self, state: &State, namespace: &Namespace) {
        let meta = &namespace.metadata;
        let enforce = Policy::of_namespace(state, namespace).enforce;
        let policies = state.list::<ImagePolicy>(None).map(|policy| &policy.spec);
        let policies = Vec::from_iter(
            policies.filter(|spec| spec.is_enforced() && spec.namespace_selector.matches(&meta.labels)),
        );
        self.namespaces += 1;
        self.image_policy += u64::from(!policies.is_empty());
        self.signatures += u64::from(policies.iter().any(|spec| spec.signatures.is_some()));
        self.restricted += u64::from(enforce.level == SecurityLevel::Restricted);
        self.baseline += u64::from(enforce.level == SecurityLevel::Baseline);
        self.violating_pods += live_pods(state, Some(&meta.name))
            .filter(|pod| !enforce.allows(&pod.spec))
            .count() as u64;
        self.strict_mtls += u64::from(Mode::of(namespace) == Some(Mode::Strict));
        self.permissive_mtls += u64::from(Mode::of(namespace) == Some(Mode::Permissive));
        self.watched += u64::from(
            state
                .list::<AlertPolicy>(None)
                .any(|one| skep_observe_alerts::watches(&one.spec, &meta.name)),
        );
    }

    pub(super) fn scans_line(&self) -> String {
        let scanned = &self.scanned_images;
        let verdict = match (scanned.total, scanned.failing, self.unscanned_images) {
            (0, _, 0) => return "no images in use".to_owned(),
            (0, _, unscanned) => return format!("none ({} without a report)", counted(unscanned, "image")),
            (_, 0, 0) => return "All passing (no critical CVEs)".to_owned(),
            (total, 0, _) => format!("{total} passing (no critical CVEs)"),
            _ => scanned.failures("with critical CVEs"),
        };
        match self.unscanned_images {
            0 => verdict,
            unscanned => format!("{verdict}; {unscanned} without a report"),
        }
    }

    /// The lines after that of the network policies, by label.
    pub(super) fn lines(&self) -> [(&'static str, String); 6] {
        let mut pods = self.coverage(
            &[
                ("Restricted profile enforced", self.restricted),
                ("Baseline profile enforced", self.baseline),
            ],
            "not enforced",
        );
        if self.violating_pods > 0 {
            pods += &format!(
                "; violated by {} (see skep audit)",
                counted(self.violating_pods, "pod")
            );
        }
        let mut alerts = self.coverage(&[("on", self.watched)], "off");
        if self.alerts > 0 {
            alerts += &format!("; {}", counted(self.alerts, "recent alert"));
        }
        let between_nodes = match self.node_traffic.as_str() {
            "" => Encryption::default().describe([]),
            words => words.to_owned(),
        };
        [
            ("Pod security", pods),
            (
                "Image policy",
                self.coverage(
                    &[
                        ("enforced", self.image_policy),
                        ("signatures required", self.signatures),
                    ],
                    "not enforced",
                ),
            ),
            (
                "Mutual TLS",
                self.coverage(
                    &[("strict", self.strict_mtls), ("permissive", self.permissive_mtls)],
                    "off",
                ),
            ),
            ("Pod traffic between nodes", between_nodes),
            ("Runtime alerts", alerts),
            ("Secrets", format!("{} due for rotation", self.overdue_secrets)),
        ]
    }

    /// Each claim that holds somewhere, qualified unless it holds everywhere.
    fn coverage(&self, claims: &[(&str, u64)], otherwise: &str) -> String {
        let parts = claims.iter().filter_map(|&(claim, count)| match count {
            0 => None,
            _ if count == self.namespaces => Some(claim.to_owned()),
            _ => Some(format!("{claim} in {count} of {} namespaces", self.namespaces)),
        });
        parts
            .reduce(|line, part| format!("{line}, {part}"))
            .unwrap_or_else(|| otherwise.to_owned())
    }
}

fn live_pods<'a>(state: &'a State, namespace: Option<&'a str>) -> impl Iterator<Item = &'a Pod> {
    state.list::<Pod>(namespace).filter(|pod| !pod.is_terminal())
}
