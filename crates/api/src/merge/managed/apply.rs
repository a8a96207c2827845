//! Server-side apply, in two steps: merge the manifest, then settle ownership on the admitted result. Comparing admitted
//! documents keeps another spelling of a value, such as `0.5` for `500m`, from being a conflict.

use std::fmt;

use serde_json::Value;

use super::{
    FieldManager, FieldSet, ManagedFieldsEntry, ManagedFieldsOperation, PackedFieldSet, disown, union,
    walk::{self, Members, changed},
};
use crate::{
    FieldError, Reason,
    merge::{last_applied, remains::forget_directions, three_way::normal},
    path::Path,
    schema,
};

/// The most conflicts that are listed.
const LISTED_MAX: usize = 100;

/// A server-side apply whose manifest is merged.
#[derive(Debug)]
pub struct Apply<'a> {
    manager: FieldManager<'a>,
    stated: FieldSet,
    /// `stated` as it is stored.
    packed: PackedFieldSet,
    others: Vec<ManagedFieldsEntry>,
}

/// Fields that an apply would change and others manage: the manager and the path of each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflicts(Vec<(String, String)>);

impl<'a> FieldManager<'a> {
    /// Merges a manifest into the live document (`null` for a new object). Fields that the manager applied before and now
    /// leaves out are removed, unless others manage them too.
    ///
    /// # Errors
    /// If a list in the manifest has a key twice.
    pub fn apply(
        self,
        mut entries: Vec<ManagedFieldsEntry>,
        live: &Value,
        manifest: &Value,
    ) -> Result<(Value, Apply<'a>), FieldError> {
        let (normal, stated) = self.normalized(manifest);
        let packed = PackedFieldSet::of(&stated);
        let mut earlier = self.take(&mut entries, ManagedFieldsOperation::Apply);
        // Most manifests state the same fields as last time, which releases none.
        earlier.retain(|entry| *entry.fields_v1 != packed);
        let mut released = union(&earlier);
        let migrates = last_applied::MANAGERS.contains(&self.name) && self.subresource.is_empty();
        let last = last_applied::of(live).filter(|_| migrates);
        if let Some(last) = &last {
            let client_side =
                entries.extract_if(.., |entry| entry.manager.ends_with(last_applied::MANAGER_SUFFIX));
            released = released
                .union(union(&Vec::from_iter(client_side)))
                .union(self.normalized(last).1);
        }
        let mut merged = walk::merged(live.clone(), &normal, self.topology(), &Path::ROOT)?;
        if !released.is_empty() {
            let kept = union(&entries).union(stated.clone());
            walk::prune(&mut merged, &released, &kept, self.topology());
        }
        if let (Value::Object(live), Value::Object(normal), Value::Object(merged)) =
            (live, &normal, &mut merged)
        {
            forget_directions(self.kind, live, normal, merged);
        }
        if last.is_some() {
            // Keeps the way back to client-side apply open.
            last_applied::record(&mut merged, live, manifest, true);
        }
        let apply = Apply {
            manager: self,
            stated,
            packed,
            others: entries,
        };
        Ok((merged, apply))
    }

    /// The manifest in its stored form, and the fields that it states.
    fn normalized(&self, manifest: &Value) -> (Value, FieldSet) {
        let normal = normal(manifest, self.kind, schema::of(self.kind)).into();
        let fields = changed(None, &normal, self.topology(), Members::Leaves);
        (normal, fields)
    }
}

impl Apply<'_> {
    /// The entries after the apply, given the live document and the merged one with its defaults. Without other managers, the
    /// latter is not needed.
    ///
    /// # Errors
    /// Unless `force` is set: if the manifest changes fields that others manage.
    pub fn finish(
        mut self,
        before: Option<&Value>,
        after: impl FnOnce() -> Value,
        force: bool,
    ) -> Result<Vec<ManagedFieldsEntry>, Conflicts> {
        if let Some(before) = before.filter(|_| !self.others.is_empty()) {
            let after = &after();
            let at = self.manager.topology();
            let written = changed(Some(before), after, at, Members::Leaves);
            // Stating a zero value removes the field from the document.
            let touched = changed(Some(after), before, at, Members::Leaves).union(written.clone());
            let contested = touched.intersection(&self.stated);
            if !force {
                self.check(&contested)?;
            }
            let removed = changed(Some(after), before, at, Members::All).difference(&written);
            disown(&mut self.others, &contested.union(removed));
        }
        self.manager
            .put(&mut self.others, ManagedFieldsOperation::Apply, self.packed);
        Ok(self.others)
    }

    fn check(&self, contested: &FieldSet) -> Result<(), Conflicts> {
        let mut conflicts = Vec::new();
        for entry in self
            .others
            .iter()
            .filter(|entry| entry.fields_v1.intersects(contested))
        {
            let paths = entry.fields_v1.unpack().intersection(contested).paths();
            conflicts.extend(paths.into_iter().map(|path| (entry.to_string(), path)));
        }
        if conflicts.is_empty() {
            Ok(())
        } else {
            Err(Conflicts(conflicts))
        }
    }
}

impl Conflicts {
    /// The conflicts as the causes of an error.
    pub fn causes(&self) -> Vec<FieldError> {
        let listed = self.0.iter().take(LISTED_MAX);
        listed
            .map(|(manager, path)| {
                FieldError::new(
                    path,
                    Reason::FieldManagerConflict,
                    format!("conflict with {manager}"),
                )
            })
            .collect()
    }
}

/// In Kubernetes' form, which clients look for.
impl fmt::Display for Conflicts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let [(manager, path)] = self.0.as_slice() {
            return write!(f, "Apply failed with 1 conflict: conflict with {manager}: {path}");
        }
        let mut lines = Vec::new();
        for group in self.0[..self.0.len().min(LISTED_MAX)].chunk_by(|a, b| a.0 == b.0) {
            lines.push(format!("conflicts with {}:", group[0].0));
            lines.extend(group.iter().map(|(_, path)| format!("- {path}")));
        }
        write!(
            f,
            "Apply failed with {} conflicts: {}",
            self.0.len(),
            lines.join("\n")
        )
    }
}
