//! Changes a document one place at a time, and keeps each change that admission accepts.

use std::collections::BTreeMap;

use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};
use skep_api::{Kind, schema::json_schema};

use crate::{
    cluster::uid_of,
    values::{self, NUMBERS},
};

/// The length of a list that is continued: enough for anything that doubles with each item.
const LIST_ITEMS: usize = 40;

/// Attempts to make a valid document from its schema alone.
const ATTEMPTS: usize = 40;

/// The mutation strategy of a seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Strategy {
    /// Each number, also within a text, is the largest that is accepted.
    Largest,
    /// Each number is the smallest.
    Smallest,
    /// Lists and texts are long.
    Longest,
    /// Objects own themselves.
    Cyclic,
    /// Some of all that, random owners, and random values of the schema, also for absent fields.
    Random,
}

impl Strategy {
    pub(crate) const ALL: [Self; 5] = [
        Self::Largest,
        Self::Smallest,
        Self::Longest,
        Self::Cyclic,
        Self::Random,
    ];
}

pub(crate) struct Mutator {
    chance: StdRng,
    strategy: Strategy,
    /// The share of the places that are changed.
    share: f64,
    schemas: BTreeMap<Kind, Value>,
}

/// A field or an item of a document; it may be absent.
struct Slot<'a> {
    pointer: String,
    schema: &'a Value,
}

type Accepts<'a> = &'a dyn Fn(&Value) -> bool;

impl Mutator {
    /// `is_first` for the first seed of a story in this mood, which changes every place; later ones choose.
    pub(crate) fn new(seed: usize, strategy: Strategy, is_first: bool) -> Self {
        let mut chance = StdRng::seed_from_u64(seed as u64);
        let share = if is_first && strategy != Strategy::Random {
            1.0
        } else {
            chance.random_range(0.05..0.5)
        };
        Self {
            chance,
            strategy,
            share,
            schemas: BTreeMap::new(),
        }
    }

    /// `owners` are the documents of the story.
    pub(crate) fn change(&mut self, document: &mut Value, owners: &[Value], accepts: Accepts<'_>) {
        let kind = Kind::from_name(document["kind"].as_str().unwrap());
        let root = kind.map(|kind| self.schemas.remove(&kind).unwrap_or_else(|| json_schema(kind)));
        let root = root.unwrap_or_default();
        self.complete(document, &root, accepts);
        self.tie(document, owners, accepts);
        let mut found = Vec::new();
        slots(&root, &root, document, "", &mut found);
        for slot in found {
            if self.chance.random_bool(self.share) {
                self.change_at(document, &root, &slot, accepts);
            }
        }
        self.schemas.extend(kind.map(|kind| (kind, root)));
    }

    fn complete(&mut self, document: &mut Value, root: &Value, accepts: Accepts<'_>) {
        for _ in 0..ATTEMPTS {
            if root.is_null() || accepts(document) {
                return;
            }
            let mut made = values::random(root, root, 0, &mut self.chance);
            for field in ["apiVersion", "kind", "metadata"] {
                made[field] = document[field].take();
            }
            *document = made;
        }
    }

    fn tie(&mut self, document: &mut Value, owners: &[Value], accepts: Accepts<'_>) {
        let is_chosen = self.chance.random_bool(self.share);
        let owner = match self.strategy {
            Strategy::Cyclic if is_chosen => &*document,
            Strategy::Cyclic => owners.choose(&mut self.chance).unwrap(),
            Strategy::Random if is_chosen => owners.choose(&mut self.chance).unwrap(),
            _ => return,
        };
        let references = json!([{
            "apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": owner["metadata"]["name"], "uid": uid_of(owner),
            "controller": true, "blockOwnerDeletion": true,
        }]);
        set_first(document, "/metadata/ownerReferences", [references], accepts);
    }

    fn change_at(&mut self, document: &mut Value, root: &Value, slot: &Slot<'_>, accepts: Accepts<'_>) {
        let Slot { pointer, schema } = slot;
        let strategy = match self.strategy {
            Strategy::Random if self.chance.random_bool(0.3) => {
                *Strategy::ALL.choose(&mut self.chance).unwrap()
            }
            strategy => strategy,
        };
        let mut numbers = NUMBERS;
        if strategy == Strategy::Smallest {
            numbers.reverse();
        }
        match (strategy, document.pointer(pointer).cloned()) {
            (Strategy::Largest | Strategy::Smallest, Some(Value::Number(_))) => {
                set_first(document, pointer, numbers.map(values::number), accepts);
            }
            (Strategy::Largest | Strategy::Smallest, Some(Value::String(text))) => {
                // From the last to the first, so that the earlier positions stay valid. A range keeps its start.
                let runs = digit_runs(&text).into_iter().rev();
                for digits in runs.filter(|(_, end)| !text[*end..].starts_with('-')) {
                    let current = document.pointer(pointer).unwrap().as_str().unwrap().to_owned();
                    let with = |number| {
                        json!(format!(
                            "{}{number}{}",
                            &current[..digits.0],
                            &current[digits.1..]
                        ))
                    };
                    set_first(document, pointer, numbers.map(with), accepts);
                }
            }
            (Strategy::Longest, Some(Value::Array(items))) => {
                set_first(document, pointer, continued(items), accepts);
            }
            // Most texts name other objects, which a long name would not find.
            (Strategy::Longest, Some(Value::String(_)))
                if self.chance.random_bool((1.0 - self.share) / 3.0) =>
            {
                set_first(document, pointer, values::long_texts().map(Value::from), accepts);
            }
            (Strategy::Random, _) => {
                let values: Vec<Value> = (0..2)
                    .map(|_| values::random(root, schema, 0, &mut self.chance))
                    .collect();
                set_first(document, pointer, values, accepts);
            }
            _ => {}
        }
    }
}

/// The document with other images, which starts a rollout.
pub(crate) fn with_next_image(document: &Value) -> Value {
    serde_json::from_str(&document.to_string().replace("app:old", "app:new")).unwrap()
}

/// Lists the places in `value`, inner ones first. The name and the namespace stay, and a status is not admitted.
fn slots<'a>(root: &'a Value, schema: &'a Value, value: &Value, pointer: &str, found: &mut Vec<Slot<'a>>) {
    let schema = values::resolved(root, schema);
    let inner: Vec<(String, &Value)> = match (value, schema["properties"].as_object()) {
        (Value::Object(_), Some(properties)) => properties
            .iter()
            .map(|(name, schema)| (name.clone(), schema))
            .collect(),
        (Value::Object(entries), None) => {
            let keys = entries
                .keys()
                .map(|key| key.replace('~', "~0").replace('/', "~1"));
            keys.map(|key| (key, &schema["additionalProperties"])).collect()
        }
        (Value::Array(items), _) => (0..items.len().min(3))
            .map(|index| (index.to_string(), &schema["items"]))
            .collect(),
        _ => return,
    };
    for (step, schema) in inner {
        let pointer = format!("{pointer}/{step}");
        if [
            "/apiVersion",
            "/kind",
            "/metadata/name",
            "/metadata/namespace",
            "/status",
        ]
        .contains(&pointer.as_str())
        {
            continue;
        }
        if let Some(inner) = value.pointer(&format!("/{step}")) {
            slots(root, schema, inner, &pointer, found);
        }
        if pointer != "/metadata" {
            found.push(Slot { pointer, schema });
        }
    }
}

/// Writes the first of the values with which the document is accepted, if any.
fn set_first(
    document: &mut Value,
    pointer: &str,
    values: impl IntoIterator<Item = Value>,
    accepts: Accepts<'_>,
) {
    let (parent, field) = pointer.rsplit_once('/').unwrap();
    for value in values {
        let mut changed = document.clone();
        if let Some(present) = changed.pointer_mut(pointer) {
            *present = value;
        } else if let Some(Value::Object(fields)) = changed.pointer_mut(parent) {
            fields.insert(field.to_owned(), value);
        }
        if accepts(&changed) {
            *document = changed;
            return;
        }
    }
}

/// Start and end of each run of digits.
fn digit_runs(text: &str) -> Vec<(usize, usize)> {
    let mut runs: Vec<(usize, usize)> = Vec::new();
    for (at, _) in text.match_indices(|one: char| one.is_ascii_digit()) {
        match runs.last_mut() {
            Some((_, end)) if *end == at => *end += 1,
            _ => runs.push((at, at + 1)),
        }
    }
    runs
}

/// Continues a list of small items. Each new item has a name of its own, and refers to its predecessor as the last one did.
fn continued(mut items: Vec<Value>) -> Option<Value> {
    let last = items.last().filter(|last| last.to_string().len() < 100)?.clone();
    let name_at =
        |items: &[Value], back: usize| Some(items.iter().rev().nth(back)?["name"].as_str()?.to_owned());
    let name = name_at(&items, 0);
    let referred = name_at(&items, 1);
    while items.len() < LIST_ITEMS {
        let mut item = last.clone();
        if let Some((referred, previous)) = referred.as_ref().zip(name_at(&items, 0)) {
            item = serde_json::from_str(&last.to_string().replace(referred, &previous)).ok()?;
        }
        if let Some(name) = &name {
            item["name"] = json!(format!("{name}{}", items.len()));
        }
        items.push(item);
    }
    Some(Value::Array(items))
}
