//! The audit policy: the first matching rule gives a request its level.

use std::str::FromStr;

use serde::{Deserialize, Serialize};
use skep_api::yaml;

use crate::{Attributes, User, rule};

/// How much of a request is recorded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Level {
    /// Nothing.
    None,
    /// User, verb, object and result.
    #[default]
    Metadata,
    /// Also the document that a write sends.
    Request,
    /// Also the document that it returns.
    RequestResponse,
}

/// A `Policy` of `audit.k8s.io/v1`. The default records the metadata of everything but health checks and discovery.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Policy {
    rules: Vec<Rule>,
    #[serde(default)]
    omit_stages: Vec<Stage>,
}

/// An empty list matches everything.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Rule {
    level: Level,
    users: Vec<String>,
    user_groups: Vec<String>,
    verbs: Vec<String>,
    resources: Vec<Resources>,
    namespaces: Vec<String>,
    #[serde(rename = "nonResourceURLs")]
    paths: Vec<String>,
    omit_stages: Vec<Stage>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Resources {
    group: String,
    resources: Vec<String>,
    resource_names: Vec<String>,
}

/// Kubernetes' stages; every event is of `ResponseComplete`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
enum Stage {
    RequestReceived,
    ResponseStarted,
    ResponseComplete,
    Panic,
}

impl Policy {
    /// The level of a request. For Secrets and tokens it is `Metadata` at most.
    pub fn level(&self, user: &User, request: &Attributes) -> Level {
        let Some(rule) = self.rules.iter().find(|rule| rule.matches(user, request)) else {
            return Level::None;
        };
        if self
            .omit_stages
            .iter()
            .chain(&rule.omit_stages)
            .any(|stage| *stage == Stage::ResponseComplete)
        {
            return Level::None;
        }
        match (request.resource.as_str(), request.subresource.as_str()) {
            ("secrets" | "tokenreviews", _) | (_, "token") => rule.level.min(Level::Metadata),
            _ => rule.level,
        }
    }
}

impl Default for Policy {
    fn default() -> Self {
        let routine = Rule {
            level: Level::None,
            paths: ["/healthz*", "/livez*", "/readyz*", "/version"]
                .map(str::to_owned)
                .into(),
            ..Rule::default()
        };
        let discovery = Rule {
            user_groups: vec![crate::AUTHENTICATED.to_owned()],
            paths: ["/api*", "/openapi*"].map(str::to_owned).into(),
            ..routine.clone()
        };
        Self {
            rules: vec![routine, discovery, Rule::default()],
            omit_stages: Vec::new(),
        }
    }
}

impl FromStr for Policy {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut documents = yaml::documents(&yaml::without_marks(text)).map_err(|error| error.to_string())?;
        let mut document = documents
            .pop()
            .filter(|one| {
                documents.is_empty() && one["apiVersion"] == "audit.k8s.io/v1" && one["kind"] == "Policy"
            })
            .ok_or("must be one document with `apiVersion: audit.k8s.io/v1` and `kind: Policy`")?;
        if let Some(fields) = document.as_object_mut() {
            // Managed fields are always omitted.
            fields.retain(|name, _| {
                !["apiVersion", "kind", "metadata", "omitManagedFields"].contains(&name.as_str())
            });
        }
        for (index, rule) in document["rules"].as_array().into_iter().flatten().enumerate() {
            Rule::deserialize(rule).map_err(|error| format!("rules[{index}]: {error}"))?;
        }
        Self::deserialize(&document).map_err(|error| error.to_string())
    }
}

impl Rule {
    fn matches(&self, user: &User, request: &Attributes) -> bool {
        any(&self.users, |name| *name == user.name)
            && any(&self.user_groups, |group| user.is_in(group))
            && any(&self.verbs, |verb| *verb == request.verb)
            && any(&self.paths, |path| {
                !request.path.is_empty() && rule::path_matches(path, &request.path)
            })
            && any(&self.namespaces, |namespace| {
                request.path.is_empty() && *namespace == request.namespace
            })
            && any(&self.resources, |resources| {
                request.path.is_empty() && resources.matches(request)
            })
    }
}

impl Resources {
    fn matches(&self, request: &Attributes) -> bool {
        (self.group == request.group || self.group == rule::ALL)
            && any(&self.resource_names, |name| *name == request.name)
            && any(&self.resources, |pattern| {
                rule::resource_matches(pattern, request)
                    || pattern.strip_suffix("/*") == Some(request.resource.as_str())
            })
    }
}

fn any<T>(list: &[T], matches: impl FnMut(&T) -> bool) -> bool {
    list.is_empty() || list.iter().any(matches)
}
