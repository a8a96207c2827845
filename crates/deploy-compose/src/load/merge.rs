//! Merges normalized documents: a later file over an earlier one, or a service over the one that it extends.

use std::collections::{BTreeMap, btree_map::Entry};

use crate::{
    files,
    node::{Node, Tag, Value},
};

/// Lists that have no duplicates even within one file.
const UNIQUE: &str = "cap_add cap_drop configs devices dns dns_opt dns_search env_file expose links ports profiles \
    secrets tmpfs volumes aliases tags";

/// Mappings are merged, lists appended without duplicates, commands and scalars replaced.
pub(super) fn merge(base: &mut Node, over: Node) {
    merge_at("", "", base, over);
}

fn merge_at(parent: &str, key: &str, base: &mut Node, over: Node) {
    if over.tag.is_some() || is_replaced(parent, key, base, &over) {
        *base = over;
        return;
    }
    match (&mut base.value, over.value) {
        (Value::Map(map), Value::Map(other)) => {
            for (name, node) in other {
                merge_at(key, &name, map.entry(name.clone()).or_default(), node);
            }
        }
        (Value::List(items), Value::List(other)) => {
            items.extend(other);
            make_unique(key, items);
        }
        (Value::Map(_) | Value::List(_), Value::Null) => {}
        (_, value) => *base = Node { value, ..over },
    }
}

fn is_replaced(parent: &str, key: &str, base: &Node, over: &Node) -> bool {
    match (parent, key) {
        (_, "command" | "entrypoint" | "test") => base.map().is_none(),
        // The options of one driver mean nothing to another.
        (_, "logging") => {
            let drivers = base["driver"].text().zip(over["driver"].text());
            parent != "volumes" && parent != "networks" && drivers.is_some_and(|(old, new)| old != new)
        }
        ("ulimits", _) | ("ipam", "config") => true,
        _ => false,
    }
}

/// Of items with one identity, the last takes the place of the first.
fn make_unique(key: &str, items: &mut Vec<Node>) {
    let mut indices = BTreeMap::new();
    for item in std::mem::take(items) {
        match indices.entry(identity(key, &item)) {
            Entry::Occupied(slot) => items[*slot.get()] = item,
            Entry::Vacant(slot) => {
                slot.insert(items.len());
                items.push(item);
            }
        }
    }
}

/// The key that makes an item of a list unique.
fn identity(key: &str, item: &Node) -> String {
    let target = item["target"].or(&item["source"]);
    match key {
        "volumes" | "devices" | "configs" if target.is_set() => files::join("/", target.str()),
        "secrets" if target.is_set() => files::join("/run/secrets", target.str()),
        "env_file" | "label_file" => item["path"].str().to_owned(),
        "tmpfs" if item.text().is_some() => item.str().split('=').next().unwrap_or_default().to_owned(),
        "ports" if target.is_set() => {
            let address = item["host_ip"].text().unwrap_or("0.0.0.0");
            let protocol = item["protocol"].text().unwrap_or("tcp");
            [address, item["published"].str(), target.str(), protocol].join(" ")
        }
        _ => item.to_json().to_string(),
    }
}

/// Removes the keys that are marked `!reset` and the duplicates in lists, once all files are merged.
pub(super) fn finish(node: &mut Node) {
    let Some(map) = node.map_mut() else { return };
    map.retain(|_, item| item.tag != Some(Tag::Reset));
    for (key, item) in map {
        match &mut item.value {
            Value::List(items) if UNIQUE.split(' ').any(|known| known == key) => make_unique(key, items),
            _ => finish(item),
        }
    }
}
