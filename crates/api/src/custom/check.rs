//! Validates a value against an OpenAPI v3 schema with Kubernetes' extensions, except for CEL rules.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
    mem,
};

use regex_lite::{Regex, RegexBuilder};
use serde_json::{Map, Number, Value};
use skep_jsonpath as jsonpath;

use super::{Schema, formats};
use crate::{Reason, errors::Errors, path::Path, value::type_of};

/// The most pairs of value and schema that are compared for one document: `anyOf` and its like multiply them.
const STEPS_MAX: usize = 2_000_000;

/// The most memory of a compiled pattern.
const PATTERN_BYTES_MAX: usize = 1 << 20;

/// The most compiled patterns that are cached during one validation.
const PATTERNS_MAX: usize = 64;

/// The most characters of a value that a message quotes.
const QUOTED_MAX: usize = 80;

/// Validates `value`. Parts that equal their counterpart in `old` pass (ratcheting), so that a stricter schema does not
/// freeze the objects that exist.
pub(crate) fn check(
    value: &Value,
    old: Option<&Value>,
    schema: Schema<'_>,
    path: &Path<'_>,
    errors: &mut Errors,
) {
    let mut validator = Validator {
        errors,
        patterns: BTreeMap::new(),
        steps: 0,
    };
    validator.value(value, old, schema, path);
    if validator.steps > STEPS_MAX {
        errors.invalid(
            path,
            format!(
                "takes more than {STEPS_MAX} steps to validate: shorten its lists or simplify the schema"
            ),
        );
    }
}

/// Compiles a `pattern`.
pub(crate) fn pattern(text: &str) -> Result<Regex, regex_lite::Error> {
    RegexBuilder::new(text).size_limit(PATTERN_BYTES_MAX).build()
}

struct Validator<'a, 'e> {
    errors: &'e mut Errors,
    /// `None` for a pattern that cannot be compiled; the author of the definition got a warning.
    patterns: BTreeMap<&'a str, Option<Regex>>,
    steps: usize,
}

impl<'a> Validator<'a, '_> {
    fn value(&mut self, value: &Value, old: Option<&Value>, schema: Schema<'a>, path: &Path<'_>) {
        self.steps += 1;
        if self.steps > STEPS_MAX || old == Some(value) || (value.is_null() && schema.flag("nullable")) {
            return;
        }
        if let Some(expected) = expected_type(value, schema) {
            let message = format!("is {}, should be {expected}", type_of(value));
            return self.errors.push(path, Reason::WrongType, message);
        }
        match value {
            Value::Object(fields) => self.object(fields, old, schema, path),
            Value::Array(items) => self.list(items, old, schema, path),
            Value::String(text) => self.string(text, schema, path),
            Value::Number(number) => self.number(number, schema, path),
            Value::Bool(_) | Value::Null => {}
        }
        self.choice(value, schema.list("enum"), path);
        self.junctors(value, schema, path);
    }

    fn object(
        &mut self,
        fields: &Map<String, Value>,
        old: Option<&Value>,
        schema: Schema<'a>,
        path: &Path<'_>,
    ) {
        self.length(
            fields.len(),
            ["minProperties", "maxProperties"],
            "fields",
            schema,
            path,
        );
        let embedded = ["apiVersion", "kind"]
            .into_iter()
            .filter(|_| schema.is_embedded_resource());
        for name in schema.words("required").chain(embedded) {
            if !fields.contains_key(name) {
                self.errors.required(&path.field(name), "is missing");
            }
        }
        for (name, field) in fields {
            if let Some(inner) = schema.field(name) {
                self.value(field, old.and_then(|old| old.get(name)), inner, &path.field(name));
            }
        }
    }

    fn list(&mut self, items: &[Value], old: Option<&Value>, schema: Schema<'a>, path: &Path<'_>) {
        self.length(items.len(), ["minItems", "maxItems"], "items", schema, path);
        // Only the items of a keyed list have a counterpart.
        let old = old.filter(|_| schema.text("x-kubernetes-list-type") == "map");
        let old = old.and_then(Value::as_array).into_iter().flatten();
        let old: BTreeMap<_, _> = old
            .filter_map(|item| Some((item_key(item, schema)?, item)))
            .collect();
        let mut seen = BTreeSet::new();
        for (index, item) in items.iter().enumerate() {
            let path = path.index(index);
            let key = item_key(item, schema);
            if let Some(inner) = schema.child("items") {
                self.value(
                    item,
                    key.as_ref().and_then(|key| old.get(key).copied()),
                    inner,
                    &path,
                );
            }
            if let Some(repeated) = key.and_then(|key| seen.replace(key)) {
                self.errors.duplicate(&path, &shortened(&repeated));
            }
        }
    }

    fn string(&mut self, text: &str, schema: Schema<'a>, path: &Path<'_>) {
        self.length(
            text.chars().count(),
            ["minLength", "maxLength"],
            "characters",
            schema,
            path,
        );
        if let Some(expected) = formats::expected(schema.text("format"), text) {
            self.errors
                .invalid(path, format!("`{}` should be {expected}", shortened(text)));
        }
        let source = schema.text("pattern");
        if source.is_empty() {
            return;
        }
        if self.patterns.len() > PATTERNS_MAX {
            self.patterns.clear();
        }
        let compiled = self
            .patterns
            .entry(source)
            .or_insert_with(|| pattern(source).ok());
        if compiled.as_ref().is_some_and(|compiled| !compiled.is_match(text)) {
            self.errors
                .invalid(path, format!("`{}` should match `{source}`", shortened(text)));
        }
    }

    fn number(&mut self, number: &Number, schema: Schema<'a>, path: &Path<'_>) {
        for (keyword, exclusive, beyond, words) in [
            (
                "minimum",
                "exclusiveMinimum",
                Ordering::Less,
                ["at least", "above"],
            ),
            (
                "maximum",
                "exclusiveMaximum",
                Ordering::Greater,
                ["at most", "below"],
            ),
        ] {
            let Some(Value::Number(bound)) = schema.get(keyword) else {
                continue;
            };
            let order = compare(number, bound);
            let exclusive = schema.flag(exclusive);
            if order == beyond || (exclusive && order.is_eq()) {
                self.errors.invalid(
                    path,
                    format!("{number} should be {} {bound}", words[usize::from(exclusive)]),
                );
            }
        }
        if let Some(Value::Number(factor)) = schema.get("multipleOf")
            && !is_multiple(number, factor)
        {
            self.errors
                .invalid(path, format!("{number} should be a multiple of {factor}"));
        }
    }

    fn length(
        &mut self,
        length: usize,
        keywords: [&str; 2],
        unit: &str,
        schema: Schema<'a>,
        path: &Path<'_>,
    ) {
        let [min, max] = keywords.map(|keyword| schema.get(keyword).and_then(Value::as_u64));
        if let Some(min) = min.filter(|min| *min > length as u64) {
            self.errors
                .invalid(path, format!("has {length} {unit}, should have at least {min}"));
        }
        if let Some(max) = max.filter(|max| *max < length as u64) {
            self.errors.push(
                path,
                Reason::TooLong,
                format!("has {length} {unit}, should have at most {max}"),
            );
        }
    }

    fn choice(&mut self, value: &Value, allowed: &[Value], path: &Path<'_>) {
        if allowed.is_empty() || allowed.contains(value) {
            return;
        }
        self.steps += allowed.len();
        let quoted = |value: &Value| format!("`{}`", shortened(&jsonpath::show(value)));
        let allowed: Vec<_> = allowed.iter().map(quoted).collect();
        let message = format!(
            "{} is not supported: write one of {}",
            quoted(value),
            allowed.join(", ")
        );
        self.errors.push(path, Reason::NotSupported, message);
    }

    fn junctors(&mut self, value: &Value, schema: Schema<'a>, path: &Path<'_>) {
        for part in schema.children("allOf") {
            self.value(value, None, part, path);
        }
        for keyword in ["anyOf", "oneOf"] {
            let alternatives = schema.children(keyword);
            let mut problems: Vec<_> = alternatives
                .filter_map(|one| self.first_problem(value, one))
                .collect();
            let fitting = schema.list(keyword).len() - problems.len();
            if fitting == 0 && !problems.is_empty() {
                problems.truncate(4);
                self.errors.invalid(
                    path,
                    format!("fits no alternative of `{keyword}` ({})", problems.join("; ")),
                );
            } else if fitting > 1 && keyword == "oneOf" {
                self.errors.invalid(
                    path,
                    format!("fits {fitting} alternatives of `oneOf`, should fit exactly one"),
                );
            }
        }
        if let Some(excluded) = schema.child("not")
            && self.first_problem(value, excluded).is_none()
        {
            self.errors.invalid(
                path,
                format!("should not fit `{}`", shortened(&excluded.node().to_string())),
            );
        }
    }

    /// Tries an alternative without reporting its errors.
    fn first_problem(&mut self, value: &Value, schema: Schema<'a>) -> Option<String> {
        let before = mem::take(self.errors);
        self.value(value, None, schema, &Path::ROOT);
        mem::replace(self.errors, before)
            .into_vec()
            .first()
            .map(ToString::to_string)
    }
}

/// The type that the value should have, if it has another one.
fn expected_type(value: &Value, schema: Schema<'_>) -> Option<&'static str> {
    let (fits, expected) = match schema.text("type") {
        _ if schema.is_int_or_string() => (value.is_i64() || value.is_string(), "a whole number or a string"),
        "object" => (value.is_object(), "a mapping"),
        "array" => (value.is_array(), "a list"),
        "string" if value.is_number() || value.is_boolean() => (false, "a string: put it in quotes"),
        "string" => (value.is_string(), "a string"),
        "integer" => (value.is_i64(), "a whole number of 64 bits"),
        "number" => (value.is_number(), "a number"),
        "boolean" => (value.is_boolean(), "true or false"),
        _ => return None,
    };
    (!fits).then_some(expected)
}

/// The identity of an item in a list of the type `set` or `map`.
fn item_key(item: &Value, list: Schema<'_>) -> Option<String> {
    match list.text("x-kubernetes-list-type") {
        "set" => Some(item.to_string()),
        "map" => {
            let keys = list.words("x-kubernetes-list-map-keys");
            Some(
                keys.map(|key| format!("{key}={}", item[key]))
                    .collect::<Vec<_>>()
                    .join(","),
            )
        }
        _ => None,
    }
}

/// Exact for integers, also beyond 2^53.
fn compare(one: &Number, other: &Number) -> Ordering {
    match (one.as_i128(), other.as_i128()) {
        (Some(one), Some(other)) => one.cmp(&other),
        _ => one
            .as_f64()
            .partial_cmp(&other.as_f64())
            .unwrap_or(Ordering::Equal),
    }
}

fn is_multiple(number: &Number, factor: &Number) -> bool {
    if let (Some(number), Some(factor)) = (number.as_i128(), factor.as_i128()) {
        return number.checked_rem(factor) == Some(0);
    }
    // 0.3 / 0.1 is not whole in binary.
    let ratio = number.as_f64().unwrap_or_default() / factor.as_f64().unwrap_or_default();
    (ratio - ratio.round()).abs() <= ratio.abs() * 1e-12
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(QUOTED_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
