//! nftables rules as data. All chains, sets and maps belong to a table of the agent, of the family `ip` or `ip6`.

mod element;
mod rule;
mod script;

pub use element::{Data, Element, Field, Key, Value, Verdict};
pub use rule::{ConnectionState, PortRewrite, Rule, Step, Target, Test};
pub use script::Script;

use std::time::Duration;

/// The name of a chain, set or map, at most 255 characters.
pub type Name = std::sync::Arc<str>;

/// A change of the ruleset. A batch of changes is atomic, and applied in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Makes a chain that is not there yet.
    AddChain(Name, Option<Hook>),
    /// Replaces all rules of a chain.
    SetRules(Name, Vec<Rule>),
    /// Removes a chain that nothing refers to any more.
    RemoveChain(Name),
    /// Makes a set or map that is not there yet.
    AddSet(Name, SetKind),
    /// Adds elements, which are not there yet, to a set or map.
    AddElements(Name, Vec<Element>),
    /// Removes elements, which are there, from a set or map.
    RemoveElements(Name, Vec<Element>),
    /// Removes a set or map that nothing refers to any more, with its elements.
    RemoveSet(Name),
}

/// The hook of a base chain, whose policy is accept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hook {
    /// The type of the chain.
    pub r#type: ChainType,
    /// The hook point.
    pub at: HookPoint,
    /// Chains of a lower priority come first.
    pub priority: i32,
}

/// The type of a base chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChainType {
    /// Accept and drop.
    Filter,
    /// Change addresses; sees the first packet of a connection only.
    Nat,
}

/// A netfilter hook point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HookPoint {
    /// Before the kernel looks for a route.
    Prerouting,
    /// To a process of the node.
    Input,
    /// Through the node.
    Forward,
    /// From a process of the node.
    Output,
    /// About to leave.
    Postrouting,
}

/// The declaration of a set or map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetKind {
    /// The fields of its key.
    pub key: Vec<Field>,
    /// The type of a map's data; `None` for a set.
    pub data: Option<DataKind>,
    /// The timeout of elements: required for sets that rules add to ([`Step::Remember`]), and not allowed for others.
    pub timeout: Option<Duration>,
}

/// The type of a map's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataKind {
    /// A verdict.
    Verdict,
    /// An address and a port.
    Target,
}
