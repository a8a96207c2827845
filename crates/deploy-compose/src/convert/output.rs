//! Collects the objects: adds their metadata, removes empty fields, and validates them as the server will.

use std::{collections::BTreeMap, net::IpAddr, time::Duration};

use serde_json::{Value as Json, json};
use skep_api::{
    Kind,
    admit::{self, Validation},
    stack::{SERVICE, STACK},
};

use super::{Converter, Requirement, Service, Stack, ports::Published, storage::Claim};
use crate::{Adopted, Location, Upload};

/// Fields that mean something when they are empty.
const MEANINGFUL: [&str; 2] = ["emptyDir", "namespaceSelector"];
/// The memory of a document's tree for each byte of its text, roughly.
const TREE_FACTOR: usize = 4;

#[derive(Default)]
pub(super) struct Output {
    objects: Vec<Json>,
    indexes: BTreeMap<(Kind, String), usize>,
    pub(super) requirements: Vec<Requirement>,
    pub(super) adopted: Vec<Adopted>,
    pub(super) uploads: Vec<Upload>,
    pub(super) mounts_directory: bool,
    pub(super) health_deadlines: BTreeMap<String, Duration>,
    pub(super) published: Published,
    /// The service that has each fixed address of each network.
    pub(super) fixed_addresses: BTreeMap<(String, IpAddr), String>,
    /// By the keys of their volumes.
    pub(super) claims: BTreeMap<String, Claim>,
}

impl Output {
    pub(super) fn has_claim(&self, name: &str) -> bool {
        self.indexes
            .contains_key(&(Kind::PersistentVolumeClaim, name.to_owned()))
    }

    pub(super) fn into_stack(mut self) -> Stack {
        self.objects.sort_by_key(|object| {
            (
                object["metadata"]["namespace"].is_string(),
                object["spec"]["template"].is_object(),
            )
        });
        Stack {
            objects: self.objects,
            requirements: self.requirements,
            adopted: self.adopted,
            uploads: self.uploads,
            mounts_directory: self.mounts_directory,
            health_deadlines: self.health_deadlines,
        }
    }
}

impl Converter<'_> {
    /// Adds an object that belongs to one service.
    pub(super) fn emit_for(&mut self, service: &Service<'_>, kind: Kind, name: &str, mut object: Json) {
        object["metadata"]["labels"][SERVICE] = json!(service.name);
        self.emit(&service.node.at, kind, name, object);
    }

    /// Adds an object, unless an equal one has been added.
    pub(super) fn emit(&mut self, at: &Location, kind: Kind, name: &str, mut object: Json) {
        object["apiVersion"] = kind.api_version().into();
        object["kind"] = kind.as_str().into();
        object["metadata"]["name"] = name.into();
        object["metadata"]["namespace"] = json!(kind.namespaced().then_some(&self.options.name));
        object["metadata"]["labels"][STACK] = json!(self.options.name);
        remove_empty(&mut object);
        let key = (kind, name.to_owned());
        if let Some(index) = self.output.indexes.get(&key) {
            if self.output.objects[*index] != object {
                self.report.error(
                    at,
                    format!("something else also becomes the {kind} `{name}`: rename one of them"),
                );
            }
            return;
        }
        // After an error, objects lack the parts that were refused: validation would only repeat that.
        if self.report.failed()
            || self
                .report
                .spend(at, object.to_string().len() * TREE_FACTOR)
                .is_none()
        {
            return;
        }
        let decoded = (!kind.is_custom()).then(|| admit::decode(object.clone(), Validation::Strict));
        for error in decoded.and_then(Result::err).unwrap_or_default() {
            self.report
                .error(at, format!("its {kind} would be invalid: {error}"));
        }
        self.output.indexes.insert(key, self.output.objects.len());
        self.output.objects.push(object);
    }
}

pub(super) fn remove_empty(value: &mut Json) {
    match value {
        Json::Array(items) => items.iter_mut().for_each(remove_empty),
        Json::Object(fields) => fields.retain(|key, field| {
            remove_empty(field);
            match field {
                Json::Null => false,
                Json::Array(items) => !items.is_empty(),
                Json::Object(inner) => !inner.is_empty() || MEANINGFUL.contains(&key.as_str()),
                _ => true,
            }
        }),
        _ => {}
    }
}
