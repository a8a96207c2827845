//! Merges normalized documents: a later file over an earlier one, or a service over the one that it extends.

use std::collections::BTreeSet;

use crate::node::{Node, Tag, Value};

/// Mappings are merged, lists appended without duplicates, commands and scalars replaced.
pub(super) fn merge(base: &mut Node, over: Node) {
    merge_at("", base, over);
}

fn merge_at(key: &str, base: &mut Node, over: Node) {
    let is_command = matches!(key, "command" | "entrypoint" | "test") && base.map().is_none();
    if over.tag.is_some() || is_command {
        *base = over;
        return;
    }
    match (&mut base.value, over.value) {
        (Value::Map(_) | Value::List(_), Value::Null) => {}
        (Value::Map(map), Value::Map(other)) => {
            for (key, node) in other {
                merge_at(&key, map.entry(key.clone()).or_default(), node);
            }
        }
        (Value::List(items), Value::List(other)) => {
            let replaced: BTreeSet<String> = other.iter().map(|item| identity(key, item)).collect();
            items.retain(|item| !replaced.contains(&identity(key, item)));
            items.extend(other);
        }
        (_, value) => *base = Node::new(&over.at, value),
    }
}

/// What makes an item of a list unique.
fn identity(key: &str, item: &Node) -> String {
    match key {
        "volumes" | "secrets" | "configs" => item["target"].or(&item["source"]).str().to_owned(),
        "ports" => {
            let protocol = item["protocol"].text().unwrap_or("tcp");
            [
                item["host_ip"].str(),
                item["published"].str(),
                item["target"].str(),
                protocol,
            ]
            .join(" ")
        }
        _ => item.to_json().to_string(),
    }
}

/// Removes the keys that are marked `!reset`, once all files are merged.
pub(super) fn remove_resets(node: &mut Node) {
    if let Some(map) = node.map_mut() {
        map.retain(|_, item| item.tag != Some(Tag::Reset));
        map.values_mut().for_each(remove_resets);
    }
}
