//! [`Catalog`]: finds built-in and custom kinds by their names.

use std::{collections::BTreeMap, sync::Arc};

use serde_json::Value;

use super::{Definition, bundled};
use crate::{CustomResourceDefinition, DecodeError, Kind, Object};

/// The most CustomResourceDefinitions of a cluster.
pub const DEFINITIONS_MAX: usize = 2000;

/// The kinds of a cluster: the built-in ones and those of its definitions. A clone is cheap.
#[derive(Clone, Debug, Default)]
pub struct Catalog(Arc<BTreeMap<Kind, Definition>>);

impl Catalog {
    /// Adds a definition, in place of bundled ones with its names; returns the one of its kind that it replaces.
    pub fn insert(&mut self, definition: Definition) -> Option<Definition> {
        let all = Arc::make_mut(&mut self.0);
        let before = all.remove(&definition.kind());
        all.retain(|_, other| !other.shares_a_name(&definition) || !other.is_bundled());
        all.insert(definition.kind(), definition);
        before
    }

    /// Adds the bundled definitions of a format whose names no installed one has.
    pub fn add_bundled(&mut self, format: u32) {
        for definition in bundled::of_format(format) {
            if !self.definitions().any(|other| definition.shares_a_name(other)) {
                self.insert(definition.clone());
            }
        }
    }

    /// Removes the definition of a kind.
    pub fn remove(&mut self, kind: Kind) {
        Arc::make_mut(&mut self.0).remove(&kind);
    }

    /// All definitions, ordered by group and kind.
    pub fn definitions(&self) -> impl Iterator<Item = &Definition> {
        self.0.values()
    }

    /// The definition of a custom kind.
    pub fn definition(&self, kind: Kind) -> Option<&Definition> {
        self.0.get(&kind)
    }

    /// The custom kind that the CustomResourceDefinition of this name adds.
    pub fn defined_by(&self, name: &str) -> Option<Kind> {
        let (plural, group) = name.split_once('.')?;
        let mut kinds = self.definitions().map(Definition::kind);
        kinds.find(|kind| kind.plural() == plural && kind.group() == group)
    }

    /// The built-in kinds, then the custom kinds that have a served version.
    pub fn kinds(&self) -> impl Iterator<Item = Kind> {
        let served = self
            .definitions()
            .filter(|one| one.resource().served().next().is_some());
        Kind::ALL.into_iter().chain(served.map(Definition::kind))
    }

    /// Finds a kind by any of its names, see [`Kind::is_called`]. Built-in kinds take precedence.
    pub fn find(&self, alias: &str) -> Option<Kind> {
        self.kinds().find(|kind| kind.is_called(alias))
    }

    /// The kind that is served under `/apis/GROUP/VERSION/PLURAL`.
    pub fn resource(&self, group: &str, version: &str, plural: &str) -> Option<Kind> {
        self.kinds()
            .find(|kind| kind.plural() == plural && self.serves(*kind, group, version))
    }

    /// The kind that a document names.
    ///
    /// # Errors
    /// If `apiVersion` or `kind` is missing, or the kind is not served in that version.
    pub fn kind_of(&self, document: &Value) -> Result<Kind, DecodeError> {
        Object::kind_of(document).or_else(|error| {
            let DecodeError::UnknownKind { api_version, kind } = &error else {
                return Err(error);
            };
            let (group, version) = api_version.split_once('/').unwrap_or_default();
            let mut kinds = self.definitions().map(Definition::kind);
            let found = kinds.find(|one| one.as_str() == kind && self.serves(*one, group, version));
            found.ok_or(error)
        })
    }

    /// The document of any object; that of a custom object as [`Definition::document`] gives it.
    pub fn document(&self, object: &Object, version: &str) -> Value {
        if let Some(definition) = self.definition(object.kind()) {
            return definition.document(object, version);
        }
        let mut document = object.to_value();
        // Watchers may receive the deletion of an object after its definition is gone.
        if object.kind().is_custom() {
            document["apiVersion"] = format!("{}/{version}", object.kind().group()).into();
        }
        document
    }

    /// A name of the definition that another kind of its group has already, with that kind.
    pub fn conflict<'a>(&self, resource: &'a CustomResourceDefinition) -> Option<(&'a str, Kind)> {
        let names = &resource.spec.names;
        let own = resource
            .built_in()
            .or_else(|| self.defined_by(&resource.metadata.name));
        let kinds = Kind::ALL
            .into_iter()
            .chain(self.definitions().map(Definition::kind));
        let mut others = kinds.filter(|kind| kind.group() == resource.spec.group && Some(*kind) != own);
        others.find_map(|other| {
            let mut all = [&names.kind, &names.plural, &names.singular]
                .into_iter()
                .chain(&names.short_names);
            all.find(|name| other.is_called(name))
                .map(|name| (name.as_str(), other))
        })
    }

    fn serves(&self, kind: Kind, group: &str, version: &str) -> bool {
        kind.group() == group
            && match self.definition(kind) {
                Some(definition) => definition.version(version).is_some(),
                None => kind.version() == version,
            }
    }
}
