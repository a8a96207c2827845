//! [`Selection`]: the requests and the parameters that a policy and its binding select.

use std::sync::Arc;

use serde_json::{Value, json};
use skep_api::{
    Kind, MatchResources, NamedRuleWithOperations, Object, ObjectKey, ParamKind, ParamRef,
    ParameterNotFoundAction,
};
use skep_state::State;

use crate::dynamic_admission::{matching, request::Request, view::View};

/// No policy reviews these, so that any policy can be removed.
const EXEMPT: [Kind; 4] = [
    Kind::MutatingAdmissionPolicy,
    Kind::MutatingAdmissionPolicyBinding,
    Kind::ValidatingAdmissionPolicy,
    Kind::ValidatingAdmissionPolicyBinding,
];

/// Each of them has a budget of its own.
const PARAMS_MAX: usize = 64;

pub(crate) struct Selection {
    /// The policy's, and the binding's if it has any.
    resources: Vec<MatchResources>,
    params: Option<(ParamKind, ParamRef)>,
    /// The version of the resource that the policy's rule names.
    pub(super) view: View,
}

impl Selection {
    /// `None` unless the rules of both the policy and the binding match the request.
    pub(super) fn of(
        state: &State,
        request: &Request<'_>,
        policy: &MatchResources,
        binding: Option<&MatchResources>,
        params: Option<(&ParamKind, &ParamRef)>,
    ) -> Option<Self> {
        if EXEMPT.contains(&request.kind)
            || binding.is_some_and(|wanted| view(state, wanted, request).is_none())
        {
            return None;
        }
        Some(Self {
            view: view(state, policy, request)?,
            resources: [policy].into_iter().chain(binding).cloned().collect(),
            params: params.map(|(kind, wanted)| (kind.clone(), wanted.clone())),
        })
    }

    /// True if the selectors of policy and binding match. `versions` are the new and the old object, or `null`.
    pub(crate) fn selects(&self, state: &State, request: &Request<'_>, versions: [&Value; 2]) -> bool {
        self.resources.iter().all(|wanted| {
            matching::selects(
                state,
                request,
                versions,
                &wanted.namespace_selector,
                &wanted.object_selector,
            )
        })
    }

    /// The policy is evaluated once for each.
    pub(super) fn params(&self, state: &State, request: &Request<'_>) -> Result<Vec<Value>, String> {
        let Some((named, wanted)) = &self.params else {
            return Ok(vec![Value::Null]);
        };
        let kind = state
            .catalog()
            .kind_of(&json!({ "apiVersion": named.api_version, "kind": named.kind }));
        let kind =
            kind.map_err(|_| format!("paramKind: {} of {} is not served", named.kind, named.api_version))?;
        let namespace = match (wanted.namespace.as_str(), request.key.namespace.as_str()) {
            _ if !kind.namespaced() => "",
            ("", "") => return Err("paramRef needs a namespace for a cluster-scoped request".to_owned()),
            ("", namespace) | (namespace, _) => namespace,
        };
        let found: Vec<&Arc<Object>> = match &wanted.selector {
            Some(selector) => {
                let all = state.objects(kind, kind.namespaced().then_some(namespace));
                all.filter(|object| selector.matches(&object.meta().labels))
                    .collect()
            }
            None => Vec::from_iter(state.object(kind, &ObjectKey::new(namespace, &wanted.name))),
        };
        if found.is_empty() && wanted.parameter_not_found_action == Some(ParameterNotFoundAction::Deny) {
            return Err("no params found for policy binding with `Deny` parameterNotFoundAction".to_owned());
        }
        if found.len() > PARAMS_MAX {
            return Err(format!(
                "paramRef selects {} objects, {PARAMS_MAX} are allowed",
                found.len()
            ));
        }
        let version = named.api_version.rsplit('/').next().unwrap_or_default();
        Ok(found
            .into_iter()
            .map(|object| state.catalog().document(object, version))
            .collect())
    }
}

fn view(state: &State, wanted: &MatchResources, request: &Request<'_>) -> Option<View> {
    let find = |rules: &[NamedRuleWithOperations]| {
        let named = rules
            .iter()
            .filter(|rule| rule.resource_names.is_empty() || rule.resource_names.contains(&request.key.name));
        let rules: Vec<_> = named.map(NamedRuleWithOperations::rule).collect();
        matching::view(state, &rules, wanted.match_policy, request)
    };
    match find(&wanted.exclude_resource_rules) {
        Some(_) => None,
        None if wanted.resource_rules.is_empty() => Some(View::of(request)),
        None => find(&wanted.resource_rules),
    }
}
