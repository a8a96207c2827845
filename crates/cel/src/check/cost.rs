//! [`Estimate`]: the type, the largest size and the highest cost of an expression.
//!
//! The prices are kube-apiserver's. Where its estimate is not reproduced, the size is 0, so that this one is never the higher.

use cel::common::ast::operators as op;
use serde_json::Value;

use super::types::Type;

/// The largest request, which bounds every value that its schema does not.
const REQUEST_BYTES: u64 = 3 << 20;

#[derive(Clone, Debug)]
pub(crate) struct Estimate<'a> {
    pub ty: Type<'a>,
    pub cost: u64,
    /// The most bytes, items or entries.
    pub(super) size: u64,
    /// Gives the sizes of the value's parts; `null` for a computed value.
    pub(super) schema: &'a Value,
}

impl<'a> Estimate<'a> {
    /// A value of unknown size.
    pub(crate) fn new(ty: Type<'a>) -> Self {
        Self::declared(ty, &Value::Null)
    }

    /// A value within the bounds of a schema.
    pub(crate) fn declared(ty: Type<'a>, schema: &'a Value) -> Self {
        Self {
            ty,
            cost: 0,
            size: size_max(schema),
            schema,
        }
    }

    pub(super) fn sized(self, size: u64) -> Self {
        Self { size, ..self }
    }

    pub(super) fn plus(self, cost: u64) -> Self {
        Self {
            cost: self.cost.saturating_add(cost),
            ..self
        }
    }

    /// The schema of a list's items or a map's values.
    pub(super) fn element_schema(&self) -> &'a Value {
        let schema = self.schema;
        schema.get("items").unwrap_or(&schema["additionalProperties"])
    }
}

/// Upper bound on the cardinality of a schema: the request size limit divided by its shortest JSON value.
pub(crate) fn occurrences_max(schema: &Value) -> u64 {
    REQUEST_BYTES / (json_bytes_min(schema) + 1)
}

/// A call that yields `ty`, including its arguments.
pub(super) fn of_call<'a>(name: &str, arguments: &[Estimate<'a>], ty: Type<'a>) -> Estimate<'a> {
    let result = match (name, arguments) {
        (op::CONDITIONAL, [condition, yes, no]) => {
            let result = Estimate::new(ty).sized(yes.size.max(no.size));
            return result.plus(condition.cost).plus(yes.cost.max(no.cost));
        }
        (op::INDEX, [all, _]) => Estimate::declared(ty, all.element_schema()),
        (op::ADD, [left, right]) if is_text(&ty) || matches!(ty, Type::List(_)) => {
            Estimate::new(ty).sized(left.size.saturating_add(right.size))
        }
        ("lowerAscii" | "upperAscii" | "substring" | "trim" | "find" | "findAll", [text, ..])
        | ("split", [text, _]) => Estimate::new(ty).sized(text.size),
        _ => Estimate::new(ty),
    };
    let costs = arguments.iter().map(|one| one.cost);
    costs.fold(result.plus(price(name, arguments)), Estimate::plus)
}

fn price(name: &str, arguments: &[Estimate<'_>]) -> u64 {
    let scan = |size: u64| size.div_ceil(10);
    let is_list = |value: &Estimate<'_>| matches!(value.ty, Type::List(_));
    match (name, arguments) {
        (op::LOGICAL_AND | op::LOGICAL_OR, _) => 0,
        (op::EQUALS | op::NOT_EQUALS, [left, right]) => scan(left.size.min(right.size)),
        (op::LESS | op::LESS_EQUALS | op::GREATER | op::GREATER_EQUALS, [left, right])
            if is_text(&left.ty) =>
        {
            scan(left.size.min(right.size))
        }
        (op::ADD, [left, right]) if is_text(&left.ty) => scan(left.size.saturating_add(right.size)),
        (op::IN, [_, all]) if is_list(all) => all.size,
        ("startsWith" | "endsWith", [_, part]) => scan(part.size),
        ("contains", [text, part]) => scan(text.size).saturating_mul(scan(part.size)),
        ("matches" | "find" | "findAll", [text, pattern, ..]) => {
            scan(text.size.saturating_add(1)).saturating_mul(pattern.size.div_ceil(4))
        }
        ("isSorted" | "sum" | "min" | "max" | "indexOf" | "lastIndexOf", [all, ..]) if is_list(all) => {
            let has_texts = matches!(&all.ty, Type::List(item) if is_text(item));
            let item = if has_texts {
                scan(size_max(all.element_schema()))
            } else {
                0
            };
            all.size.saturating_mul(1 + item)
        }
        ("join", [all, ..]) => scan(all.size.saturating_mul(size_max(all.element_schema()))),
        ("sets.contains" | "sets.equivalent" | "sets.intersects", [one, other]) => {
            one.size.saturating_mul(other.size)
        }
        ("replace" | "split" | "ip.isCanonical", [text, ..]) => text.size.div_ceil(5),
        ("validate", [_, text]) => scan(text.size).saturating_mul(32),
        (
            "lowerAscii" | "upperAscii" | "substring" | "trim" | "indexOf" | "lastIndexOf" | "format" | "url"
            | "ip" | "isIP" | "cidr" | "isCIDR" | "quantity" | "isQuantity" | "semver" | "isSemver",
            [text, ..],
        ) => scan(text.size),
        ("bytes" | "string" | "strings.quote", [text]) if is_text(&text.ty) => text.size.min(1),
        _ => 1,
    }
}

fn is_text(ty: &Type<'_>) -> bool {
    ty.is("string") || ty.is("bytes")
}

fn size_max(schema: &Value) -> u64 {
    let stated = |keyword: &str| schema[keyword].as_u64();
    let room = REQUEST_BYTES - 2;
    // A character has up to four bytes.
    let text_bytes = || stated("maxLength").map(|length| length.saturating_mul(4));
    let longest_word = || {
        let words = schema["enum"].as_array()?.iter().filter_map(Value::as_str);
        words.map(|word| word.len() as u64).max()
    };
    match Type::of(schema) {
        Type::List(_) => stated("maxItems").unwrap_or_else(|| room / (json_bytes_min(&schema["items"]) + 1)),
        Type::Map(..) => stated("maxProperties")
            .unwrap_or_else(|| room / (json_bytes_min(&schema["additionalProperties"]) + 6)),
        Type::Named("bytes") => stated("maxLength").unwrap_or(room),
        Type::Named("string") => text_bytes().or_else(longest_word).unwrap_or(room),
        _ if schema["x-kubernetes-int-or-string"] == true => text_bytes().unwrap_or(room),
        _ => 0,
    }
}

/// The length of the shortest JSON that fits the schema.
fn json_bytes_min(schema: &Value) -> u64 {
    match Type::of(schema) {
        Type::Named("int" | "double") => 1,
        Type::Named("duration") => 3,
        Type::Named("bool") => 4,
        Type::Named("timestamp") => 21,
        _ => {
            let required = schema["required"].as_array().map_or_default(Vec::as_slice);
            let fields = schema["properties"].as_object().into_iter().flatten();
            let stated = fields.filter(|(name, field)| {
                field["default"].is_null() && required.iter().any(|one| one == name.as_str())
            });
            2 + stated
                .map(|(name, field)| name.len() as u64 + 4 + json_bytes_min(field))
                .sum::<u64>()
        }
    }
}
