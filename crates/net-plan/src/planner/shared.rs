//! Reference-counted chains and elements that services share.

use std::collections::BTreeMap;

use super::{
    base::{ENDPOINTS, NODE_ENDPOINTS, OUTER_ENDPOINTS, rule},
    part::{Batch, Part, Shared},
};
use crate::rules::{Field, Name, Step, Target, Value};

/// The name of the chain that picks one of this many endpoints.
pub(super) fn pick(is_for_node: bool, endpoints: u32) -> Name {
    let kind = if is_for_node { "pick-node" } else { "pick" };
    format!("{kind}-{endpoints}").into()
}

impl Shared {
    fn add_to(self, part: &mut Part) {
        let (is_for_node, endpoints) = match self {
            Self::Pick(endpoints) => (false, endpoints),
            Self::PickForNode(endpoints) => (true, endpoints),
            Self::OuterEndpoint(address) => {
                return part.element(OUTER_ENDPOINTS, vec![Value::Address(address)], None);
            }
        };
        let mut key = vec![Field::Protocol, Field::Port, Field::Random(endpoints)];
        let mut map = NODE_ENDPOINTS;
        if !is_for_node {
            key.insert(0, Field::Destination);
            map = ENDPOINTS;
        }
        let redirect = Step::Redirect(Target::Mapped { key, map: map.into() });
        part.chain(pick(is_for_node, endpoints), vec![rule([redirect])]);
    }
}

/// Reference counts.
#[derive(Clone, Debug, Default)]
pub(super) struct InUse(BTreeMap<Shared, usize>);

impl InUse {
    /// Updates the counts after a service has changed.
    pub(super) fn change(&mut self, old: &Part, new: &Part) {
        for (shared, uses) in &new.shared {
            *self.0.entry(*shared).or_default() += uses;
        }
        for (shared, uses) in &old.shared {
            *self.0.get_mut(shared).expect("what was used is counted") -= uses;
        }
    }

    /// Adds entries that are newly in use, and removes unused ones.
    pub(super) fn settle(&mut self, before: &Self, batch: &mut Batch) {
        self.0.retain(|_, uses| *uses > 0);
        batch.change(&before.part(), &self.part());
    }

    fn part(&self) -> Part {
        let mut part = Part::default();
        self.0.keys().for_each(|shared| shared.add_to(&mut part));
        part
    }
}
