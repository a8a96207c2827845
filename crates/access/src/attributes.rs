//! [`Attributes`], a request as authorization sees it.

use std::fmt;

use serde::Deserialize;
use skep_api::{Kind, ObjectKey};

/// A verb on a resource or on another URL. Deserializes from the attributes of an access review.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Attributes {
    /// Such as `list` or `deletecollection`; for a path, the HTTP method in lower case.
    pub verb: String,
    /// The API group; empty for the core group.
    pub group: String,
    /// The plural, such as `pods`.
    pub resource: String,
    /// Such as `log`; empty for the object itself.
    pub subresource: String,
    /// Empty for all namespaces, and for cluster-scoped kinds.
    pub namespace: String,
    /// Empty for a collection.
    pub name: String,
    /// The URL's path if it is no resource; otherwise empty.
    pub path: String,
}

impl Attributes {
    /// A verb on one object. A Namespace counts as lying in itself, so that its role bindings apply.
    pub fn object(verb: &str, kind: Kind, key: &ObjectKey) -> Self {
        let mut attributes = Self::collection(verb, kind, &key.namespace).named(&key.name);
        if kind == Kind::Namespace && verb != "create" {
            attributes.namespace.clone_from(&key.name);
        }
        attributes
    }

    /// A verb on all objects of a kind in a namespace; in all namespaces if that is empty.
    pub fn collection(verb: &str, kind: Kind, namespace: &str) -> Self {
        let namespace = if kind.namespaced() { namespace } else { "" };
        Self::resource(verb, kind.group(), kind.plural()).in_namespace(namespace)
    }

    /// A verb on a resource that is no stored kind, such as `pods` in `metrics.k8s.io`.
    pub fn resource(verb: &str, group: &str, resource: &str) -> Self {
        Self {
            verb: verb.to_owned(),
            group: group.to_owned(),
            resource: resource.to_owned(),
            ..Self::default()
        }
    }

    /// A verb on a URL that is no resource, such as `get` on `/metrics`.
    pub fn path(verb: &str, path: &str) -> Self {
        Self {
            verb: verb.to_owned(),
            path: path.to_owned(),
            ..Self::default()
        }
    }

    /// Narrows the request to a namespace.
    #[must_use]
    pub fn in_namespace(mut self, namespace: &str) -> Self {
        namespace.clone_into(&mut self.namespace);
        self
    }

    /// Narrows the request to one object.
    #[must_use]
    pub fn named(mut self, name: &str) -> Self {
        name.clone_into(&mut self.name);
        self
    }

    /// Directs the request at a subresource; at the object itself if that is empty.
    #[must_use]
    pub fn subresource(mut self, subresource: &str) -> Self {
        subresource.clone_into(&mut self.subresource);
        self
    }

    /// The resource as rules write it: `pods` or `pods/log`.
    pub fn full_resource(&self) -> String {
        match self.subresource.as_str() {
            "" => self.resource.clone(),
            subresource => format!("{}/{subresource}", self.resource),
        }
    }
}

/// In the words of Kubernetes' refusals, which programs search for.
impl fmt::Display for Attributes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.is_empty() {
            return write!(f, "{} path {:?}", self.verb, self.path);
        }
        write!(
            f,
            "{} resource {:?} in API group {:?}",
            self.verb,
            self.full_resource(),
            self.group
        )?;
        match self.namespace.as_str() {
            "" => f.write_str(" at the cluster scope"),
            namespace => write!(f, " in the namespace {namespace:?}"),
        }
    }
}
