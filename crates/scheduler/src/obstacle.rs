//! [`Obstacle`]: the filter that a node has failed, in a form that is cheap to create.

use skep_api::TaintEffect;

use crate::{load::HostPort, resource::ResourceId};

/// A failed check. Cheap to create: it is converted to words only when an explanation is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Obstacle<'a> {
    OtherNode,
    Cordoned,
    NotReady,
    Label(&'a str, &'a str),
    NodeAffinity,
    Taint(&'a str, &'a str, &'static str),
    Resource(ResourceId),
    HostPort(&'a HostPort),
    /// A term.
    NotNear(usize),
    /// A term.
    NotApart(usize),
    /// A term.
    KeptAway(usize),
    /// A term.
    NoDomain(usize),
    /// A term, the largest skew, and the minimum number of domains.
    Uneven(usize, i64, u32),
}

/// The name of a taint's effect.
pub(crate) fn effect_text(effect: TaintEffect) -> &'static str {
    match effect {
        TaintEffect::NoSchedule => "NoSchedule",
        TaintEffect::PreferNoSchedule => "PreferNoSchedule",
        TaintEffect::NoExecute => "NoExecute",
    }
}
