//! What-if placements by the real scheduler, on a copy of the cluster to which nodes are added and from which they are drained.

use std::collections::BTreeMap;

use skep_api::{DaemonSet, Node, ObjectKey, Pod, PreemptionPolicy, Resource};
use skep_scheduler::Scheduler;
use skep_state::{Change, DeleteOptions, Entry, State};

use super::{NodeAutoscaler, blockers::pods_to_move, lifecycle::scale_down_taint};
use crate::{daemon_set::pod_on, manager::scheduler_of, replaceable, storage::Restriction};

pub(super) struct Trial<'a> {
    input: NodeAutoscaler<'a>,
    /// With the added nodes, among which volumes are placed.
    state: State,
    /// Built on first use: most passes ask nothing.
    scheduler: Option<Scheduler>,
    /// The pods that this trial has placed, by node.
    guests: BTreeMap<String, Vec<Pod>>,
}

impl<'a> Trial<'a> {
    pub(super) fn new(input: &NodeAutoscaler<'a>) -> Self {
        Self {
            input: *input,
            state: input.state.clone(),
            scheduler: None,
            guests: BTreeMap::new(),
        }
    }

    fn scheduler(&mut self) -> &mut Scheduler {
        self.scheduler
            .get_or_insert_with(|| scheduler_of(self.input.state, self.input.settings))
    }

    /// Adds a node with the pods that daemon sets will put on it.
    pub(super) fn add(&mut self, node: &Node) {
        self.scheduler().node(node);
        for pod in self.daemons(node) {
            self.scheduler().pod(&pod);
        }
        if self.input.state.get::<Node>(&node.key()).is_none() {
            self.apply(Change::create(node.clone()));
        }
    }

    /// Reverts [`Self::add`] for a node that has got no pods.
    pub(super) fn withdraw(&mut self, node: &Node) {
        for pod in self.daemons(node) {
            self.scheduler().remove_pod(&pod.metadata.uid);
        }
        if let Some(real) = self.input.state.get::<Node>(&node.key()) {
            self.scheduler().node(real);
        } else if let Some(added) = self.state.object(Node::KIND, &node.key()) {
            self.apply(Change::delete(added, DeleteOptions::default()));
            self.scheduler().remove_node(&node.metadata.name);
        }
    }

    fn daemons(&self, node: &Node) -> Vec<Pod> {
        let state = self.input.state;
        state
            .list::<DaemonSet>(None)
            .filter_map(|set| pod_on(state, set, node))
            .collect()
    }

    fn apply(&mut self, change: Change) {
        self.state.apply(&Entry {
            request_id: String::new(),
            sent: None,
            now: self.input.now,
            changes: vec![change],
        });
    }

    /// # Errors
    /// Why the pod does not fit on the node, for people; without the node's name, which changes with each pass.
    pub(super) fn check(&mut self, pod: &Pod, node: &str) -> Result<(), String> {
        const UNNAMED: &str = "a new node";
        let probe = self.probe(pod).map_err(|why| why.replace(node, "(new)"))?;
        let checked = self.scheduler().check(&probe, node);
        checked.map_err(|rejections| {
            rejections
                .first()
                .map_or_default(|why| why.of_node(UNNAMED).replace(node, "(new)"))
        })
    }

    /// Places the pods that fit, and returns them; the others stay in `pending`.
    pub(super) fn place<'p>(&mut self, pending: &mut Vec<&'p Pod>) -> Vec<&'p Pod> {
        let probes: Vec<Pod> = pending.iter().filter_map(|pod| self.probe(pod).ok()).collect();
        if probes.is_empty() {
            return Vec::new();
        }
        let decisions = self.scheduler().schedule(&probes.iter().collect::<Vec<_>>());
        let nodes: BTreeMap<&ObjectKey, &str> = decisions
            .iter()
            .filter_map(|one| Some((&one.key, one.outcome.bound_to()?)))
            .collect();
        let placed: Vec<&Pod> = pending
            .extract_if(.., |pod| nodes.contains_key(&pod.key()))
            .collect();
        for pod in &placed {
            self.host(copy_on(pod, nodes[&pod.key()]));
        }
        placed
    }

    /// True if this trial counts on the node for some pod.
    pub(super) fn has_guests(&self, node: &str) -> bool {
        self.guests.contains_key(node)
    }

    /// Taints the node and moves its pods as a drain would, also those that this trial has placed there.
    ///
    /// # Errors
    /// The pod that fits nowhere else, for people. The trial is unchanged then.
    pub(super) fn vacate(&mut self, node: &Node) -> Result<(), String> {
        let name = &node.metadata.name;
        let pods: Vec<Pod> = pods_to_move(self.input.state, name)
            .chain(self.guests.get(name).into_iter().flatten())
            .cloned()
            .collect();
        let mut tainted = node.clone();
        tainted.spec.taints.push(scale_down_taint());
        self.scheduler().node(&tainted);
        let mut moved = Vec::new();
        let Some(stuck) = pods
            .iter()
            .find(|pod| self.relocate(pod).map(|copy| moved.push(copy)).is_none())
        else {
            self.guests.remove(name);
            moved.into_iter().for_each(|pod| self.host(pod));
            return Ok(());
        };
        for pod in &pods {
            self.scheduler().remove_pod(&copy_uid(pod));
            self.scheduler().pod(pod);
        }
        self.scheduler().node(node);
        Err(format!("pod {} fits on no other node that stays", stuck.key()))
    }

    /// The pod's replacement on another node.
    fn relocate(&mut self, pod: &Pod) -> Option<Pod> {
        let mut replacement = pod.clone();
        // The replacement gets ephemeral volumes of its own.
        replacement
            .spec
            .volumes
            .retain(|volume| volume.ephemeral.is_none());
        let probe = self.probe(&replacement).ok()?;
        let starts_first = replaceable(self.input.state, pod).is_some();
        if !starts_first {
            self.scheduler().remove_pod(&pod.metadata.uid);
        }
        let decision = self.scheduler().schedule(&[&probe]).pop()?;
        self.scheduler().remove_pod(&pod.metadata.uid);
        let node = decision
            .outcome
            .bound_to()
            .filter(|node| *node != pod.spec.node_name)?;
        Some(copy_on(pod, node))
    }

    fn host(&mut self, pod: Pod) {
        self.guests
            .entry(pod.spec.node_name.clone())
            .or_default()
            .push(pod);
    }

    /// An unbound copy that is confined to the nodes of its volumes, and preempts nobody.
    fn probe(&self, pod: &Pod) -> Result<Pod, String> {
        let mut probe = copy_on(&Restriction::of(&self.state, pod)?.pod, "");
        probe.spec.preemption_policy = Some(PreemptionPolicy::Never);
        probe.status = Default::default();
        Ok(probe)
    }
}

fn copy_on(pod: &Pod, node: &str) -> Pod {
    let mut copy = pod.clone();
    copy.metadata.uid = copy_uid(pod);
    node.clone_into(&mut copy.spec.node_name);
    copy
}

fn copy_uid(pod: &Pod) -> String {
    format!("{}+", pod.metadata.uid)
}
