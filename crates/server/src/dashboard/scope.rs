//! [`Scope`]: the part of the state that a user may list, for answers that span kinds and namespaces.

use std::{cell::RefCell, collections::BTreeMap};

use serde_json::{Value, json};
use skep_access::{Attributes, User, allows};
use skep_api::{Kind, ObjectKey, Resource};
use skep_state::State;

pub(super) struct Scope<'a> {
    pub state: &'a State,
    user: &'a User,
    /// The namespace that the user has chosen.
    pub namespace: Option<&'a str>,
    decisions: RefCell<BTreeMap<(Kind, String), bool>>,
}

impl<'a> Scope<'a> {
    /// An empty namespace stands for all.
    pub(super) fn new(state: &'a State, user: &'a User, namespace: &'a str) -> Self {
        Self {
            state,
            user,
            namespace: (!namespace.is_empty()).then_some(namespace),
            decisions: RefCell::default(),
        }
    }

    pub(super) fn allows(&self, request: &Attributes) -> bool {
        allows(self.state, self.user, request)
    }

    pub(super) fn may_list(&self, kind: Kind, namespace: &str) -> bool {
        let mut decisions = self.decisions.borrow_mut();
        *decisions
            .entry((kind, namespace.to_owned()))
            .or_insert_with(|| self.allows(&Attributes::collection("list", kind, namespace)))
    }

    /// True for the chosen namespace, and for objects without one.
    pub(super) fn is_chosen(&self, namespace: &str) -> bool {
        namespace.is_empty() || self.namespace.is_none_or(|chosen| chosen == namespace)
    }

    pub(super) fn shows(&self, kind: Kind, namespace: &str) -> bool {
        self.is_chosen(namespace) && self.may_list(kind, namespace)
    }

    pub(super) fn list<K: Resource>(&self) -> Vec<&'a K> {
        let all = self
            .state
            .list::<K>(self.namespace.filter(|_| K::KIND.namespaced()));
        let sees_all = self.may_list(K::KIND, "");
        all.filter(|object| sees_all || self.may_list(K::KIND, &object.meta().namespace))
            .collect()
    }
}

/// An object as the page links to it.
pub(super) fn reference(kind: Kind, key: &ObjectKey) -> Value {
    json!({ "kind": kind.as_str(), "apiVersion": kind.api_version(), "namespace": key.namespace, "name": key.name })
}
