//! The scheduler: filters, scores, preemption and explanations.
//!
//! [`Scheduler`] is fed with changes of nodes, pods, namespaces and disruption budgets, and places batches of pending pods.
//! The scheduler is deterministic: without clock, randomness or dependence on hash order, equal inputs give equal decisions.
//!
//! **Tables.** What many pods have in common is stored once:
//!
//! * A *template* is everything in a pod that matters for scheduling, apart from its name. A placed pod is the number of
//!   its template, the number of its node, and its key.
//! * A *node set* holds the nodes whose labels, taints and condition satisfy a template: a bit set, updated when a node
//!   changes.
//! * A *label set* is what selectors see of a pod: namespace and labels.
//! * A *load* is the resources and ports that a pod takes.
//! * A *term* is a selection of pods and a topology key, from affinity or spread constraints; equal terms of all pods are
//!   shared. It counts by domain the pods that it selects, and the pods that state it.
//! * A *place* is a topology domain: the value of a node label, as a small number.
//! * The free resources of nodes are stored in columns, one for each resource.
//!
//! **Incremental updates.** A pod that comes or goes updates its node, and one domain in each term that selects it. A
//! changed node is checked again for each node set and counted again in each term.
//!
//! **Groups.** Pods with equal templates in a batch share one scan of the nodes. The candidates are in heaps; each
//! placement updates one node. The score of a domain that many nodes share (a zone) is added for all of them at once when
//! the best node is chosen, and the skew of a spread constraint is checked when a candidate comes up. No score compares
//! nodes with each other. So the decisions for a batch equal those for its pods one by one.
//!
//! **One feasibility check** (`Tables::obstacles`) serves placement, [`Scheduler::check`], [`Scheduler::what_if`],
//! preemption and explanations; groups use its parts.
//!
//! **Order.** Within a batch, pods of higher priority come first, and equal ones in the given order. The caller decides
//! which pods form a batch.
//!
//! **Preemption** minimizes, in this order: violated disruption budgets, the highest priority of a victim, the sum of
//! priorities, the number of victims, their running time, the node's name. Victims always have a lower priority than the
//! pod. Until they have terminated, the resources are reserved against pods of the same or lower priority.

mod balance;
mod batch;
mod bits;
mod budget;
mod counts;
mod decision;
mod explain;
mod filter;
mod fit;
mod group;
mod image;
mod interning;
mod label_set;
mod load;
mod node;
mod node_set;
mod obstacle;
mod owner;
mod pods;
mod preempt;
mod resource;
mod rules;
mod scheduler;
mod score;
mod settings;
mod slab;
mod tables;
mod template;
mod term;
mod topology;
mod touched;

pub use balance::{Fullness, Misplaced, NodeFullness, Relocation, Unmoved, WHOLE};
pub use decision::{Decision, Outcome, Victim};
pub use explain::{Closest, Explanation};
pub use filter::Rejection;
pub use fit::{Fit, NodeFit};
pub use scheduler::Scheduler;
pub use settings::{Budget, SchedulerSettings, Scoring};
