//! Keeps the catalog of custom kinds in step with the definitions.
//!
//! The log and snapshots name a custom kind only by group and kind. Every stored object gets the kind of its definition, with
//! the present names and version, so that replicas agree however the object reached them.

use std::sync::Arc;

use skep_api::{Kind, Object, custom::Definition};

use crate::{Refusal, State, Verb};

impl State {
    /// Gives the change the kind of its definition. Refuses new objects if the definition is gone or being deleted.
    pub(crate) fn resolve_kind(&self, verb: &mut Verb) -> Result<(), Refusal> {
        match verb {
            Verb::Create(object) => {
                self.resolve_object(object);
                self.check_defined(object)?;
            }
            Verb::Update(object) | Verb::UpdateStatus(object) => self.resolve_object(object),
            Verb::Delete { kind, .. } => *kind = self.defined(*kind),
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn resolve_object(&self, object: &mut Object) {
        if let Object::Custom(custom) = object {
            custom.kind = self.defined(custom.kind);
        }
    }

    /// Follows a stored object, if it is a definition.
    pub(crate) fn define(&mut self, object: &Arc<Object>) {
        let Some(definition) = Definition::new(object) else {
            return;
        };
        let kind = definition.kind();
        if self
            .catalog
            .insert(definition)
            .is_some_and(|before| before.is_current(kind))
        {
            return;
        }
        self.resolve_objects_of(kind);
    }

    fn resolve_objects_of(&mut self, kind: Kind) {
        let outdated: Vec<_> = self.objects(kind, None).cloned().collect();
        for mut object in outdated {
            self.resolve_object(Arc::make_mut(&mut object));
            self.tables.put(object);
        }
    }

    /// Follows a removed object, if it is a definition.
    pub(crate) fn undefine(&mut self, object: &Object) {
        if let Object::CustomResourceDefinition(resource) = object
            && let Some(kind) = self.catalog.defined_by(&resource.metadata.name)
        {
            self.catalog.remove(kind);
            self.define_bundled();
            self.resolve_objects_of(kind);
        }
    }

    /// Follows the format.
    pub(crate) fn define_bundled(&mut self) {
        self.catalog.add_bundled(self.format());
    }

    fn defined(&self, kind: Kind) -> Kind {
        self.catalog.definition(kind).map_or(kind, Definition::kind)
    }

    fn check_defined(&self, object: &Object) -> Result<(), Refusal> {
        let kind = object.kind();
        let why = match self.catalog.definition(kind) {
            None if kind.is_custom() => "its CustomResourceDefinition does not exist",
            Some(definition) if definition.resource().metadata.is_deleting() => {
                "its CustomResourceDefinition is being deleted"
            }
            _ => return Ok(()),
        };
        Err(Refusal::Forbidden {
            kind,
            key: object.key(),
            why: why.to_owned(),
        })
    }
}
