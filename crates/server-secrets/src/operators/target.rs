//! [`Target`]: the Secret that an operator's object writes, alone or beside other writers.

use std::collections::{BTreeMap, BTreeSet};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};
use skep_access::is_cluster_key;
use skep_api::marks::SYNCED_BY;
use skep_api::{
    CustomObject, OPAQUE_SECRET, Object, ObjectKey, OwnerReference, Secret, SecretTemplate, Time,
    merge::LAST_APPLIED, secret_operators::OperatorKind, validate,
};
use skep_state::{Change, State};

use super::{
    hashes::{self, DATA_HASH, MANAGED},
    target_key, writers_of,
};
use crate::{Data, TargetError, target::ADOPT};

/// The labels and annotations with which a Secret is handed over.
const HANDED_OVER: [&str; 3] = [ADOPT, MANAGED, "sealedsecrets.bitnami.com/managed"];

pub(super) struct Target<'a> {
    pub state: &'a State,
    pub writer: &'a CustomObject,
    pub policy: Policy,
    pub is_immutable: bool,
}

/// The operator's `creationPolicy`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Policy {
    Owner,
    /// The Secret outlives its writer.
    Orphan,
    /// The Secret has to exist, and keeps its other keys.
    Merge,
    CreateOrMerge,
}

#[derive(Default)]
pub(super) struct Content {
    pub data: Data,
    pub template: SecretTemplate,
}

/// The last write of one writer. It is stored with the data and not in a status, so that the two cannot part in a failover or
/// a restore.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Record {
    pub keys: BTreeSet<String>,
    /// A hash of the fields that decide on the data.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub spec: String,
    /// The last request for a refresh.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub request: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generated_at: Option<Time>,
}

impl<'a> Target<'a> {
    pub(super) fn live(&self) -> Option<&'a Secret> {
        self.state.get(&target_key(self.writer))
    }

    pub(super) fn record(&self) -> Option<Record> {
        self.records().remove(&id(self.writer))
    }

    /// True until the first write after a handover.
    pub(super) fn is_being_adopted(&self) -> bool {
        let is_requested = self
            .live()
            .is_some_and(|live| live.metadata.annotations.contains_key(ADOPT));
        self.is_handed_over() && (is_requested || self.record().is_none())
    }

    /// True if a user or the real operator has marked the Secret for its writer.
    fn is_handed_over(&self) -> bool {
        let mut marks = self
            .live()
            .into_iter()
            .flat_map(|live| live.metadata.labels.iter().chain(&live.metadata.annotations));
        marks.any(|(name, value)| HANDED_OVER.contains(&name.as_str()) && value == "true")
    }

    /// The Secret's present values for these keys; `None` if one is missing.
    pub(super) fn values<'k>(&self, keys: impl IntoIterator<Item = &'k String>) -> Option<Data> {
        let live = self.live()?;
        keys.into_iter()
            .map(|key| Some((key.clone(), live.bytes(key)?)))
            .collect()
    }

    /// The write that gives the Secret this content; `None` if it has it.
    pub(super) fn change(&self, content: Content, mut record: Record) -> Result<Option<Change>, String> {
        record.keys = content.data.keys().cloned().collect();
        let mut records = self.records_of_others();
        self.check_owner().map_err(|error| error.to_string())?;
        self.check_sharing(&records, &record)?;
        let mut wanted = self.with_data(&content.data);
        self.set_metadata(&mut wanted, content.template, !records.is_empty());
        if self.writer.kind == OperatorKind::ExternalSecret.kind() {
            let hash = hashes::of_data(&wanted);
            wanted
                .metadata
                .labels
                .insert(MANAGED.to_owned(), "true".to_owned());
            wanted.metadata.annotations.insert(DATA_HASH.to_owned(), hash);
        }
        records.insert(id(self.writer), record);
        wanted
            .metadata
            .annotations
            .insert(SYNCED_BY.to_owned(), serde_json::json!(records).to_string());
        validated(self.live(), wanted)
    }

    fn merges(&self) -> bool {
        matches!(self.policy, Policy::Merge | Policy::CreateOrMerge)
    }

    fn records(&self) -> BTreeMap<String, Record> {
        let text = self
            .live()
            .and_then(|live| live.metadata.annotations.get(SYNCED_BY));
        text.and_then(|text| serde_json::from_str(text).ok())
            .unwrap_or_default()
    }

    /// A merge also keeps the records of writers that do not exist: a restore may be about to create them.
    fn records_of_others(&self) -> BTreeMap<String, Record> {
        let mut records = self.records();
        records.retain(|name, _| *name != id(self.writer) && (self.merges() || self.has_writer(name)));
        records
    }

    fn has_writer(&self, name: &str) -> bool {
        writers_of(self.state, &target_key(self.writer))
            .into_iter()
            .any(|writer| id(writer) == name)
    }

    fn check_owner(&self) -> Result<(), TargetError> {
        let Some(live) = self.live() else { return Ok(()) };
        match live.metadata.controller() {
            Some(owner) if owner.uid == self.writer.metadata.uid => Ok(()),
            // An owner of these kinds would remove the merged keys again.
            Some(owner)
                if !self.merges() || ["ExternalSecret", "SealedSecret"].contains(&owner.kind.as_str()) =>
            {
                Err(TargetError::Owned(owner.kind.clone(), owner.name.clone()))
            }
            _ if self.merges() || self.record().is_some() => Ok(()),
            // skep sets the operator's label too, on Secrets that it only merges into.
            _ if self.is_handed_over()
                && (self.records().is_empty() || live.metadata.annotations.contains_key(ADOPT)) =>
            {
                Ok(())
            }
            _ => Err(TargetError::Exists(live.metadata.name.clone())),
        }
    }

    /// Two writers of one key would undo each other's writes without end.
    fn check_sharing(&self, others: &BTreeMap<String, Record>, own: &Record) -> Result<(), String> {
        if self.policy == Policy::Merge && self.live().is_none() {
            return Err(format!(
                "there is no Secret {} to merge into: create it, or change creationPolicy",
                target_key(self.writer).name
            ));
        }
        let mut present = others.iter().filter(|(name, _)| self.has_writer(name));
        match present.find(|(_, other)| !self.merges() || !other.keys.is_disjoint(&own.keys)) {
            Some((name, _)) => Err(format!(
                "{name} writes the Secret too: both have to merge, with different keys"
            )),
            None => Ok(()),
        }
    }

    fn with_data(&self, data: &Data) -> Secret {
        let mut secret = self
            .live()
            .cloned()
            .unwrap_or_else(|| empty_secret(target_key(self.writer)));
        let written = self.record().unwrap_or_default().keys;
        secret
            .data
            .retain(|key, _| self.merges() && !written.contains(key));
        secret.data.extend(
            data.iter()
                .map(|(key, value)| (key.clone(), STANDARD.encode(value))),
        );
        secret.immutable = self.is_immutable.then_some(true).or(secret.immutable);
        secret
    }

    /// In a shared Secret, the first value of a label or an annotation stays.
    fn set_metadata(&self, secret: &mut Secret, mut template: SecretTemplate, is_shared: bool) {
        let meta = &mut secret.metadata;
        template
            .annotations
            .retain(|name, _| name != Secret::CHANGED_AT && name != LAST_APPLIED);
        for (present, mut wanted) in [
            (&mut meta.labels, template.labels),
            (&mut meta.annotations, template.annotations),
        ] {
            wanted.retain(|name, _| !is_shared || !present.contains_key(name));
            present.extend(wanted);
        }
        meta.annotations
            .retain(|name, _| name != ADOPT && (self.merges() || name != LAST_APPLIED));
        meta.owner_references
            .retain(|owner| self.merges() || owner.uid != self.writer.metadata.uid);
        if self.policy == Policy::Owner {
            meta.owner_references.push(OwnerReference::controller_of(
                self.writer.kind,
                &self.writer.metadata,
            ));
        }
        if !template.r#type.is_empty() {
            secret.r#type = template.r#type;
        }
    }
}

fn id(writer: &CustomObject) -> String {
    format!("{}/{}", writer.kind, writer.metadata.name)
}

fn empty_secret(key: ObjectKey) -> Secret {
    let mut secret = Secret {
        r#type: OPAQUE_SECRET.to_owned(),
        ..Secret::default()
    };
    secret.metadata.namespace = key.namespace;
    secret.metadata.name = key.name;
    secret
}

fn validated(live: Option<&Secret>, wanted: Secret) -> Result<Option<Change>, String> {
    if is_reserved(&wanted) || live.is_some_and(is_reserved) {
        return Err(
            "a Secret of this name or type is filled by the cluster itself: choose another".to_owned(),
        );
    }
    if live == Some(&wanted) {
        return Ok(None);
    }
    let wanted = Object::from(wanted);
    let mut errors = validate::object(&wanted);
    errors.extend(
        live.into_iter()
            .flat_map(|live| validate::update(&live.clone().into(), &wanted)),
    );
    match (errors.first(), live) {
        // The message quotes the value, which a template may have made of a secret.
        (Some(error), _) if error.field.starts_with("metadata") => {
            Err(format!("the Secret would be invalid: check its {}", error.field))
        }
        (Some(error), _) => Err(TargetError::Invalid(error.to_string()).to_string()),
        (None, Some(_)) => Ok(Some(Change::update(wanted))),
        (None, None) => Ok(Some(Change::create(wanted))),
    }
}

fn is_reserved(secret: &Secret) -> bool {
    is_cluster_key(secret)
        || secret.r#type.starts_with("skep.io/")
        || secret.r#type == "kubernetes.io/service-account-token"
}
