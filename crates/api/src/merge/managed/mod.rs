//! Field management: which client owns which field (`metadata.managedFields`), and server-side apply.
//!
//! Only clients' writes are recorded. What controllers and agents write has no manager, and conflicts with nobody.

mod apply;
mod entry;
mod field_set;
mod overlay;
mod packed;
mod topology;
mod walk;

use std::mem;

use serde_json::Value;

use self::{
    ManagedFieldsOperation::Update,
    field_set::FieldSet,
    topology::{DEPTH_MAX, Topology},
    walk::{Members, changed},
};
pub use self::{
    apply::{Apply, Conflicts},
    entry::{ManagedFieldsEntry, ManagedFieldsOperation},
    overlay::overlay,
    packed::PackedFieldSet,
};
use crate::{FieldError, Kind, Object, Reason, Time, value::OBJECT_BYTES_MAX};

/// The first format with `managedFields`.
pub const SINCE: u32 = 5;

/// The longest name of a field manager, in bytes.
pub const NAME_BYTES_MAX: usize = 128;

/// Beyond this many entries of updates, the oldest are merged into one of the manager [`ANCIENT`].
const UPDATERS_MAX: usize = 10;
const ANCIENT: &str = "ancient-changes";

const FIELDS_TYPE: &str = "FieldsV1";

/// A client that writes to an object.
#[derive(Clone, Copy, Debug)]
pub struct FieldManager<'a> {
    /// Such as `helm`.
    pub name: &'a str,
    /// Empty for the object itself.
    pub subresource: &'a str,
    /// The object's kind.
    pub kind: Kind,
    /// The OpenAPI schema, if the kind is custom.
    pub schema: Option<&'a Value>,
    /// The time of the write.
    pub now: Time,
}

impl<'a> FieldManager<'a> {
    /// The entries after a write that is no apply: the manager takes over the fields that it changes.
    pub fn update(
        &self,
        mut entries: Vec<ManagedFieldsEntry>,
        before: Option<&Value>,
        after: &Value,
    ) -> Vec<ManagedFieldsEntry> {
        let written = changed(before, after, self.topology(), Members::All);
        if let Some(before) = before.filter(|_| !entries.is_empty()) {
            let lost = changed(Some(after), before, self.topology(), Members::All);
            disown(&mut entries, &lost.union(written.clone()));
        }
        if !written.is_empty() {
            let fields = union(&self.take(&mut entries, Update)).union(written);
            self.merge_oldest(&mut entries);
            self.put(&mut entries, Update, PackedFieldSet::of(&fields));
        }
        entries
    }

    fn topology(&self) -> Topology<'a> {
        Topology::of(self.kind, self.schema)
    }

    /// Removes the manager's entry. A client may have stated several.
    fn take(
        &self,
        entries: &mut Vec<ManagedFieldsEntry>,
        operation: ManagedFieldsOperation,
    ) -> Vec<ManagedFieldsEntry> {
        let identity = (operation, self.name, self.subresource);
        entries
            .extract_if(.., |entry| entry.identity() == identity)
            .collect()
    }

    fn put(
        &self,
        entries: &mut Vec<ManagedFieldsEntry>,
        operation: ManagedFieldsOperation,
        fields: PackedFieldSet,
    ) {
        if !fields.is_empty() {
            entries.reserve_exact(1);
            entries.push(ManagedFieldsEntry {
                manager: self.name.to_owned(),
                operation,
                api_version: self.kind.api_version().to_owned(),
                time: Some(self.now.whole_secs()),
                fields_type: FIELDS_TYPE.to_owned(),
                fields_v1: fields.into(),
                subresource: self.subresource.to_owned(),
            });
        }
        entries.sort_by(|a, b| a.identity().cmp(&b.identity()));
    }

    /// Makes room for one more entry of an update.
    fn merge_oldest(&self, entries: &mut Vec<ManagedFieldsEntry>) {
        let updaters = entries.iter().filter(|entry| entry.operation == Update).count();
        if updaters < UPDATERS_MAX {
            return;
        }
        entries.sort_by_key(|entry| (entry.operation != Update, entry.manager != ANCIENT, entry.time));
        let fields = union(entries.drain(..updaters + 2 - UPDATERS_MAX).as_slice());
        let ancient = Self {
            name: ANCIENT,
            subresource: "",
            ..*self
        };
        ancient.put(entries, Update, PackedFieldSet::of(&fields));
    }
}

/// Removes `metadata.managedFields` from a client's document and returns the entries that it asks for: none for `[{}]`.
/// `None` keeps the stored ones: clients that do not know the field leave it out or garble it.
pub fn take_stated(document: &mut Value) -> Option<Vec<ManagedFieldsEntry>> {
    let stated = document
        .get_mut("metadata")?
        .as_object_mut()?
        .remove("managedFields")?;
    let mut entries: Vec<ManagedFieldsEntry> = serde_json::from_value(stated).ok()?;
    if entries == [ManagedFieldsEntry::default()] {
        return Some(Vec::new());
    }
    entries.sort_by(|a, b| a.identity().cmp(&b.identity()));
    let is_sound = |entry: &ManagedFieldsEntry| {
        entry.fields_type == FIELDS_TYPE && entry.fields_v1.unpack().depth() <= DEPTH_MAX
    };
    (!entries.is_empty() && entries.iter().all(is_sound)).then_some(entries)
}

/// Makes `new` equal to `live` if only the times of their entries differ, so that repeating a write changes nothing.
pub fn keep_times(live: &Object, new: &mut Object) {
    let before = &live.meta().managed_fields;
    let after = &mut new.meta_mut().managed_fields;
    let mut pairs = before.iter().zip(after.iter());
    if before.len() == after.len()
        && pairs.all(|(a, b)| a.identity() == b.identity() && a.fields_v1 == b.fields_v1)
    {
        let stamped = mem::replace(after, before.clone());
        if new != live {
            new.meta_mut().managed_fields = stamped;
        }
    }
}

/// Bounds the entries, which do not count towards the size of their object.
///
/// # Errors
/// If they are larger than an object may be.
pub fn check_size(entries: &[ManagedFieldsEntry]) -> Result<(), FieldError> {
    /// The names of an entry's fields, its operation and time.
    const OVERHEAD: usize = 128;
    let bytes = |entry: &ManagedFieldsEntry| {
        OVERHEAD
            + entry.manager.len()
            + entry.api_version.len()
            + entry.subresource.len()
            + entry.fields_v1.bytes()
    };
    if entries.iter().map(bytes).sum::<usize>() <= OBJECT_BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "would be longer than {OBJECT_BYTES_MAX} bytes: use fewer field managers, or set it to [{{}}] to forget them"
    );
    Err(FieldError::new(
        "metadata.managedFields",
        Reason::TooLong,
        message,
    ))
}

fn union(entries: &[ManagedFieldsEntry]) -> FieldSet {
    let sets = entries.iter().map(|entry| entry.fields_v1.unpack());
    sets.fold(FieldSet::default(), FieldSet::union)
}

/// Takes the fields from all managers.
fn disown(entries: &mut Vec<ManagedFieldsEntry>, fields: &FieldSet) {
    entries.retain_mut(|entry| {
        // An untouched set stays shared with the object's earlier versions.
        if entry.fields_v1.intersects(fields) {
            entry.fields_v1 = PackedFieldSet::of(&entry.fields_v1.unpack().difference(fields)).into();
        }
        !entry.fields_v1.is_empty()
    });
}
