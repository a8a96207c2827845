//! [`Resource`]: a document, with the names that it had in lower layers.

use std::fmt;

use serde_json::Value;
use skep_api::Kind;

use crate::{
    Step,
    fields::{self, text},
};

/// A document that is being built.
#[derive(Clone, Debug)]
pub(crate) struct Resource {
    /// A mapping with `kind` and `metadata.name`.
    pub(crate) document: Value,
    /// The kustomizations that have included it, by their number in the build.
    pub(crate) layers: Vec<usize>,
    /// True if the name gets the hash of the content in the end.
    pub(crate) hashed: bool,
    /// Earlier namespaces and names, by which patches and references still find it.
    former: Vec<(String, String)>,
}

impl Resource {
    pub(crate) fn new(mut document: Value) -> Step<Self> {
        check(&document)?;
        // As in kustomize, a JSON patch may add an annotation without creating the mapping. The build drops it if it stays empty.
        fields::mapping(&mut document, "metadata.annotations");
        Ok(Self {
            document,
            layers: Vec::new(),
            hashed: false,
            former: Vec::new(),
        })
    }

    pub(crate) fn kind(&self) -> &str {
        text(&self.document["kind"])
    }

    pub(crate) fn group_version(&self) -> (&str, &str) {
        let api_version = text(&self.document["apiVersion"]);
        api_version.split_once('/').unwrap_or(("", api_version))
    }

    pub(crate) fn name(&self) -> &str {
        text(&self.document["metadata"]["name"])
    }

    /// `default` if none is set; empty for a cluster-scoped kind.
    pub(crate) fn namespace(&self) -> &str {
        match text(&self.document["metadata"]["namespace"]) {
            _ if !self.is_namespaced() => "",
            "" => "default",
            namespace => namespace,
        }
    }

    pub(crate) fn built_in(&self) -> Option<Kind> {
        Kind::from_name(self.kind()).filter(|kind| kind.group() == self.group_version().0)
    }

    /// Kinds that skep does not have built in count as namespaced.
    pub(crate) fn is_namespaced(&self) -> bool {
        self.built_in().is_none_or(Kind::namespaced)
    }

    /// The earlier and the present namespace and name.
    pub(crate) fn keys(&self) -> impl Iterator<Item = (&str, &str)> {
        let former = self
            .former
            .iter()
            .map(|(namespace, name)| (namespace.as_str(), name.as_str()));
        former.chain([(self.namespace(), self.name())])
    }

    /// True if a patch or generator with the identity of `other` means this resource.
    pub(crate) fn answers_to(&self, other: &Self) -> bool {
        self.kind() == other.kind()
            && self.group_version() == other.group_version()
            && self.keys().any(|key| key == (other.namespace(), other.name()))
    }

    /// Sets `name` or `namespace`.
    pub(crate) fn rename(&mut self, field: &str, value: &str) {
        self.remember();
        self.document["metadata"][field] = value.into();
    }

    /// Changes the document in any way that leaves it a kind and a name.
    pub(crate) fn edit(&mut self, change: impl FnOnce(&mut Value) -> Step) -> Step {
        let before = self.to_string();
        self.remember();
        change(&mut self.document)
            .and_then(|()| check(&self.document))
            .map_err(|problem| format!("{before}: {problem}"))
    }

    fn remember(&mut self) {
        let key = (self.namespace().to_owned(), self.name().to_owned());
        if !self.former.contains(&key) {
            self.former.push(key);
        }
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match text(&self.document["metadata"]["namespace"]) {
            "" => write!(f, "{} {}", self.kind(), self.name()),
            namespace => write!(f, "{} {namespace}/{}", self.kind(), self.name()),
        }
    }
}

fn check(document: &Value) -> Step {
    match (text(&document["kind"]), text(&document["metadata"]["name"])) {
        ("", _) => Err("a document lacks `kind`".to_owned()),
        (kind, "") => Err(format!("a {kind} lacks `metadata.name`")),
        _ => Ok(()),
    }
}
