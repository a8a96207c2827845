//! Reads what a server sends. What this version cannot read, such as an object with a value that a newer server knows, is still there:
//! nothing is taken for unwanted on its account.

use serde_json::Value;
use skep_api::{Object, ObjectKey, Struct, convert};

/// The contents of a server's message.
pub struct Documents {
    /// The documents that were decoded.
    pub objects: Vec<Object>,
    /// The others.
    pub unread: Vec<Unread>,
}

/// An object that cannot be read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Unread {
    /// As the document states it.
    pub kind: String,
    /// Its namespace and name.
    pub key: ObjectKey,
    /// Its `metadata.uid`.
    pub uid: String,
    /// Why, in words.
    pub why: String,
}

/// Decodes each document on its own, so that an unreadable one does not affect the others.
pub fn read(documents: Vec<Struct>) -> Documents {
    let mut all = Documents {
        objects: Vec::with_capacity(documents.len()),
        unread: Vec::new(),
    };
    for document in documents {
        let document = convert::value_from_struct(document);
        let mut unread = identity(&document);
        match Object::from_value(document) {
            Ok(object) => all.objects.push(object),
            Err(error) => {
                tracing::error!(
                    kind = unread.kind,
                    object = %unread.key,
                    %error,
                    "cannot decode an assigned object; keeping its previous version; is the server newer?"
                );
                unread.why = error.to_string();
                all.unread.push(unread);
            }
        }
    }
    all
}

fn identity(document: &Value) -> Unread {
    let meta = &document["metadata"];
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    Unread {
        kind: text(&document["kind"]),
        key: ObjectKey::new(text(&meta["namespace"]), text(&meta["name"])),
        uid: text(&meta["uid"]),
        why: String::new(),
    }
}
