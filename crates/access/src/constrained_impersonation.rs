//! Constrained impersonation: one permission names the identity (`impersonate:MODE`), and another each request that may be made
//! under it (`impersonate-on:MODE:VERB`).

use std::sync::Arc;

use skep_state::State;

use crate::{
    Attributes, User, allows, impersonate,
    impersonation::GROUP,
    node::{NODE_PREFIX, NODES},
};

/// The node of the pod whose token a service account presents.
const NODE_NAME: &str = "authentication.kubernetes.io/node-name";

const ASSOCIATED_NODE: &str = "associated-node";
const ARBITRARY_NODE: &str = "arbitrary-node";

/// Limits the requests under an impersonated identity.
#[derive(Debug)]
pub struct Constraint {
    requester: Arc<User>,
    /// The modes in which the requester may take the identity; at least one.
    modes: Vec<&'static str>,
}

impl Constraint {
    /// The requested user with its implied groups, and the limit on its requests; `None` if no mode lets `requester` act as it.
    pub fn grant(state: &State, requester: &Arc<User>, requested: &User) -> Option<(User, Self)> {
        let (mut user, needed) = impersonate(requested.clone());
        let mut modes = modes(requester, requested).to_vec();
        modes.retain(|mode| {
            needed
                .iter()
                .all(|one| allows(state, requester, &in_mode(mode, one)))
        });
        if requested.name.starts_with(NODE_PREFIX) {
            user.groups.insert(0, NODES.to_owned());
        }
        let requester = requester.clone();
        (!modes.is_empty()).then_some((user, Self { requester, modes }))
    }

    /// # Errors
    /// The permission that the requester lacks for this request.
    pub fn check(&self, state: &State, request: &Attributes) -> Result<(), String> {
        let needed = |mode: &str| Attributes {
            verb: format!("impersonate-on:{mode}:{}", request.verb),
            ..request.clone()
        };
        if self
            .modes
            .iter()
            .any(|mode| allows(state, &self.requester, &needed(mode)))
        {
            return Ok(());
        }
        Err(format!(
            "User {:?} cannot {}",
            self.requester.name,
            needed(self.modes[0])
        ))
    }
}

/// Nodes and service accounts are impersonated by name alone, and `system:masters` in no mode.
fn modes(requester: &User, requested: &User) -> &'static [&'static str] {
    let is_name_only = requested.uid.is_empty() && requested.groups.is_empty() && requested.extra.is_empty();
    match (
        requested.name.strip_prefix(NODE_PREFIX),
        requested.service_account(),
    ) {
        (None, None) if !requested.is_master() && !requested.is_in("") => &["user-info"],
        _ if !is_name_only => &[],
        (Some(node), _) if runs_on(requester, node) => &[ASSOCIATED_NODE, ARBITRARY_NODE],
        (Some(_), _) => &[ARBITRARY_NODE],
        (None, _) => &["serviceaccount"],
    }
}

fn runs_on(user: &User, node: &str) -> bool {
    user.service_account().is_some() && user.extra.get(NODE_NAME).is_some_and(|names| *names == [node])
}

/// The counterpart of a permission that unconstrained impersonation needs.
fn in_mode(mode: &str, unconstrained: &Attributes) -> Attributes {
    let verb = format!("impersonate:{mode}");
    let nodes = Attributes::resource(&verb, GROUP, "nodes");
    match (mode, unconstrained.name.strip_prefix(NODE_PREFIX)) {
        (ASSOCIATED_NODE, _) => nodes.named("*"),
        (ARBITRARY_NODE, Some(node)) => nodes.named(node),
        _ => Attributes {
            verb,
            group: GROUP.to_owned(),
            ..unconstrained.clone()
        },
    }
}
