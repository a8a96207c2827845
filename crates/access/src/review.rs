//! Answers the reviews of `authorization.k8s.io/v1`, as JSON.

use serde::Deserialize;
use serde_json::{Value, json};
use skep_state::State;

use crate::{Attributes, User, rbac};

/// The `spec` of an access review.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AccessSpec {
    resource_attributes: Option<Attributes>,
    non_resource_attributes: Option<Attributes>,
    user: String,
    groups: Option<Vec<String>>,
}

impl AccessSpec {
    /// The request in question.
    ///
    /// # Errors
    /// Unless the spec has exactly one kind of attributes.
    pub fn request(&self) -> Result<Attributes, &'static str> {
        match (&self.resource_attributes, &self.non_resource_attributes) {
            (Some(resource), None) => Ok(Attributes {
                path: String::new(),
                ..resource.clone()
            }),
            (None, Some(url)) if !url.path.is_empty() => Ok(Attributes::path(&url.verb, &url.path)),
            _ => Err("spec: set either resourceAttributes, or nonResourceAttributes with a path"),
        }
    }

    /// The user in question, in the stated groups only.
    ///
    /// # Errors
    /// If the spec names neither a user nor a group.
    pub fn user(&self) -> Result<User, &'static str> {
        let groups = self.groups.clone().unwrap_or_default();
        if self.user.is_empty() && groups.is_empty() {
            return Err("spec.user: name a user, or groups in spec.groups");
        }
        Ok(User {
            name: self.user.clone(),
            groups,
            ..User::default()
        })
    }
}

/// The `status` of an access review. A refusal has no reason: kubectl would print it after its `no`, which scripts compare.
pub fn access(state: &State, user: &User, request: &Attributes) -> Value {
    match rbac::find(state, user, request) {
        Some(grant) => json!({ "allowed": true, "reason": grant.to_string() }),
        None => json!({ "allowed": false }),
    }
}

/// The `status` of a SelfSubjectRulesReview.
pub fn rules(state: &State, user: &User, namespace: &str) -> Value {
    let mut resources = rbac::rules_of(state, user, namespace);
    let mut paths = rbac::rules_of(state, user, "");
    resources.retain(|rule| rule.non_resource_urls.is_empty());
    paths.retain(|rule| !rule.non_resource_urls.is_empty());
    json!({ "resourceRules": resources, "nonResourceRules": paths, "incomplete": false })
}
