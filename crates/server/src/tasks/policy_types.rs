//! Writes `status.typeChecking` of validating admission policies: the faults of their expressions for the kinds that they name.

use std::{sync::Arc, time::Duration};

use serde_json::{Value, json};
use skep_api::{
    Kind, NamedRuleWithOperations, ValidatingAdmissionPolicy, ValidatingAdmissionPolicySpec, custom::Catalog,
    schema,
};
use skep_state::{Change, Precondition};

use crate::{
    failure::Failure,
    replica::Replica,
    tasks::{
        queue::{KeyedQueue, Requeue, When},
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

    type Queue = KeyedQueue<When>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(When(|event| {
            matches!(
                event.kind,
                Kind::ValidatingAdmissionPolicy | Kind::CustomResourceDefinition
            )
        }))
    }

    /// A refused change has lost against another write, which causes another call.
    async fn reconcile(&self, (): ()) -> Result<Requeue, Failure> {
        let state = self.0.view();
        let policies = Vec::from_iter(state.list::<ValidatingAdmissionPolicy>(None));
        for policy in policies {
            if let Some(change) = status_change(state.catalog(), policy) {
                self.0.propose("", vec![change]).await?;
            }
            tokio::task::yield_now().await;
        }
        Ok(Requeue::OnChange)
    }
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
