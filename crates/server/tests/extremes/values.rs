//! Extreme values, and random values of a JSON schema.

use rand::{RngExt, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Map, Value, json};

/// Descending: the ends of the integer types, and of the ranges that validation commonly allows.
pub(crate) const NUMBERS: [i128; 17] = [
    u64::MAX as i128,
    i64::MAX as i128,
    i64::MAX as i128 / 1000,
    u32::MAX as i128,
    i32::MAX as i128,
    i32::MAX as i128 - 1,
    100_000,
    65_535,
    3600,
    500,
    100,
    20,
    2,
    1,
    0,
    -1,
    i32::MIN as i128,
];

const TEXTS: [&str; 20] = [
    "",
    "a",
    "web",
    "main",
    "*",
    "/",
    "../..",
    "100%",
    "4294967295%",
    "2562047788015215h",
    "0.000000001s",
    "0.0.0.0/0",
    "255.255.255.255",
    "::/0",
    "a\nb\r\n",
    "\u{0}",
    "\u{1b}[2J\u{9b}\u{7}",
    "é\u{202e}𝄞İ",
    "$(a)$($(",
    "((a*)*)*{99999}\\",
];

const QUANTITIES: [&str; 7] = [
    "0",
    "1n",
    "1",
    "7Ei",
    "9223372036854775807",
    "9223372036854775807m",
    "1e18",
];

const TIMES: [&str; 3] = [
    "0001-01-01T00:00:00Z",
    "1970-01-01T00:00:00Z",
    "9999-12-30T00:00:00Z",
];

/// Generated values nest no deeper; some schemas are recursive.
const DEPTH_MAX: usize = 5;

pub(crate) fn number(value: i128) -> Value {
    serde_json::from_str(&value.to_string()).unwrap()
}

/// Texts at the usual limits of length; in the last two, multi-byte characters straddle any cut.
pub(crate) fn long_texts() -> [String; 6] {
    [
        "a".repeat(20_000),
        "a".repeat(253),
        "a".repeat(63),
        "a".repeat(52),
        "𝄞".repeat(2000),
        format!("a{}", "é".repeat(2000)),
    ]
}

/// Follows references, and skips the `null` of optional fields.
pub(crate) fn resolved<'a>(root: &'a Value, schema: &'a Value) -> &'a Value {
    if let Some(target) = schema["$ref"].as_str().and_then(|path| root.pointer(&path[1..])) {
        return resolved(root, target);
    }
    let mut options = schema["anyOf"].as_array().into_iter().flatten();
    options
        .find(|option| option["type"] != "null")
        .map_or(schema, |option| resolved(root, option))
}

pub(crate) fn random(root: &Value, schema: &Value, depth: usize, chance: &mut StdRng) -> Value {
    let is_int_or_string = schema["type"].is_null() && schema.to_string().contains("$defs/IntOrString");
    let schema = resolved(root, schema);
    if let Some(choice) = schema["oneOf"].as_array().or(schema["enum"].as_array()) {
        let choice = choice.choose(chance).unwrap();
        return choice.get("const").unwrap_or(choice).clone();
    }
    match (
        schema["type"].get(0).unwrap_or(&schema["type"]).as_str(),
        schema["format"].as_str(),
    ) {
        _ if is_int_or_string && chance.random_bool(0.5) => json!(TEXTS.choose(chance)),
        (_, Some("quantity")) => json!(QUANTITIES.choose(chance)),
        (_, Some("date-time")) => json!(TIMES.choose(chance)),
        (Some("boolean"), _) => json!(chance.random_bool(0.7)),
        (Some("integer" | "number"), _) => number(*NUMBERS.choose(chance).unwrap()),
        (Some("array" | "object"), _) if depth >= DEPTH_MAX => Value::Null,
        (Some("array"), _) => json!([random(root, &schema["items"], depth + 1, chance)]),
        (Some("object"), _) => Value::Object(fields(root, schema, depth + 1, chance)),
        _ if chance.random_bool(0.2) => json!(long_texts().choose(chance)),
        // Most fields take only plain names.
        _ if chance.random_bool(0.4) => json!("web"),
        _ => json!(TEXTS.choose(chance)),
    }
}

fn fields(root: &Value, schema: &Value, depth: usize, chance: &mut StdRng) -> Map<String, Value> {
    let Some(properties) = schema["properties"].as_object() else {
        let key = *["cpu", "memory", "storage", "pods", "app"]
            .choose(chance)
            .unwrap();
        return Map::from_iter([(
            key.to_owned(),
            random(root, &schema["additionalProperties"], depth, chance),
        )]);
    };
    let share = (3.0 / properties.len() as f64).min(0.8);
    let mut fields = Map::new();
    for (name, property) in properties {
        if chance.random_bool(share) {
            fields.insert(name.clone(), random(root, property, depth, chance));
        }
    }
    fields
}
