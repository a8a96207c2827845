//! Connections that would be cut if policies, or the labels that they go by, changed.

use std::{collections::BTreeSet, net::IpAddr};

use skep_api::{Namespace, ObjectKey, PolicyType};

use crate::{
    facts::{Facts, Pod},
    policy::{
        Action, Allow, ClusterRule, Party, Policy, PolicyDecision, PolicyName, Ports, Tiers, restricting,
    },
};

/// Stands for all addresses outside the cluster that no policy names: it is one for documentation.
const OUTSIDE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));

/// Pods that policies treat alike: one of them stands for all.
#[derive(Clone, Debug)]
pub struct Group {
    /// The key of that pod.
    pub key: ObjectKey,
    /// The pod as it is.
    pub before: Pod,
    /// The pod, or the one in its place, after the change.
    pub after: Pod,
    /// Protocols and ports at which the pods are known to take connections; empty where none is known.
    pub ports: BTreeSet<(u8, u16)>,
    /// True where there are several pods, which may connect to each other.
    pub has_several: bool,
}

/// Connections that are possible and would not be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cut {
    /// The index of the group that connects; `None` for clients outside the cluster.
    pub from: Option<usize>,
    /// The index of the group that is connected to; `None` for hosts outside the cluster.
    pub to: Option<usize>,
    /// Protocol and port; `None` for all of them.
    pub port: Option<(u8, u16)>,
    /// The policies that restrict one end, none of which would allow it.
    pub why: Vec<PolicyName>,
}

/// The connections that are cut, up to a limit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cuts {
    /// By the group that is connected to.
    pub found: Vec<Cut>,
    /// True where there are more.
    pub has_more: bool,
}

/// The connections between these groups, and with the world outside, that the facts before allow and those after do not; at most
/// so many. The facts need no pods, only policies and namespaces. Looks only at ends for which something has changed.
pub fn cuts(before: &Facts, after: &Facts, groups: &[Group], most: usize) -> Cuts {
    let outside = std::iter::once(End::default());
    let ends: Vec<End<'_>> = groups
        .iter()
        .enumerate()
        .map(|(index, group)| End::of(before, after, index, group))
        .chain(outside)
        .collect();
    let new_clients: Vec<&End<'_>> = ends.iter().filter(|end| end.has_new_egress).collect();
    let mut cuts = Cuts::default();
    for to in &ends {
        let from: Vec<&End<'_>> = if to.has_new_ingress {
            ends.iter().collect()
        } else {
            new_clients.clone()
        };
        for from in from.into_iter().filter(|from| from.connects_to(to)) {
            cuts.found.extend(lost(from, to));
            if cuts.found.len() > most {
                cuts.found.truncate(most);
                cuts.has_more = true;
                return cuts;
            }
        }
    }
    cuts
}

/// An end of connections: a group, or the world outside.
#[derive(Default)]
struct End<'a> {
    group: Option<(usize, &'a Group)>,
    before: Option<Rules<'a>>,
    after: Option<Rules<'a>>,
    /// True where other servers than before may be within its reach, or see it as another client.
    has_new_egress: bool,
    /// True where other clients than before may reach it.
    has_new_ingress: bool,
}

impl<'a> End<'a> {
    fn of(before: &'a Facts, after: &'a Facts, index: usize, group: &'a Group) -> Self {
        let old = Rules::of(before, &group.key, &group.before);
        let new = Rules::of(after, &group.key, &group.after);
        let namespace = ObjectKey::cluster(&group.key.namespace);
        let labels = |facts: &'a Facts| {
            facts
                .get::<Namespace>(&namespace)
                .map(|found| &found.metadata.labels)
        };
        let is_new = labels(before) != labels(after)
            || group.before.labels != group.after.labels
            || group.before.ports != group.after.ports;
        Self {
            group: Some((index, group)),
            has_new_egress: is_new || old.egress.differs_from(&new.egress),
            has_new_ingress: is_new || old.ingress.differs_from(&new.ingress),
            before: Some(old),
            after: Some(new),
        }
    }

    fn connects_to(&self, to: &Self) -> bool {
        match (self.group, to.group) {
            (Some((one, group)), Some((other, _))) => one != other || group.has_several,
            (None, None) => false,
            _ => true,
        }
    }

    fn index(&self) -> Option<usize> {
        self.group.map(|(index, _)| index)
    }
}

/// The connections lost between two ends: everything, or some of the ports that are known.
fn lost(from: &End<'_>, to: &End<'_>) -> Vec<Cut> {
    let refusal = |port| refusal(from.after.as_ref(), to.after.as_ref(), port);
    let was_possible = |port| refusal_before(from, to, port).is_none();
    let cut = |port, why| Cut {
        from: from.index(),
        to: to.index(),
        port,
        why,
    };
    let known = to
        .group
        .map(|(_, group)| &group.ports)
        .filter(|ports| !ports.is_empty());
    let Some(known) = known else {
        let why = refusal(None).filter(|_| was_possible(None));
        return why.map(|why| cut(None, why)).into_iter().collect();
    };
    let possible: Vec<(u8, u16)> = known
        .iter()
        .copied()
        .filter(|port| was_possible(Some(*port)))
        .collect();
    if possible.is_empty() {
        return Vec::new();
    }
    if let Some(why) = refusal(None) {
        return vec![cut(None, why)];
    }
    let lost = possible
        .into_iter()
        .filter_map(|port| Some(cut(Some(port), refusal(Some(port))?)));
    lost.collect()
}

fn refusal_before(from: &End<'_>, to: &End<'_>, port: Option<(u8, u16)>) -> Option<Vec<PolicyName>> {
    refusal(from.before.as_ref(), to.before.as_ref(), port)
}

fn party<'a>(rules: Option<&Rules<'a>>) -> Party<'a> {
    let outside = Party {
        address: Some(OUTSIDE),
        ..Party::default()
    };
    rules.map_or(outside, |rules| rules.party)
}

/// The policies that refuse connections at this port; at every one where it is `None`.
fn refusal(
    from: Option<&Rules<'_>>,
    to: Option<&Rules<'_>>,
    port: Option<(u8, u16)>,
) -> Option<Vec<PolicyName>> {
    let client = party(from);
    let server = party(to);
    let egress = from.and_then(|rules| rules.egress.refusal(rules.facts, server, server, port));
    egress.or_else(|| to?.ingress.refusal(to?.facts, client, server, port))
}

/// The policy rules that apply to a pod.
struct Rules<'a> {
    facts: &'a Facts,
    party: Party<'a>,
    egress: Direction<'a>,
    ingress: Direction<'a>,
}

/// The policies of one direction, and what each lets through.
struct Direction<'a> {
    policies: Vec<Policy<'a>>,
    allows: Vec<(PolicyName, Allow)>,
    tiers: Tiers<'a>,
}

impl<'a> Rules<'a> {
    fn of(facts: &'a Facts, key: &'a ObjectKey, pod: &'a Pod) -> Self {
        let direction = |direction| {
            let policies = restricting(facts, &key.namespace, &pod.labels, direction);
            let allows = policies.iter().flat_map(|&policy| {
                policy
                    .allows(direction)
                    .into_iter()
                    .map(move |allow| (policy.name(), allow))
            });
            Direction {
                allows: allows.collect(),
                policies,
                tiers: Tiers::of(facts, &key.namespace, &pod.labels, direction),
            }
        };
        Self {
            facts,
            party: Party {
                address: pod.address,
                pod: Some((key, pod)),
                ..Party::default()
            },
            egress: direction(PolicyType::Egress),
            ingress: direction(PolicyType::Ingress),
        }
    }
}

impl Direction<'_> {
    fn differs_from(&self, other: &Self) -> bool {
        self.policies != other.policies || self.tiers != other.tiers
    }

    fn refusal(
        &self,
        facts: &Facts,
        peer: Party<'_>,
        server: Party<'_>,
        port: Option<(u8, u16)>,
    ) -> Option<Vec<PolicyName>> {
        let admits = |allow: &Allow| match port {
            Some(port) => allow.admits(facts, peer, server, port),
            None => allow.admits_some(facts, peer, server),
        };
        // A rule that denies some ports leaves the others open.
        let matches = |rule: &ClusterRule| {
            let is_partial = rule.action == Action::Deny && rule.connections.ports != Ports::Any;
            (port.is_some() || !is_partial) && admits(&rule.connections)
        };
        let of_namespace = || match self.allows.iter().find(|(_, allow)| admits(allow)) {
            Some((by, allow)) => PolicyDecision::Allowed {
                by: by.clone(),
                field: allow.field.clone(),
            },
            None if self.policies.is_empty() => PolicyDecision::Free,
            None => PolicyDecision::Refused(self.policies.iter().map(|policy| policy.name()).collect()),
        };
        self.tiers
            .decide(matches, of_namespace)
            .refusal()
            .map(<[_]>::to_vec)
    }
}
