//! The rules: each looks at one area, and adds its findings in any order.

mod clocks;
mod data;
mod nodes;
mod parts;
mod servers;
mod services;
mod workloads;

use std::{collections::BTreeMap, fmt};

use skep_api::{Condition, ConditionStatus, Kind, ObjectKey, Time};
use skep_proto::Evidence;
use skep_state::State;

use crate::{Code, Finding, Observed, Sighting, Silence, Subject};

/// All findings, with causes before their effects. The silenced ones are marked.
pub fn findings(state: &State, observed: &Observed, now: Time) -> Vec<Finding> {
    let mut findings = Findings(observed.parsed.clone());
    servers::judge(&mut findings, state, observed, now);
    clocks::judge(&mut findings, observed);
    nodes::judge(&mut findings, state, observed, now);
    data::judge(&mut findings, state, observed, now);
    services::judge(&mut findings, state);
    workloads::judge(&mut findings, state, now);
    let mut findings = findings.ordered();
    Silence::mark(&Silence::stored(state), &mut findings, now);
    findings
}

/// A node's verdict on itself. `cut_off` says since when and why it has no server.
pub fn findings_of_node(name: &str, evidence: Evidence, cut_off: Option<(Time, &str)>) -> Vec<Finding> {
    let now = Time::from_millis(evidence.time_millis);
    let subject = Subject::Object(Kind::Node, ObjectKey::cluster(name));
    let sighting = Sighting {
        evidence: evidence.into(),
        ..Sighting::default()
    };
    let mut findings = Findings(Vec::new());
    parts::judge(&mut findings, &subject, name, &sighting, now);
    if let Some((since, why)) = cut_off {
        let problem = format!("node {name} has no session with a server: {why}");
        let remedy = "start or connect a server; if one has refused the node, do as it says. Pods that run go on meanwhile";
        findings
            .add(Code::NodeSilent, subject, problem, remedy)
            .began(Some(since));
    }
    findings.ordered()
}

struct Findings(Vec<Finding>);

impl Findings {
    fn add<'a>(
        &mut self,
        code: Code,
        subject: impl Into<Subject<'a>>,
        problem: impl fmt::Display,
        remedy: impl fmt::Display,
    ) -> &mut Finding {
        self.0.push(Finding::new(code, subject.into(), problem, remedy));
        self.0.last_mut().expect("one was just added")
    }

    /// Sorts by code, and links each finding to the first fault of its machine.
    fn ordered(mut self) -> Vec<Finding> {
        self.0.sort_by_cached_key(Finding::rank);
        let mut causes = BTreeMap::new();
        for finding in self.0.iter_mut().filter(|finding| !finding.machine.is_empty()) {
            if let Some(cause) = causes.get(&finding.machine) {
                finding.caused_by.clone_from(cause);
            } else if Code::parse(&finding.code).is_some_and(Code::is_cause) {
                causes.insert(finding.machine.clone(), finding.id());
            }
        }
        self.0
    }
}

fn failing<'a>(conditions: &'a [Condition], name: &str) -> Option<&'a Condition> {
    Condition::find(conditions, name).filter(|condition| condition.status == ConditionStatus::False)
}

fn describe(kind: &str, key: &ObjectKey) -> String {
    match key.namespace.as_str() {
        "" => format!("skep describe {kind} {}", key.name),
        namespace => format!("skep describe {kind} {} -n {namespace}", key.name),
    }
}
