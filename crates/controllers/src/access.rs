//! Keeps the service account `default` in every namespace, and the rules of aggregated cluster roles.

use skep_api::{ClusterRole, Kind, ObjectKey, ObjectMeta, Resource, ServiceAccount};
use skep_state::{Change, State, StateEvent};

use crate::{Context, Controller, Reconciled, creation::is_open};

/// The service account `default` of a namespace, if it is missing and the state's format allows it.
pub fn missing_default_account(state: &State, namespace: &str) -> Option<ServiceAccount> {
    let metadata = ObjectMeta {
        namespace: namespace.to_owned(),
        name: ServiceAccount::DEFAULT.to_owned(),
        ..ObjectMeta::default()
    };
    let is_missing = state.get::<ServiceAccount>(&metadata.key()).is_none();
    (is_missing && state.format() >= Kind::ServiceAccount.since()).then(|| ServiceAccount {
        metadata,
        ..ServiceAccount::default()
    })
}

/// Its keys are namespaces.
pub(crate) struct ServiceAccountController;

impl Controller for ServiceAccountController {
    fn name(&self) -> &'static str {
        "serviceaccount-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Namespace)
    }

    fn wakes(&self, _: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match event.kind {
            Kind::Namespace => vec![ObjectKey::clone(&event.key)],
            Kind::ServiceAccount if event.after.is_none() => vec![ObjectKey::cluster(&event.key.namespace)],
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state
            .objects(Kind::Namespace, None)
            .map(|namespace| namespace.key())
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let missing = missing_default_account(ctx.state, &key.name).filter(|_| is_open(ctx.state, &key.name));
        Reconciled {
            changes: missing.into_iter().map(Change::create).collect(),
            ..Reconciled::default()
        }
    }
}

/// Its keys are cluster roles with an aggregation rule.
pub(crate) struct AggregationController;

impl Controller for AggregationController {
    fn name(&self) -> &'static str {
        "clusterrole-aggregation-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::ClusterRole)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match event.kind {
            Kind::ClusterRole => self.all(state),
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let roles = state.list::<ClusterRole>(None);
        roles
            .filter(|role| role.aggregation_rule.is_some())
            .map(Resource::key)
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        if let Some(role) = ctx.state.get::<ClusterRole>(key)
            && role.aggregation_rule.is_some()
        {
            let rules = role.aggregated_rules(&Vec::from_iter(ctx.state.list(None)));
            if rules != role.rules {
                result.changes.push(Change::update(ClusterRole {
                    rules,
                    ..role.clone()
                }));
            }
        }
        result
    }
}
