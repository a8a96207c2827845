//! Loads the JSON schemas of the Rust types from `derived.txt`, which the test in `generate.rs` writes.
//!
//! A line is a name, a space and JSON, so only the types of the requested kind are parsed. A root lists the names of its
//! definitions in `$defs`; each of those has a line `$defs/NAME`.

use std::collections::BTreeMap;

use serde_json::Value;

/// The root with the fields that all custom kinds share.
pub(crate) const CUSTOM: &str = "CustomResource";

/// The root whose definitions the written schemas of stored kinds may refer to.
pub(crate) const BORROWED: &str = "Borrowed";

/// The schema of a kind with a Rust type, [`CUSTOM`] or [`BORROWED`], with its definitions.
pub(crate) fn load(root: &str) -> Value {
    assemble(include_str!("derived.txt"), root)
}

pub(super) fn assemble(file: &str, root: &str) -> Value {
    let lines: BTreeMap<_, _> = file.lines().filter_map(|line| line.split_once(' ')).collect();
    let parse = |name: &str| -> Value {
        let json = lines
            .get(name)
            .expect("derived.txt is current: `./dev fix` writes it");
        serde_json::from_str(json).expect("derived.txt holds JSON")
    };
    let mut schema = parse(root);
    let names = schema["$defs"].take();
    let names = names.as_array().into_iter().flatten().filter_map(Value::as_str);
    schema["$defs"] = names
        .map(|name| (name, parse(&format!("$defs/{name}"))))
        .collect();
    schema
}
