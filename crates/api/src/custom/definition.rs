//! [`Definition`]: a custom kind with the versions in which it is served.

use std::{cmp::Reverse, sync::Arc};

use serde_json::Value;

use super::{Schema, fill_defaults, prune};
use crate::marks::STORED_VERSION;
use crate::{
    ConversionStrategy, CustomResourceDefinition, CustomResourceDefinitionVersion as Version, Kind, Object,
    Resource, ResourceScope, WebhookConversion, kind::Description, path::Path,
};

/// A custom kind and its CustomResourceDefinition. Clones share the definition.
#[derive(Clone, Debug)]
pub struct Definition {
    kind: Kind,
    pub(super) resource: Arc<Object>,
}

impl Definition {
    /// `None` unless the object is a CustomResourceDefinition of a kind that is not built in.
    pub fn new(object: &Arc<Object>) -> Option<Self> {
        let resource = CustomResourceDefinition::from_object(object)?;
        resource.built_in().is_none().then(|| Self {
            kind: resource.description().intern(),
            resource: object.clone(),
        })
    }

    /// The kind. Its version is the storage version, or the preferred one if that is not served.
    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// True if `kind` is this kind with the present names, version and subresources.
    pub fn is_current(&self, kind: Kind) -> bool {
        matches!((self.kind, kind), (Kind::Custom(own), Kind::Custom(other)) if own.is_identical(other))
    }

    pub(super) fn shares_a_name(&self, other: &Self) -> bool {
        let own = self.kind;
        let other = other.kind;
        own.group() == other.group() && (own == other || own.plural() == other.plural())
    }

    /// The CustomResourceDefinition.
    pub fn resource(&self) -> &CustomResourceDefinition {
        CustomResourceDefinition::from_object(&self.resource).expect("`new` has checked the kind")
    }

    /// The served versions, the preferred one first.
    pub fn versions(&self) -> Vec<&Version> {
        let mut versions: Vec<_> = self.resource().served().collect();
        versions.sort_by_key(|version| version_priority(&version.name));
        versions
    }

    /// The served version of this name.
    pub fn version(&self, name: &str) -> Option<&Version> {
        self.resource().served().find(|version| version.name == name)
    }

    /// The webhook that converts between the versions; without one, they differ in name only.
    pub fn conversion_webhook(&self) -> Option<&WebhookConversion> {
        let conversion = &self.resource().spec.conversion;
        conversion
            .webhook
            .as_ref()
            .filter(|_| conversion.strategy == ConversionStrategy::Webhook)
    }

    /// The version of a stored object's fields, for a kind with a conversion webhook.
    pub fn stored_version<'a>(&'a self, object: &'a Object) -> &'a str {
        let noted = object.meta().annotations.get(STORED_VERSION);
        let version = noted.or(self.resource().status.stored_versions.first());
        version.map_or(self.kind.version(), String::as_str)
    }

    /// Has [`Self::stored_version`] return this version for an object that was made from a [`Self::document`].
    pub fn note_stored_version(&self, object: &mut Object, version: &str) {
        if self.stored_version(object) != version {
            object
                .meta_mut()
                .annotations
                .insert(STORED_VERSION.to_owned(), version.to_owned());
        }
    }

    /// An object of this kind in one of its versions, pruned and defaulted by that version's present schema. A conversion
    /// webhook is the caller's to ask before.
    pub fn document(&self, object: &Object, version: &str) -> Value {
        let mut document = if object.meta().annotations.contains_key(STORED_VERSION) {
            let mut object = object.clone();
            object.meta_mut().annotations.remove(STORED_VERSION);
            object.to_value()
        } else {
            object.to_value()
        };
        if let Some(version) = self
            .resource()
            .spec
            .versions
            .iter()
            .find(|one| one.name == version)
        {
            document["apiVersion"] = format!("{}/{}", self.kind.group(), version.name).into();
            let schema = Schema::root(version.schema());
            prune(&mut document, schema, &Path::ROOT, &mut |_, _, _| {});
            fill_defaults(&mut document, schema);
        }
        document
    }
}

impl CustomResourceDefinition {
    /// The versions that clients may use.
    pub fn served(&self) -> impl Iterator<Item = &Version> {
        self.spec.versions.iter().filter(|version| version.served)
    }

    /// The version that is marked for storage.
    pub fn storage(&self) -> Option<&Version> {
        self.spec.versions.iter().find(|version| version.storage)
    }

    pub(crate) fn description(&self) -> Description {
        let main = self
            .served()
            .min_by_key(|version| (!version.storage, version_priority(&version.name)));
        let main = main.or_else(|| self.storage());
        let selectable = self.served().flat_map(|version| &version.selectable_fields);
        let mut selectable_fields: Vec<_> = selectable
            .map(|field| field.json_path.trim_start_matches('.').to_owned())
            .collect();
        selectable_fields.sort();
        selectable_fields.dedup();
        let names = self.spec.names.clone();
        Description {
            api_version: format!("{}/{}", self.spec.group, main.map_or("", |version| &version.name)),
            kind: names.kind,
            plural: names.plural,
            singular: names.singular,
            short_names: names.short_names,
            categories: names.categories,
            selectable_fields,
            namespaced: self.spec.scope != Some(ResourceScope::Cluster),
            has_status: match self.spec.conversion.strategy {
                ConversionStrategy::None => self.served().any(Version::has_status),
                // Servers before format 8 serve this version alone, and have to apply updates alike.
                ConversionStrategy::Webhook => main.is_some_and(Version::has_status),
            },
        }
    }
}

/// Sorts versions as Kubernetes prefers them: stable, beta, alpha, each with higher numbers first; then other names.
pub fn version_priority(name: &str) -> impl Ord + use<> {
    let numbered = name.strip_prefix('v').and_then(|rest| {
        let staged =
            |word: &str, stage: u8| rest.split_once(word).map(|(major, minor)| (stage, major, minor));
        let (stage, major, minor) = staged("alpha", 0)
            .or_else(|| staged("beta", 1))
            .unwrap_or((2, rest, "0"));
        Some((stage, major.parse::<u64>().ok()?, minor.parse::<u64>().ok()?))
    });
    (Reverse(numbered), name.to_owned())
}
