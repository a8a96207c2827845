//! [`Resource`]: what is served under a group, a version and a plural. Routing and discovery read the same tables.

mod subresource;
mod unstored;

use skep_api::Kind;
use skep_proto::request::Conversion;
use skep_state::State;

pub(crate) use self::subresource::{Action, SubresourceSpec};
use crate::{
    ApiError,
    path::ResourcePath,
    versions::{self, Alias},
};

/// A resource in one API version.
#[derive(Clone, Debug)]
pub(crate) struct Resource {
    pub group: &'static str,
    pub version: String,
    pub plural: &'static str,
    pub kind: &'static str,
    pub namespaced: bool,
    pub source: Source,
    /// Set if this is not the kind's own version.
    pub alias: Option<Alias>,
}

/// Where the documents of a resource come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Stored(Kind),
    /// A question about access or identity, which is posted and answered.
    Review,
    /// Bindings of pods to nodes, which name their pod in the body.
    Binding,
    /// The health of the control plane, under the names of Kubernetes' components.
    Components,
    /// The usage of nodes or pods.
    Metrics(Kind),
}

impl Resource {
    /// Every resource in every served version.
    pub(crate) fn all(state: &State) -> Vec<Self> {
        let mut all = Vec::new();
        for kind in state.kinds() {
            match state.catalog().definition(kind) {
                Some(definition) => all.extend(
                    definition
                        .versions()
                        .iter()
                        .map(|version| Self::stored(kind, &version.name)),
                ),
                None => all.push(Self::stored(kind, kind.version())),
            }
        }
        all.extend(Self::others(state));
        all
    }

    pub(crate) fn find(state: &State, path: &ResourcePath) -> Option<Self> {
        match state.catalog().resource(&path.group, &path.version, &path.plural) {
            Some(kind) => is_served(state, kind).then(|| Self::stored(kind, &path.version)),
            None => Self::others(state).find(|other| {
                other.group == path.group && other.version == path.version && other.plural == path.plural
            }),
        }
    }

    fn others(state: &State) -> impl Iterator<Item = Self> {
        let aliases = versions::aliases().filter(|alias| is_served(state, alias.kind));
        let aliases = aliases.map(|alias| Self {
            group: alias.group,
            alias: Some(alias),
            ..Self::stored(alias.kind, alias.version)
        });
        aliases.chain(unstored::all())
    }

    fn stored(kind: Kind, version: &str) -> Self {
        Self {
            group: kind.group(),
            version: version.to_owned(),
            plural: kind.plural(),
            kind: kind.as_str(),
            namespaced: kind.namespaced(),
            source: Source::Stored(kind),
            alias: None,
        }
    }

    pub(crate) fn stored_kind(&self) -> Option<Kind> {
        match self.source {
            Source::Stored(kind) => Some(kind),
            _ => None,
        }
    }

    pub(crate) fn conversion(&self) -> Option<Conversion> {
        self.alias?.conversion
    }

    pub(crate) fn api_version(&self) -> String {
        api_version(self.group, &self.version)
    }

    /// `deployments.apps`, or the plural alone in the core group.
    pub(crate) fn qualified(&self) -> String {
        match self.group {
            "" => self.plural.to_owned(),
            group => format!("{}.{group}", self.plural),
        }
    }

    pub(crate) fn list_kind(&self, state: &State) -> String {
        match self
            .stored_kind()
            .and_then(|kind| state.catalog().definition(kind))
        {
            Some(definition) => definition.resource().spec.names.list_kind.clone(),
            None => format!("{}List", self.kind),
        }
    }

    pub(crate) fn singular(&self) -> String {
        match self.source {
            Source::Stored(kind) => kind.singular().to_owned(),
            _ => self.kind.to_lowercase(),
        }
    }

    pub(crate) fn short_names(&self) -> &'static [&'static str] {
        match self.source {
            Source::Stored(kind) => kind.short_names(),
            Source::Components => &["cs"],
            _ => &[],
        }
    }

    pub(crate) fn verbs(&self) -> &'static [&'static str] {
        match self.source {
            Source::Stored(Kind::Namespace) => {
                &["create", "delete", "get", "list", "patch", "update", "watch"]
            }
            Source::Stored(_) => &[
                "create",
                "delete",
                "deletecollection",
                "get",
                "list",
                "patch",
                "update",
                "watch",
            ],
            Source::Review | Source::Binding => &["create"],
            Source::Metrics(_) | Source::Components => &["get", "list"],
        }
    }

    /// The warning for clients of a deprecated version.
    pub(crate) fn warning(&self, state: &State) -> Option<String> {
        if let Some(alias) = self.alias {
            return alias.warning();
        }
        let version = state
            .catalog()
            .definition(self.stored_kind()?)?
            .version(&self.version)?;
        version
            .deprecated
            .then(|| match version.deprecation_warning.as_str() {
                "" => format!("{} {} is deprecated", self.api_version(), self.kind),
                text => text.to_owned(),
            })
    }

    /// The error for an object that does not exist.
    pub(crate) fn missing(&self, name: &str) -> ApiError {
        let mut error = ApiError::not_found(format!("{} \"{name}\" not found", self.qualified()));
        let details = &mut *error.details;
        (details.group, details.kind, details.name) =
            (self.group.to_owned(), self.plural.to_owned(), name.to_owned());
        error
    }
}

pub(crate) fn api_version(group: &str, version: &str) -> String {
    match group {
        "" => version.to_owned(),
        group => format!("{group}/{version}"),
    }
}

fn is_served(state: &State, kind: Kind) -> bool {
    kind.is_custom() || kind.since() <= state.format()
}
