//! Finds the kinds of documents: built in, defined among the documents, or known to the server.

use serde_json::Value;
use skep_api::{Kind, KindDescription, Object};

use crate::{Context, discovery};

/// The custom kinds that a set of documents may use.
pub(super) struct Kinds(Vec<Kind>);

impl Kinds {
    /// Asks the server only if a document could be of a custom kind that the others do not define.
    pub(super) async fn for_documents(ctx: &Context, documents: &[&Value]) -> anyhow::Result<Self> {
        let mut kinds = Self(documents.iter().copied().filter_map(defined).collect());
        if documents
            .iter()
            .any(|document| named(document).is_some() && kinds.of(document).is_none())
        {
            kinds.0.extend(discovery::kinds(ctx).await?);
        }
        Ok(kinds)
    }

    /// The server checks the version of a custom kind.
    pub(super) fn of(&self, document: &Value) -> Option<Kind> {
        match named(document) {
            Some(named) => self.0.iter().copied().find(|kind| *kind == named),
            None => Object::kind_of(document).ok(),
        }
    }
}

/// The custom kind that a document names, whether it exists or not.
fn named(document: &Value) -> Option<Kind> {
    Kind::provisional(document["apiVersion"].as_str()?, document["kind"].as_str()?, true)
}

/// The kind that a CustomResourceDefinition adds.
fn defined(document: &Value) -> Option<Kind> {
    Object::kind_of(document)
        .ok()
        .filter(|kind| *kind == Kind::CustomResourceDefinition)?;
    let text = |pointer: &str| Some(document["spec"].pointer(pointer)?.as_str()?.to_owned());
    let kind = text("/names/kind")?;
    Some(Kind::discovered(KindDescription {
        plural: text("/names/plural")?,
        singular: kind.to_ascii_lowercase(),
        api_version: format!("{}/{}", text("/group")?, text("/versions/0/name")?),
        kind,
        namespaced: document["spec"]["scope"] != "Cluster",
        ..KindDescription::default()
    }))
}
