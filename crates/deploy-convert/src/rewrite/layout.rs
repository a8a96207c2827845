//! Writes a changed document with the original's text for each field that has kept its value, so that comments, order and anchors stay.
//!
//! It goes by indentation alone, so the result is parsed again, and the document is written anew if it differs.

use serde_json::{Value, json};
use skep_api::yaml;

use crate::{json::items, repository::parse};

/// A field of the original, at any depth.
struct Block<'a> {
    key: &'a str,
    value: &'a Value,
    /// With the comments before it, and without its indentation.
    text: String,
}

/// `text` is that of `old`. The result has no `---`.
pub(super) fn write(new: &Value, old: &Value, text: &str) -> String {
    let is_stale =
        |line: &str| line.starts_with("# yaml-language-server") && new["apiVersion"] != old["apiVersion"];
    let lines = Vec::from_iter(
        text.lines()
            .filter(|line| !line.starts_with("---") && !is_stale(line)),
    );
    let (head, body) = lines.split_at(lines.iter().take_while(|line| !is_content(line)).count());
    let mut blocks = Vec::new();
    collect(body, old, &mut blocks);
    let mut written = mapping(new, &blocks, true);
    if !reads_as(&written, new) {
        // An alias has lost its anchor.
        blocks.retain(|block| reads_as(&block.text, &json!({ block.key: block.value })));
        written = mapping(new, &blocks, true);
    }
    if !reads_as(&written, new) {
        written = yaml::to_string(new);
    }
    dedent(head, 0) + &written
}

fn collect<'a>(lines: &[&'a str], value: &'a Value, blocks: &mut Vec<Block<'a>>) {
    let Some(depth) = lines
        .iter()
        .find(|line| is_content(line))
        .map(|line| indentation(line))
    else {
        return;
    };
    let is_key =
        |line: &str| is_content(line) && indentation(line) == depth && !line[depth..].starts_with('-');
    let keys = Vec::from_iter((0..lines.len()).filter(|at| is_key(lines[*at])));
    let start = |at: usize| {
        let before = lines[..at].iter().rev();
        at - before
            .take_while(|line| !is_content(line) && indentation(line) <= depth)
            .count()
    };
    for (index, &at) in keys.iter().enumerate() {
        let end = keys.get(index + 1).map_or(lines.len(), |next| start(*next));
        let key = lines[at][depth..].split(':').next().unwrap_or_default();
        if let Some(value) = value.get(key) {
            blocks.push(Block {
                key,
                value,
                text: dedent(&lines[start(at)..end], depth),
            });
            collect(&lines[at + 1..end], value, blocks);
        }
    }
}

fn mapping(value: &Value, blocks: &[Block<'_>], is_top: bool) -> String {
    let mut fields = Vec::from_iter(value.as_object().into_iter().flatten());
    let position = |key: &str| {
        blocks
            .iter()
            .position(|block| block.key == key)
            .unwrap_or(usize::MAX)
    };
    if is_top {
        fields.sort_by_key(|(key, _)| position(key));
    } else {
        // The long ones last.
        fields.sort_by_key(|(key, _)| {
            (
                ["helm", "values", "kustomize"].contains(&key.as_str()),
                position(key),
            )
        });
    }
    fields
        .into_iter()
        .map(|(key, value)| field(key, value, blocks))
        .collect()
}

fn field(key: &str, value: &Value, blocks: &[Block<'_>]) -> String {
    let alone = json!({ key: value });
    let named = || blocks.iter().filter(|block| block.key == key);
    if let Some(block) = named().find(|block| block.value == value) {
        return block.text.clone();
    }
    let is_word = key.chars().all(|c| c.is_ascii_alphabetic());
    if is_word && value.as_object().is_some_and(|fields| !fields.is_empty()) {
        let inner = mapping(value, blocks, false);
        let lines = inner
            .split_inclusive('\n')
            .flat_map(|line| [if line == "\n" { "" } else { "  " }, line]);
        return format!("{key}:\n{}", String::from_iter(lines));
    }
    let mut shortened = named()
        .filter(|_| value.is_array())
        .map(|block| without_dropped_items(&block.text, value));
    shortened
        .find(|text| reads_as(text, &alone))
        .unwrap_or_else(|| yaml::to_string(&alone))
}

/// For a list with an item on each line.
fn without_dropped_items(text: &str, list: &Value) -> String {
    let is_dropped = |line: &str| {
        let item = line
            .trim_start()
            .strip_prefix("- ")
            .and_then(|item| parse(item)?.pop());
        item.is_some_and(|item| !items(list).contains(&item))
    };
    text.split_inclusive('\n')
        .filter(|line| !is_dropped(line))
        .collect()
}

fn reads_as(text: &str, value: &Value) -> bool {
    parse(text).is_some_and(|documents| documents == std::slice::from_ref(value))
}

fn is_content(line: &str) -> bool {
    line.trim_start().starts_with(|c| c != '#')
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start_matches(' ').len()
}

fn dedent(lines: &[&str], depth: usize) -> String {
    lines
        .iter()
        .flat_map(|line| [&line[indentation(line).min(depth)..], "\n"])
        .collect()
}
