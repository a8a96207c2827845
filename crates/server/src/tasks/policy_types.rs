//! Writes `status.typeChecking` of validating admission policies: the faults of their expressions for the kinds that they name.

use std::{sync::Arc, time::Duration};

use serde_json::{Value, json};
use skep_api::{
    Kind, NamedRuleWithOperations, ObjectKey, ValidatingAdmissionPolicy, ValidatingAdmissionPolicySpec,
    custom::Catalog, schema,
};
use skep_state::{Change, Precondition, State, StateEvent};

use crate::{
    failure::Failure,
    replica::Replica,
    tasks::{
        queue::{KeyedQueue, Requeue, WakeFilter},
        runner::Task,
    },
};

/// The most kinds that a policy is checked for, and the most faults that are recorded for each.
const KINDS_MAX: usize = 10;
const FAULTS_MAX: usize = 100;

pub(super) struct PolicyTypes(pub Arc<Replica>);

impl Task for PolicyTypes {
    const NAME: &'static str = "policy-types";
    const DEBOUNCE: Duration = Duration::from_millis(200);

    type Queue = KeyedQueue<Unchecked>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(Unchecked)
    }

    async fn reconcile(&self, name: String) -> Result<Requeue, Failure> {
        let state = self.0.view();
        let check = move || status_change(state.catalog(), state.get(&ObjectKey::cluster(name))?);
        let change = tokio::task::spawn_blocking(check).await;
        if let Some(change) = change.map_err(|error| Failure::Internal(error.to_string()))? {
            // A refused change has lost against another write, which causes another call.
            self.0.propose("", vec![change]).await?;
        }
        Ok(Requeue::OnChange)
    }
}

/// Wakes a policy when it changes, or a definition of one of its API groups.
pub(super) struct Unchecked;

impl WakeFilter for Unchecked {
    type Key = String;

    fn all(&self, state: &State) -> Vec<String> {
        names(state, |_| true)
    }

    fn woken_by(&self, state: &State, event: &StateEvent) -> Vec<String> {
        match (event.kind, event.key.name.split_once('.')) {
            (Kind::ValidatingAdmissionPolicy, _) => vec![event.key.name.clone()],
            (Kind::CustomResourceDefinition, Some((_, group))) => {
                names(state, |spec| uses_group(spec, group))
            }
            _ => Vec::new(),
        }
    }
}

fn names(state: &State, is_wanted: impl Fn(&ValidatingAdmissionPolicySpec) -> bool) -> Vec<String> {
    let policies = state.list::<ValidatingAdmissionPolicy>(None);
    policies
        .filter(|policy| is_wanted(&policy.spec))
        .map(|policy| policy.metadata.name.clone())
        .collect()
}

fn uses_group(spec: &ValidatingAdmissionPolicySpec, group: &str) -> bool {
    let rules = spec.match_constraints.iter().flat_map(|all| &all.resource_rules);
    rules.flat_map(|rule| &rule.api_groups).any(|one| one == group)
        || spec
            .param_kind
            .as_ref()
            .is_some_and(|named| named.api_version.starts_with(group))
}

fn status_change(catalog: &Catalog, policy: &ValidatingAdmissionPolicy) -> Option<Change> {
    let mut checked = policy.clone();
    checked.status.observed_generation = policy.metadata.generation;
    checked.status.type_checking = Some(match warnings(catalog, &policy.spec).as_slice() {
        [] => json!({}),
        warnings => json!({ "expressionWarnings": warnings }),
    });
    // Clients write the conditions.
    (checked.status != policy.status).then(|| Change {
        only_if: Precondition::of(&policy.clone().into()),
        ..Change::update_status(checked)
    })
}

/// One for each expression, with a line for each kind.
fn warnings(catalog: &Catalog, spec: &ValidatingAdmissionPolicySpec) -> Vec<Value> {
    let params = spec.param_kind.as_ref().and_then(|named| {
        let kind = catalog.kind_of(&json!({ "apiVersion": named.api_version, "kind": named.kind }));
        Some(types(catalog, kind.ok()?, named.api_version.rsplit('/').next()?))
    });
    let mut by_field: Vec<(String, String)> = Vec::new();
    for (kind, version) in named_kinds(catalog, spec) {
        let faults =
            skep_cel::check::type_faults(spec, Some(&types(catalog, kind, version)), params.as_ref());
        for error in faults.into_iter().take(FAULTS_MAX).map(|fault| fault.error) {
            let line = format!(
                "{}/{version}, Kind={}: {:.400}\n",
                kind.group(),
                kind.as_str(),
                error.message
            );
            match by_field.iter_mut().find(|(field, _)| *field == error.field) {
                Some((_, lines)) => lines.push_str(&line),
                None => by_field.push((error.field, line)),
            }
        }
    }
    by_field
        .iter()
        .map(|(field, lines)| json!({ "fieldRef": field, "warning": lines }))
        .collect()
}

/// The served kinds and versions that the rules name without a wildcard.
fn named_kinds<'a>(catalog: &Catalog, spec: &'a ValidatingAdmissionPolicySpec) -> Vec<(Kind, &'a str)> {
    let names = |rule: &NamedRuleWithOperations, kind: Kind| {
        rule.api_groups.iter().any(|one| one == kind.group())
            && rule.resources.iter().any(|one| one == kind.plural())
    };
    let mut found = Vec::new();
    for rule in spec.match_constraints.iter().flat_map(|all| &all.resource_rules) {
        for kind in catalog.kinds().filter(|kind| names(rule, *kind)) {
            let versions = rule.api_versions.iter().map(String::as_str);
            let served =
                versions.filter(|version| catalog.resource(kind.group(), version, kind.plural()).is_some());
            found.extend(served.map(|version| (kind, version)));
        }
    }
    found.sort_unstable();
    found.dedup();
    found.truncate(KINDS_MAX);
    found
}

/// Policies see all of the metadata, which a definition's schema leaves out.
fn types(catalog: &Catalog, kind: Kind, version: &str) -> Value {
    let mut types = schema::structural(kind);
    let defined = catalog
        .definition(kind)
        .and_then(|definition| definition.version(version));
    let fields = defined.and_then(|version| version.schema()["properties"].as_object());
    for (name, field) in fields
        .into_iter()
        .flatten()
        .filter(|(name, _)| *name != "metadata")
    {
        types["properties"][name] = field.clone();
    }
    types
}
