//! Protects the record in an Application from manifests, which lack it or have a stale copy (decision 36).

use skep_api::{Application, ApplicationSpec, Object, Resource, merge::last_applied};

use super::edit::Edit;

/// Gives `new` the record of the live object, if the edit writes a manifest.
pub(super) fn keep(edit: &Edit, manager: &str, live: Option<&Object>, new: &mut Application) {
    // There is no record to protect, and no pull will write one.
    if live.is_none() && new.spec.source.is_none() {
        return;
    }
    let empty = Application::default();
    let live = live.and_then(Application::from_object).unwrap_or(&empty);
    if !is_manifest(edit, manager, live) {
        return;
    }
    new.spec = ApplicationSpec {
        source: new.spec.source.take(),
        history_limit: new.spec.history_limit,
        ..live.spec.clone()
    };
    for key in Application::RECORD_ANNOTATIONS {
        match live.metadata.annotations.get(key) {
            Some(value) => new.metadata.annotations.insert(key.to_owned(), value.clone()),
            None => new.metadata.annotations.remove(key),
        };
    }
}

/// False for a read-modify-write, a patch and a creation, with which installations and restores write the record.
fn is_manifest(edit: &Edit, manager: &str, live: &Application) -> bool {
    match edit {
        // The resourceVersion proves nothing: `kubectl replace` fills in the current one.
        Edit::Replace(document) => {
            let stated = &document["metadata"];
            stated["uid"] != live.metadata.uid || stated["generation"] != live.metadata.generation
        }
        // kubectl's client-side apply arrives as a creation or a patch.
        _ => edit.is_apply() || manager.ends_with(last_applied::MANAGER_SUFFIX),
    }
}
