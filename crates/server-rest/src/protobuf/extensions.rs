//! Protects the fields that skep adds to Kubernetes' kinds. They have no numbers, so a protobuf client never sees them.

use std::collections::HashMap;

use serde_json::{Map, Value};

use super::table::{Label, Message};

/// Copies the fields that protobuf cannot carry from the stored object into its decoded replacement, except into parts
/// that the client has removed. Both documents are of the same `apiVersion`.
pub fn restore_extensions(update: &mut Value, stored: &Value) {
    let text = |name| stored.get(name).and_then(Value::as_str).unwrap_or_default();
    if let Some(message) = Message::of_kind(text("apiVersion"), text("kind")) {
        restore(message, update, stored);
    }
}

/// Removes the fields that Kubernetes' version of the document's kind lacks. Other kinds stay as they are.
pub fn remove_extensions(document: &mut Value) {
    let text = |name| document.get(name).and_then(Value::as_str).unwrap_or_default();
    if let Some(message) = Message::of_kind(text("apiVersion"), text("kind")) {
        remove(message, document, &["apiVersion", "kind"]);
    }
}

fn remove(message: &'static Message, value: &mut Value, kept: &[&str]) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| remove(message, item, kept)),
        Value::Object(fields) => fields.retain(|name, value| {
            let Some(field) = message.field(name) else {
                return kept.contains(&name.as_str());
            };
            if let Some(inner) = field.r#type.message()
                && !inner.is_union()
                && field.label != Label::Map
            {
                remove(inner, value, &[]);
            }
            true
        }),
        _ => {}
    }
}

fn restore(message: &'static Message, update: &mut Value, stored: &Value) {
    let (Value::Object(update), Value::Object(stored)) = (update, stored) else {
        return;
    };
    for (name, old) in stored {
        let Some(field) = message.field(name) else {
            update.entry(name).or_insert_with(|| old.clone());
            continue;
        };
        let Some(inner) = field.r#type.message().filter(|inner| !inner.is_union()) else {
            continue;
        };
        match (field.label, update.get_mut(name), old) {
            (Label::List, Some(Value::Array(new)), Value::Array(old)) => restore_items(inner, new, old),
            (Label::Plain | Label::Pointer, Some(new), _) => restore(inner, new, old),
            // Decoding drops a struct that is empty without its extensions.
            (Label::Plain, None, _) => {
                let mut new = Value::Object(Map::new());
                restore(inner, &mut new, old);
                if new != Value::Object(Map::new()) {
                    update.insert(name.clone(), new);
                }
            }
            _ => {}
        }
    }
}

/// Pairs items by name or type, and others by position while the list keeps its length.
fn restore_items(message: &'static Message, update: &mut [Value], stored: &[Value]) {
    fn key(item: &Value) -> Option<&str> {
        let key = item.get("name").or_else(|| item.get("type"))?;
        key.as_str().filter(|key| !key.is_empty())
    }
    let by_key: HashMap<&str, &Value> = stored.iter().filter_map(|old| Some((key(old)?, old))).collect();
    let is_as_long = update.len() == stored.len();
    for (index, new) in update.iter_mut().enumerate() {
        let in_place = stored.get(index).filter(|old| is_as_long && key(old) == key(new));
        if let Some(old) = in_place.or_else(|| by_key.get(key(new)?).copied()) {
            restore(message, new, old);
        }
    }
}
