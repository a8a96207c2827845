//! Normalizes the data of config maps and secrets.

use base64::{Engine as _, engine::general_purpose::STANDARD};

use crate::{OPAQUE_SECRET, Secret, StringMap};

/// Removes line breaks from base64: `base64 FILE` wraps at 76 columns, and a YAML block ends with one.
pub(crate) fn join_lines(data: &mut StringMap) {
    let is_end = |c: char| matches!(c, '\r' | '\n');
    data.retain(|_, text| {
        text.retain(|c| !is_end(c));
        true
    });
}

pub(crate) fn secret(secret: &mut Secret) {
    join_lines(&mut secret.data);
    for (key, text) in std::mem::take(&mut secret.string_data) {
        secret.data.insert(key, STANDARD.encode(text));
    }
    if secret.r#type.is_empty() {
        OPAQUE_SECRET.clone_into(&mut secret.r#type);
    }
}
