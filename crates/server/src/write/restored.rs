//! A restore creates a custom object as it was: with its status, its generation and its uid. Its operator then never sees it
//! without the record of what has been done.

use serde_json::Value;
use skep_api::{Object, format::COUNTERPARTS_SINCE};
use skep_state::State;
use skep_volume_backup::objects::MANAGER;

use super::{editor::Editor, privileges::is_administrator, view::View};

const UID_CHARS_MAX: usize = 64;

/// The fields that a creation otherwise ignores.
pub(super) struct Saved {
    status: Option<Value>,
    generation: i64,
    uid: String,
}

impl Saved {
    /// `None` unless an administrator restores a custom object.
    pub(super) fn of(editor: &Editor<'_>, view: &View<'_>, document: &Value) -> Option<Self> {
        let kind = view.target.kind;
        let is_restore = view.live.is_none()
            && kind.is_custom()
            && editor.commit.author.manager == MANAGER
            && view.state.format() >= COUNTERPARTS_SINCE
            && is_administrator(view.state, &editor.caller.user, skep_api::Kind::Namespace);
        let metadata = &document["metadata"];
        is_restore.then(|| Self {
            status: document
                .get("status")
                .filter(|status| status.is_object())
                .cloned(),
            generation: metadata["generation"].as_i64().unwrap_or_default(),
            uid: metadata["uid"].as_str().unwrap_or_default().to_owned(),
        })
    }
}

/// Gives an admitted new object the saved fields. Any other one begins with its first generation.
pub(super) fn complete(state: &State, saved: Option<Saved>, new: &mut Object) {
    let Object::Custom(custom) = new else { return };
    custom.metadata.generation = saved.as_ref().map_or(0, |saved| saved.generation);
    let Some(Saved { status, uid, .. }) = saved else {
        return;
    };
    custom
        .fields
        .extend(status.map(|status| ("status".to_owned(), status)));
    let is_plain = uid
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || letter == '-');
    if is_plain && (1..=UID_CHARS_MAX).contains(&uid.len()) && state.by_uid(&uid).is_none() {
        custom.metadata.uid = uid;
    }
}
