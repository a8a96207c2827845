//! The table of operators and functions, `signatures.txt`.

use std::{collections::BTreeMap, sync::LazyLock};

/// The types that a function accepts and yields, as the table's patterns.
pub(crate) struct Overload {
    pub is_method: bool,
    /// The receiver first.
    pub parameters: Vec<&'static str>,
    pub result: &'static str,
}

/// Empty for an unknown function.
pub(crate) fn overloads(name: &str) -> &'static [Overload] {
    static TABLE: LazyLock<BTreeMap<&str, Vec<Overload>>> = LazyLock::new(table);
    TABLE.get(name).map_or_default(Vec::as_slice)
}

fn table() -> BTreeMap<&'static str, Vec<Overload>> {
    let mut table: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let lines = include_str!("signatures.txt").lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (names, overloads) = line.split_once(": ").expect("each line has names");
        for name in names.split(' ') {
            table
                .entry(name)
                .or_default()
                .extend(overloads.split("; ").map(overload));
        }
    }
    table
}

fn overload(text: &'static str) -> Overload {
    let (receiver, rest) = text.split_once('(').expect("each overload has arguments");
    let (arguments, result) = rest.split_once(") ").expect("each overload has a result");
    let receiver = receiver.strip_suffix('.');
    Overload {
        is_method: receiver.is_some(),
        parameters: receiver
            .into_iter()
            .chain(arguments.split_terminator(", "))
            .collect(),
        result,
    }
}
