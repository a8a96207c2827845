//! The rules of a definition's schema: `x-kubernetes-validations`.

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use skep_api::{FieldError, Reason};

use crate::{
    Program, Scope,
    eval::OVER_BUDGET,
    value::{Val, schema_of},
};

pub(crate) const KEYWORD: &str = "x-kubernetes-validations";
const VARIABLES: [&str; 2] = ["self", "oldSelf"];
const ERRORS_MAX: usize = 100;
const MESSAGE_BYTES_MAX: usize = 5 << 10;

/// The rules that a document breaks. A value that equals its counterpart in `old` passes, so that a new rule does not freeze the
/// objects that exist. Rules that do not compile are left out: the author of the definition got a warning.
pub fn violations(schema: &Value, document: &Value, old: Option<&Value>) -> Vec<FieldError> {
    let mut programs = BTreeMap::new();
    for_each_expression(schema, &mut |source| {
        programs
            .entry(source)
            .or_insert_with(|| Program::compile(source, &VARIABLES).ok());
    });
    if programs.is_empty() {
        return Vec::new();
    }
    let mut walk = Walk {
        programs: &programs,
        scope: Scope::default(),
        errors: Vec::new(),
    };
    walk.value(schema, document, old, "");
    walk.errors
}

/// The rules of one node of a schema.
pub(crate) fn of(schema: &Value) -> &[Value] {
    schema[KEYWORD].as_array().map_or_default(Vec::as_slice)
}

fn for_each_expression<'a>(schema: &'a Value, visit: &mut dyn FnMut(&'a str)) {
    let fields = of(schema)
        .iter()
        .flat_map(|rule| [&rule["rule"], &rule["messageExpression"]]);
    fields.filter_map(Value::as_str).for_each(&mut *visit);
    let named = schema["properties"].as_object().into_iter().flat_map(Map::values);
    for inner in named
        .chain(schema.get("items"))
        .chain(schema.get("additionalProperties"))
    {
        for_each_expression(inner, visit);
    }
}

struct Walk<'a> {
    programs: &'a BTreeMap<&'a str, Option<Program>>,
    scope: Scope<'a>,
    errors: Vec<FieldError>,
}

impl<'a> Walk<'a> {
    fn value(&mut self, schema: &'a Value, value: &'a Value, old: Option<&'a Value>, path: &str) {
        if value.is_null()
            || !schema.is_object()
            || self.errors.len() >= ERRORS_MAX
            || self.scope.is_exhausted()
        {
            return;
        }
        let old = old.filter(|old| !old.is_null());
        for rule in of(schema) {
            self.rule(rule, schema, value, old, path);
        }
        match value {
            Value::Object(fields) => {
                for (name, field) in fields {
                    let path = match schema["properties"].get(name) {
                        Some(_) => format!("{path}.{name}"),
                        None => format!("{path}[{name}]"),
                    };
                    self.value(
                        schema_of(schema, name),
                        field,
                        old.and_then(|old| old.get(name)),
                        &path,
                    );
                }
            }
            Value::Array(items) => {
                // Only the items of a keyed list have a counterpart, unless the whole list is unchanged.
                let keys = schema["x-kubernetes-list-map-keys"].as_array();
                let key = |item: &Value| {
                    Some(Vec::from_iter(
                        keys?
                            .iter()
                            .filter_map(Value::as_str)
                            .map(|key| item[key].to_string()),
                    ))
                };
                let before = old.and_then(Value::as_array).into_iter().flatten();
                let before: BTreeMap<_, _> = before.filter_map(|item| Some((key(item)?, item))).collect();
                let is_unchanged = old == Some(value);
                for (index, item) in items.iter().enumerate() {
                    let old = if is_unchanged {
                        Some(item)
                    } else {
                        key(item).and_then(|key| before.get(&key).copied())
                    };
                    self.value(&schema["items"], item, old, &format!("{path}[{index}]"));
                }
            }
            _ => {}
        }
    }

    fn rule(
        &mut self,
        rule: &'a Value,
        schema: &'a Value,
        value: &'a Value,
        old: Option<&'a Value>,
        path: &str,
    ) {
        let program = |field: &str| self.programs.get(rule[field].as_str()?)?.as_ref();
        let (Some(condition), message) = (program("rule"), program("messageExpression")) else {
            return;
        };
        let is_transition = condition.uses("oldSelf");
        let old_self = match old.map(|old| Val::of(old, schema)) {
            before if rule["optionalOldSelf"] == true => Val::optional(before),
            None if is_transition => return,
            before => before.unwrap_or(Val::Null),
        };
        if !is_transition && old == Some(value) {
            return;
        }
        let source = rule["rule"].as_str().unwrap_or_default().trim();
        let stated = rule["message"]
            .as_str()
            .map(str::trim)
            .filter(|text| !text.is_empty());
        let problem = self.scope.with(
            [("self", Val::of(value, schema)), ("oldSelf", old_self)],
            |scope| match scope.holds(condition) {
                Ok(true) => None,
                Ok(false) => {
                    let computed = message.and_then(|message| scope.text(message).ok().flatten());
                    let computed = computed.filter(|text| {
                        !text.trim().is_empty() && !text.contains('\n') && text.len() <= MESSAGE_BYTES_MAX
                    });
                    Some(
                        computed
                            .or(stated.map(str::to_owned))
                            .unwrap_or_else(|| format!("failed rule: {source}")),
                    )
                }
                Err(why) if why == OVER_BUDGET => Some(format!(
                    "{why}: call cost exceeds limit for rule: {}",
                    stated.unwrap_or(source)
                )),
                Err(why) => Some(format!("{why} evaluating rule: {}", stated.unwrap_or(source))),
            },
        );
        let reason = match rule["reason"].as_str() {
            Some("FieldValueForbidden") => Reason::Forbidden,
            Some("FieldValueRequired") => Reason::Required,
            Some("FieldValueDuplicate") => Reason::Duplicate,
            _ => Reason::Invalid,
        };
        let field = format!("{path}{}", rule["fieldPath"].as_str().unwrap_or_default());
        self.errors
            .extend(problem.map(|problem| FieldError::new(field.trim_start_matches('.'), reason, problem)));
    }
}
