//! The identity and order of the items of merged lists.

use serde_json::Value;

use crate::schema::{Field, ListMerge, Markers, Shape, Struct};

/// The markers of the field `name` in the type `owner`; none for unknown ones.
pub(super) fn markers(owner: Option<&Struct>, name: &str) -> Markers {
    let field = owner.and_then(|owner| owner.fields.get(name));
    field.map_or_default(|field| field.markers)
}

/// The merge key of an item. For ports it includes the protocol, for spread constraints the action, so that items that
/// share a port or topology are distinguished.
pub(super) fn identity(item: &Value, key: &str) -> Option<String> {
    let id = match item.get(key)? {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.as_f64()?.to_string(),
        _ => return None,
    };
    Some(match second_key(key) {
        Some((name, default)) => format!("{id}/{}", item[name].as_str().unwrap_or(default)),
        None => id,
    })
}

/// An [`identity`] without its second key.
pub(super) fn first_key<'a>(identity: &'a str, key: &str) -> &'a str {
    second_key(key)
        .and(identity.rsplit_once('/'))
        .map_or(identity, |(first, _)| first)
}

/// The field that completes a merge key, and its default.
pub(super) fn second_key(key: &str) -> Option<(&'static str, &'static str)> {
    match key {
        "containerPort" | "port" => Some(("protocol", "TCP")),
        "topologyKey" => Some(("whenUnsatisfiable", "DoNotSchedule")),
        _ => None,
    }
}

/// The type of `field`, or of its items if it is a list.
pub(super) fn inner<'a>(owner: Option<&'a Struct>, field: &str) -> Option<&'a Struct> {
    owner?.fields.get(field).and_then(|field| named(&field.shape))
}

fn named(shape: &Shape) -> Option<&Struct> {
    match shape {
        Shape::Struct(fields) => Some(fields),
        Shape::List(item) => named(item),
        _ => None,
    }
}

/// Orders a merged list: `ordered` items keep their order, and the `others` keep their position among the items that the
/// list had before. New items come first.
pub(super) fn interleave<T>(
    ordered: Vec<T>,
    others: Vec<T>,
    position_before: impl Fn(&T) -> Option<usize>,
) -> Vec<T> {
    let mut merged = Vec::with_capacity(ordered.len() + others.len());
    let mut ordered = ordered.into_iter().peekable();
    let mut others = others.into_iter().peekable();
    loop {
        let take_other = match (ordered.peek(), others.peek()) {
            (None, None) => return merged,
            (None, Some(_)) => true,
            (Some(_), None) => false,
            (Some(item), Some(other)) => match (position_before(other), position_before(item)) {
                (Some(other), Some(item)) => other < item,
                _ => false,
            },
        };
        merged.extend(if take_other { others.next() } else { ordered.next() });
    }
}

/// Replaces alternative field names, so that both sides of a merge use the same one.
pub(super) fn rename_aliases(value: &mut Value, shape: &Struct) {
    let Some(fields) = value.as_object_mut() else {
        return;
    };
    for (alias, name) in shape.aliases() {
        if !fields.contains_key(*name)
            && let Some(value) = fields.remove(*alias)
        {
            fields.insert((*name).to_owned(), value);
        }
    }
    for (name, value) in fields {
        let Some(Field { shape, .. }) = shape.fields.get(name) else {
            continue;
        };
        let Some(shape) = named(shape) else { continue };
        match value {
            Value::Array(items) => items.iter_mut().for_each(|item| rename_aliases(item, shape)),
            value => rename_aliases(value, shape),
        }
    }
}

/// The field by which a strategic merge matches the items of the list at `path`, such as `["spec", "containers"]`.
pub fn list_key(kind: crate::Kind, path: &[&str]) -> Option<&'static str> {
    match field_at(kind, path)?.markers.list {
        ListMerge::ByKey(key) => Some(key),
        ListMerge::Replace | ListMerge::Set => None,
    }
}

/// True if a strategic merge unites the scalar items of the list at `path`.
pub fn is_set(kind: crate::Kind, path: &[&str]) -> bool {
    field_at(kind, path).is_some_and(|field| matches!(field.markers.list, ListMerge::Set))
}

/// True if the field at `path` takes a boolean and nothing else.
pub fn is_boolean(kind: crate::Kind, path: &[&str]) -> bool {
    field_at(kind, path).is_some_and(|field| matches!(field.shape, Shape::Boolean))
}

/// The field of a kind at a path that leaves out the indexes of lists.
fn field_at(kind: crate::Kind, path: &[&str]) -> Option<&'static Field> {
    let (name, parents) = path.split_last()?;
    let root = crate::schema::of(kind);
    let shape = parents
        .iter()
        .try_fold(root, |shape, name| inner(Some(shape), name))?;
    shape.fields.get(*name)
}

/// True for a field of free JSON that is replaced as a whole, such as a chart's values: `null` in it is a value.
pub(super) fn is_verbatim(shape: Option<&Struct>, name: &str) -> bool {
    markers(shape, name).is_replaced && inner(shape, name).is_none()
}
