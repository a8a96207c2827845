//! The feasibility check: whether a pod may be placed on a node, and if not, why.

use crate::{
    load::HostPort,
    obstacle::Obstacle,
    resource::{PODS, ResourceId},
    rules::Rules,
    tables::Tables,
    template::Template,
};

/// Why a pod may not be placed on a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rejection {
    /// The pod's `nodeName` is another node.
    OtherNode {
        /// The node it names.
        wanted: String,
    },
    /// The node is cordoned.
    Cordoned,
    /// The node's condition Ready is false or unknown.
    NotReady,
    /// The node lacks a label of the pod's `nodeSelector`.
    Label {
        /// The label as `key=value`.
        wanted: String,
    },
    /// The node has a taint that the pod does not tolerate.
    Taint {
        /// The taint as `key=value:effect`.
        taint: String,
    },
    /// The node runs its maximum number of pods.
    Pods,
    /// The node has too little of a resource left.
    Resource {
        /// The resource's name.
        resource: String,
    },
    /// A host port of the pod is in use on the node.
    HostPort {
        /// The port, such as `80/TCP`.
        port: String,
    },
    /// Its affinity is the name of another node.
    NotItsNode {
        /// That node.
        wanted: String,
    },
    /// The pod's required node affinity does not select the node.
    NodeAffinity {
        /// The required affinity, as `disk in (nvme,ssd) and gen>6`.
        wanted: String,
    },
    /// No pod that the required pod affinity selects is in the node's domain.
    PodAffinity {
        /// Selector and topology, as `app=web by kubernetes.io/hostname`.
        term: String,
    },
    /// A pod that the required anti-affinity selects is in the node's domain.
    PodAntiAffinity {
        /// Selector and topology.
        term: String,
    },
    /// A pod in the node's domain has a required anti-affinity that selects this pod.
    KeptAway {
        /// Selector and topology.
        term: String,
    },
    /// The pod would exceed `maxSkew` of its topology spread.
    Spread {
        /// The topology key.
        topology: String,
        /// The allowed skew.
        max_skew: i64,
        /// The number of domains, and `minDomains`, if there are too few.
        too_few: Option<(u32, u32)>,
    },
    /// The node lacks the topology key of the pod's spread constraint.
    SpreadLabel {
        /// The topology key.
        topology: String,
    },
}

impl Tables {
    /// True if the pod may be placed on the node.
    pub(crate) fn fits(&self, template: &Template, rules: &Rules, node: usize) -> bool {
        let mut free = true;
        self.obstacles(template, rules, node, &mut |_| free = false);
        free
    }

    /// The obstacles of the first failed check, or none if the pod fits. The cheapest and most telling checks come first.
    /// Only the first failed check is reported, but with every resource that is short.
    pub(crate) fn obstacles<'a>(
        &'a self,
        template: &'a Template,
        rules: &Rules,
        node: usize,
        found: &mut dyn FnMut(Obstacle<'a>),
    ) {
        if let Some(obstacle) = self.node_set_obstacle(template, node) {
            return found(obstacle);
        }
        let mut headroom = true;
        for (id, wanted) in &template.load.amounts {
            if *wanted > self.headroom(template, *id, node) {
                headroom = false;
                found(Obstacle::Resource(*id));
            }
        }
        if !headroom {
            return;
        }
        if let Some(port) = self.taken_port(template, node) {
            return found(Obstacle::HostPort(port));
        }
        let mut domains = rules
            .hard
            .iter()
            .map(|rule| (rule, self.topologies.domain(rule.topology, node)));
        if let Some(obstacle) = domains.find_map(|(rule, domain)| self.broken(template, rule, domain)) {
            found(obstacle);
        }
    }

    /// The first obstacle that depends on the node alone.
    fn node_set_obstacle<'a>(&'a self, template: &'a Template, node: usize) -> Option<Obstacle<'a>> {
        let row = &self.nodes.rows[node];
        if let Some(names) = &template.pinned
            && !names.iter().any(|name| **name == *row.name)
        {
            return Some(if template.named {
                Obstacle::OtherNode
            } else {
                Obstacle::NodeAffinity
            });
        }
        let node_set = &self.node_sets.rows[template.node_set];
        match &node_set.good {
            Some(good) if good.get(node) => None,
            _ => node_set.demands.obstacle(row),
        }
    }

    /// True if the node itself is feasible for the pod, regardless of other pods.
    pub(crate) fn stands(&self, template: &Template, node: usize) -> bool {
        self.nodes.rows[node].exists && self.node_set_obstacle(template, node).is_none()
    }

    /// The free amount of a resource for this pod, without reservations for pods of the same or higher priority.
    pub(crate) fn headroom(&self, template: &Template, id: ResourceId, node: usize) -> i64 {
        let free = self.nodes.free(id, node);
        if !self.nodes.reserved.get(node) {
            return free;
        }
        let kept = self.nodes.rows[node]
            .nominated
            .iter()
            .filter(|one| one.priority >= template.priority);
        let amounts = kept
            .flat_map(|one| &one.load.amounts)
            .filter(|(other, _)| *other == id);
        amounts.fold(free, |left, (_, amount)| left.saturating_sub(*amount))
    }

    /// The pod's first host port that is in use, or reserved for another pod.
    pub(crate) fn taken_port<'a>(&self, template: &'a Template, node: usize) -> Option<&'a HostPort> {
        let wanted = &template.load.ports;
        if wanted.is_empty() {
            return None;
        }
        let row = &self.nodes.rows[node];
        let kept = row
            .nominated
            .iter()
            .filter(|one| one.priority >= template.priority);
        let kept: Vec<&HostPort> = kept.flat_map(|one| &one.load.ports).collect();
        row.taken(wanted).or_else(|| {
            wanted
                .iter()
                .find(|port| kept.iter().any(|taken| taken.conflicts(port)))
        })
    }

    /// Converts an obstacle to its public form.
    pub(crate) fn rejection(&self, template: &Template, obstacle: Obstacle<'_>) -> Rejection {
        let own = &self.label_sets.rows[template.label_set].namespace;
        let term = |term: usize| self.terms.rows[term].words(&self.topologies, own, &self.namespaces);
        let topology = |term: usize| self.topologies.get(self.terms.rows[term].topology).key.clone();
        match obstacle {
            Obstacle::OtherNode => Rejection::OtherNode {
                wanted: template
                    .pinned
                    .iter()
                    .flatten()
                    .cloned()
                    .collect::<Vec<_>>()
                    .join(" or "),
            },
            Obstacle::Cordoned => Rejection::Cordoned,
            Obstacle::NotReady => Rejection::NotReady,
            Obstacle::Label(key, value) => Rejection::Label {
                wanted: format!("{key}={value}"),
            },
            Obstacle::NodeAffinity => {
                let demands = &self.node_sets.rows[template.node_set].demands;
                match demands.only_node() {
                    Some(name) => Rejection::NotItsNode { wanted: name.clone() },
                    None => Rejection::NodeAffinity {
                        wanted: demands.affinity_words(),
                    },
                }
            }
            Obstacle::Taint(key, value, effect) => Rejection::Taint {
                taint: taint_text(key, value, effect),
            },
            Obstacle::Resource(PODS) => Rejection::Pods,
            Obstacle::Resource(id) => Rejection::Resource {
                resource: self.resources.name(id).to_owned(),
            },
            Obstacle::HostPort(port) => Rejection::HostPort {
                port: port.to_string(),
            },
            Obstacle::NotNear(index) => Rejection::PodAffinity { term: term(index) },
            Obstacle::NotApart(index) => Rejection::PodAntiAffinity { term: term(index) },
            Obstacle::KeptAway(index) => Rejection::KeptAway { term: term(index) },
            Obstacle::NoDomain(index) => Rejection::SpreadLabel {
                topology: topology(index),
            },
            Obstacle::Uneven(index, max_skew, min_domains) => Rejection::Spread {
                topology: topology(index),
                max_skew,
                too_few: Some((self.terms.rows[index].domains(), min_domains))
                    .filter(|(there, wanted)| there < wanted),
            },
        }
    }
}

fn taint_text(key: &str, value: &str, effect: &str) -> String {
    let equals = if value.is_empty() { "" } else { "=" };
    format!("{key}{equals}{value}:{effect}")
}
