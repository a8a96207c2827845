//! JSON patches (RFC 6902), with limits on their work and on their result, and with the liberties that clients take with Kubernetes.

use json_patch::{AddOperation, Patch, PatchOperation, ReplaceOperation, jsonptr::PointerBuf};
use serde_json::Value;

/// Kubernetes' limit.
const OPERATIONS_MAX: usize = 10_000;

/// Copying a document into itself doubles its size: a few dozen such operations would exhaust the memory.
const COPIED_BYTES_MAX: usize = 3 * 1024 * 1024;

/// A mapping or a list counts as this many further bytes: in memory, a tiny one takes a hundred times its text.
const COLLECTION_BYTES: usize = 32;

/// As deep as the JSON parser goes. All code that handles a document recurses, even dropping it.
const DEPTH_MAX: usize = 128;

/// Inserting or removing an item shifts the rest of its list.
const SHIFTED_ITEMS_MAX: usize = 20_000_000;

/// The work of a patch so far.
#[derive(Debug, Default)]
pub struct Budget {
    copied_bytes: usize,
    shifted_items: usize,
}

/// Applies a patch; `document` is unusable after an error.
///
/// # Errors
/// If the patch is malformed or exceeds a limit, or an operation does not fit the document.
pub fn apply(document: &mut Value, patch: &Value) -> Result<(), String> {
    apply_until_test_fails(document, patch)?.map_or(Ok(()), Err)
}

/// As [`apply`], but a `test` that fails is no error: it ends the patch, and its message is returned.
///
/// # Errors
/// As [`apply`], for the other operations.
pub fn apply_until_test_fails(document: &mut Value, patch: &Value) -> Result<Option<String>, String> {
    let Patch(operations) =
        serde_json::from_value(patch.clone()).map_err(|error| format!("it is no JSON patch: {error}"))?;
    if operations.len() > OPERATIONS_MAX {
        return Err(format!(
            "it has {} operations, {OPERATIONS_MAX} are allowed: split it",
            operations.len()
        ));
    }
    let mut budget = Budget::default();
    for operation in operations {
        let Some(operation) = as_in_kubernetes(document, operation) else {
            continue;
        };
        budget.charge(document, &operation)?;
        let is_test = matches!(operation, PatchOperation::Test(_));
        match json_patch::patch(document, &[operation]) {
            Ok(()) => {}
            Err(error) if is_test => return Ok(Some(error.to_string())),
            Err(error) => return Err(error.to_string()),
        }
    }
    Ok(None)
}

/// Translates an operation as Kubernetes and kustomize read it to RFC 6902; `None` if it has succeeded already.
///
/// A negative index counts from the end of its list. A member that a mapping lacks is `null`: `replace` sets it, and `test`
/// finds that value.
pub fn as_in_kubernetes(document: &Value, mut operation: PatchOperation) -> Option<PatchOperation> {
    resolve_indexes(document, &mut operation);
    let path = operation.path().as_str();
    let parent = path
        .rsplit_once('/')
        .and_then(|(parent, _)| document.pointer(parent));
    let is_absent = parent.is_some_and(Value::is_object) && document.pointer(path).is_none();
    match operation {
        PatchOperation::Test(test) if is_absent && test.value.is_null() => None,
        PatchOperation::Replace(ReplaceOperation { path, value }) if is_absent => {
            Some(PatchOperation::Add(AddOperation { path, value }))
        }
        other => Some(other),
    }
}

fn resolve_indexes(document: &Value, operation: &mut PatchOperation) {
    let resolve = |pointer: &mut PointerBuf, inserts: bool, removed: &str| {
        if pointer.as_str().contains("/-")
            && let Some(resolved) = from_start(document, pointer.as_str(), inserts, removed)
        {
            *pointer = resolved;
        }
    };
    match operation {
        PatchOperation::Add(add) => resolve(&mut add.path, true, ""),
        PatchOperation::Remove(remove) => resolve(&mut remove.path, false, ""),
        PatchOperation::Replace(replace) => resolve(&mut replace.path, false, ""),
        PatchOperation::Test(test) => resolve(&mut test.path, false, ""),
        PatchOperation::Copy(copy) => {
            resolve(&mut copy.from, false, "");
            resolve(&mut copy.path, true, "");
        }
        PatchOperation::Move(moved) => {
            resolve(&mut moved.from, false, "");
            resolve(&mut moved.path, true, moved.from.as_str());
        }
    }
}

/// The pointer without negative indexes; `None` if it leads nowhere. If the operation `inserts`, a final -1 appends.
/// `removed` points to the value that a move takes out first, or is empty.
fn from_start(document: &Value, pointer: &str, inserts: bool, removed: &str) -> Option<PointerBuf> {
    let mut resolved = String::new();
    let mut current = Some(document);
    let mut tokens = pointer.split('/').skip(1).peekable();
    while let Some(token) = tokens.next() {
        let parent = current?;
        let mut step = format!("/{token}");
        if let (Some(items), Ok(index)) = (parent.as_array(), token.parse::<isize>()) {
            let gap = removed
                .rsplit_once('/')
                .filter(|(list, _)| *list == resolved)
                .and_then(|(_, at)| at.parse::<usize>().ok());
            let length = items.len().checked_sub(usize::from(gap.is_some()))?
                + usize::from(inserts && tokens.peek().is_none());
            let index = usize::try_from(index).ok().or(length.checked_add_signed(index))?;
            current = items.get(index + usize::from(gap.is_some_and(|gap| gap <= index)));
            step = format!("/{index}");
        } else {
            current = parent.pointer(&step);
        }
        resolved.push_str(&step);
    }
    resolved.parse().ok()
}

impl Budget {
    /// Accounts for an operation before it is applied to `document`.
    ///
    /// # Errors
    /// If the operation would exceed a limit.
    pub fn charge(&mut self, document: &Value, operation: &PatchOperation) -> Result<(), String> {
        let path = operation.path();
        let (placed, from) = match operation {
            PatchOperation::Add(add) => (Some(&add.value), None),
            PatchOperation::Replace(replace) => (Some(&replace.value), None),
            PatchOperation::Copy(copy) => (self.copy(document.pointer(copy.from.as_str()))?, None),
            // Measuring a value costs as much as copying it; only a move downwards needs that.
            PatchOperation::Move(moved) if path.count() > moved.from.count() => (
                self.copy(document.pointer(moved.from.as_str()))?,
                Some(moved.from.as_str()),
            ),
            PatchOperation::Move(moved) => (None, Some(moved.from.as_str())),
            PatchOperation::Remove(_) => (None, None),
            PatchOperation::Test(_) => return Ok(()),
        };
        if placed.is_some_and(|value| path.count() + depth(value) > DEPTH_MAX) {
            return Err(format!("its result is nested more than {DEPTH_MAX} levels deep"));
        }
        let pointers = from.into_iter().chain([path.as_str()]);
        self.shifted_items += pointers
            .map(|location| items_after(document, location))
            .sum::<usize>();
        if self.shifted_items > SHIFTED_ITEMS_MAX {
            return Err(format!(
                "it shifts more than {SHIFTED_ITEMS_MAX} items of lists: replace the lists as a whole"
            ));
        }
        Ok(())
    }

    fn copy<'a>(&mut self, source: Option<&'a Value>) -> Result<Option<&'a Value>, String> {
        self.copied_bytes += source.map_or(0, |value| {
            crate::value::json_bytes(value) + COLLECTION_BYTES * collections(value)
        });
        if self.copied_bytes > COPIED_BYTES_MAX {
            return Err(format!("it copies more than {COPIED_BYTES_MAX} bytes: split it"));
        }
        Ok(source)
    }
}

fn collections(value: &Value) -> usize {
    match value {
        Value::Object(fields) => 1 + fields.values().map(collections).sum::<usize>(),
        Value::Array(items) => 1 + items.iter().map(collections).sum::<usize>(),
        _ => 0,
    }
}

fn depth(value: &Value) -> usize {
    match value {
        Value::Object(fields) => 1 + fields.values().map(depth).max().unwrap_or(0),
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

/// The number of items from `pointer` to the end of its list; 0 if it does not point into a list.
fn items_after(document: &Value, pointer: &str) -> usize {
    let count = pointer.rsplit_once('/').and_then(|(parent, index)| {
        let items = document.pointer(parent)?.as_array()?;
        items.len().checked_sub(index.parse().ok()?)
    });
    count.unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_patch_that_copies_a_document_into_itself_again_and_again_is_refused() {
        let mut document = json!({ "data": { "a": "b" } });
        let bomb: Vec<_> = (0..64)
            .map(|number| json!({ "op": "copy", "from": "/data", "path": format!("/data/c{number}") }))
            .collect();
        let refused = apply(&mut document, &Value::Array(bomb)).unwrap_err();
        assert!(refused.contains("it copies more than"), "{refused}");
    }

    #[test]
    fn tiny_mappings_are_copied_by_their_number() {
        let mut document = json!({ "data": vec![json!({ "": 0 }); 1000] });
        let copies =
            (0..100).map(|number| json!({ "op": "copy", "from": "/data", "path": format!("/c{number}") }));
        let refused = apply(&mut document, &copies.collect()).unwrap_err();
        assert!(refused.contains("it copies more than"), "{refused}");
    }

    #[test]
    fn no_operation_nests_a_document_beyond_the_limit() {
        let nested = (0..30).fold(json!({}), |inner, _| json!({ "n": inner }));
        let end = "/n".repeat(30);
        let by_moves = [
            json!({ "op": "add", "path": "/b", "value": nested }),
            json!({ "op": "move", "from": "/a", "path": format!("/b{end}") }),
            json!({ "op": "move", "from": "/b", "path": "/a" }),
        ];
        let by_moves: Vec<_> = by_moves.iter().cycle().take(3000).cloned().collect();
        let at_the_end = |op: &str| -> Vec<Value> {
            let path = |round| format!("/a{}", end.repeat(round));
            (1..100)
                .map(|round| json!({ "op": op, "from": "/seed", "path": path(round), "value": nested }))
                .collect()
        };
        for patch in [
            by_moves,
            at_the_end("add"),
            at_the_end("replace"),
            at_the_end("copy"),
        ] {
            let mut document = json!({ "a": nested, "seed": nested });
            let refused = apply(&mut document, &patch.into()).unwrap_err();
            assert_eq!(refused, "its result is nested more than 128 levels deep");
            assert!(depth(&document) <= DEPTH_MAX);
        }
    }

    #[test]
    fn a_long_list_takes_appends_but_not_endless_insertions() {
        let add = |path| Value::Array(vec![json!({ "op": "add", "path": path, "value": 0 }); 1000]);
        let mut document = json!({ "list": vec![0; 100_000] });
        apply(&mut document, &add("/list/-")).unwrap();
        let refused = apply(&mut document, &add("/list/0")).unwrap_err();
        assert!(refused.contains("it shifts more than"), "{refused}");
    }

    #[test]
    fn operations_are_applied_in_order() {
        let mut document = json!({ "data": { "a": "b" } });
        let patch = json!([
            { "op": "copy", "from": "/data/a", "path": "/data/c" },
            { "op": "replace", "path": "/data/a", "value": "d" },
        ]);
        apply(&mut document, &patch).unwrap();
        assert_eq!(document, json!({ "data": { "a": "d", "c": "b" } }));
        assert!(apply(&mut document, &json!([{ "op": "remove", "path": "/x" }])).is_err());
        assert!(
            apply(&mut document, &json!({}))
                .unwrap_err()
                .contains("no JSON patch")
        );
    }

    #[test]
    fn a_negative_index_counts_from_the_end() {
        for (op, from, path, expected) in [
            ("remove", "", "/-1/-1", Some("[1,2]")),
            ("remove", "", "/-1/-4", None),
            ("add", "", "/-1/-1", Some("[1,2,[3],3]")),
            ("add", "", "/-1/-4", Some("[3,1,2,[3]]")),
            ("add", "", "/-1/-5", None),
            ("add", "", "/-1/-1/-", Some("[1,2,[3,3]]")),
            ("replace", "", "/-1/-3", Some("[3,2,[3]]")),
            ("test", "", "/-1/-1/-1", Some("[1,2,[3]]")),
            ("copy", "/-1/-2", "/-1/-1", Some("[1,2,[3],2]")),
            ("move", "/-1/-3", "/-1/-1", Some("[2,[3],1]")),
            ("move", "/-1/0", "/-1/-1/-1", Some("[2,[3,1]]")),
        ] {
            // In a mapping, -1 is an ordinary key.
            let mut document = json!({ "-1": [1, 2, [3]] });
            let patch = json!([{ "op": op, "from": from, "path": path, "value": 3 }]);
            let found = apply(&mut document, &patch)
                .ok()
                .map(|()| document["-1"].to_string());
            assert_eq!(found.as_deref(), expected, "{patch}");
        }
    }
}
