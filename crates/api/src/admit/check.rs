//! Checks a document against the schema of its kind and removes unknown fields.

use serde_json::{Map, Value};

use super::{
    Validation,
    unimplemented::{Foreign, classify},
};
use crate::{
    FieldError, Quantity, Reason, Time,
    errors::Errors,
    open_enum::ANY,
    path::Path,
    schema::{Choice, Shape, Struct},
    suggest, validate,
    value::{number_value, type_of},
};

/// The most warnings that are returned for one document.
const WARNINGS_MAX: usize = 200;

/// The deepest nesting of a custom object or a schema. The rest of the 64 levels that gRPC messages may have is left to the
/// surrounding document.
const DEPTH_MAX: usize = 50;

/// Enumerated fields that Kubernetes requires, by type. Their Rust types have a default, which hides that they are missing.
const REQUIRED_WORDS: [(&str, &str); 17] = [
    ("AppArmorProfile", "type"),
    ("ContainerResizePolicy", "restartPolicy"),
    ("EndpointSlice", "addressType"),
    ("HpaScalingPolicy", "type"),
    ("HttpIngressPath", "pathType"),
    ("LabelSelectorRequirement", "operator"),
    ("LimitRangeItem", "type"),
    ("MetricSpec", "type"),
    ("MetricTarget", "type"),
    ("NodeSelectorRequirement", "operator"),
    ("PodOs", "name"),
    ("ScopedResourceSelectorRequirement", "operator"),
    ("ScopedResourceSelectorRequirement", "scopeName"),
    ("SeccompProfile", "type"),
    ("Taint", "effect"),
    ("TopologySpreadConstraint", "whenUnsatisfiable"),
    ("NodeAddress", "type"),
];

/// The enumerated fields in which the empty text is a value, and so a wrong one. In all others it means "not set".
const NULLABLE_WORDS: [&str; 29] = [
    "cachingMode",
    "completionMode",
    "failurePolicy",
    "fsGroupChangePolicy",
    "fsGroupPolicy",
    "internalTrafficPolicy",
    "ipFamilyPolicy",
    "matchPolicy",
    "mountPropagation",
    "nodeAffinityPolicy",
    "nodeTaintsPolicy",
    "parameterNotFoundAction",
    "pathType",
    "podReplacementPolicy",
    "preemptionPolicy",
    "procMount",
    "recursiveReadOnly",
    "reinvocationPolicy",
    "scope",
    "seLinuxChangePolicy",
    "selectPolicy",
    "sideEffects",
    "supplementalGroupsPolicy",
    "trafficDistribution",
    "unhealthyPodEvictionPolicy",
    "volumeBindingMode",
    "volumeMode",
    "kind",
    "ipMode",
];

/// Collects errors and warnings. A document without errors can be decoded afterwards.
pub(super) struct Checker {
    validation: Validation,
    pub(super) errors: Errors,
    warnings: Vec<String>,
}

impl Checker {
    pub(super) fn new(validation: Validation) -> Self {
        Self {
            validation,
            errors: Errors::default(),
            warnings: Vec::new(),
        }
    }

    pub(super) fn into_findings(self) -> (Vec<FieldError>, Vec<String>) {
        (self.errors.into_vec(), self.warnings)
    }

    pub(super) fn fields(&mut self, fields: &mut Map<String, Value>, shape: &Struct, path: &Path<'_>) {
        if shape.name == "Volume"
            && fields
                .iter()
                .all(|(name, value)| name == "name" || value.is_null())
        {
            // `emptyDir:` without braces, or a volume with a name alone: Kubernetes gives the pod an empty directory.
            fields.insert("emptyDir".to_owned(), Value::Object(Map::new()));
        }
        if shape.name == "CustomResourceValidation"
            && let Some(schema) = fields.get_mut("openAPIV3Schema")
        {
            validate::prune_keywords(schema, &path.field("openAPIV3Schema"), &mut |path, hint| {
                self.unknown(path, hint);
            });
        }
        for (alias, name) in shape.aliases() {
            self.rename(fields, alias, name, path);
        }
        fields.retain(|name, value| match shape.fields.get(name) {
            _ if value.is_null() => false,
            Some(field)
                if value == ""
                    && matches!(field.shape, Shape::Choice(_))
                    && !NULLABLE_WORDS.contains(&name.as_str()) =>
            {
                false
            }
            Some(field) => {
                self.value(value, &field.shape, &path.field(name));
                true
            }
            None => {
                self.foreign(name, value, shape, path);
                false
            }
        });
        for (_, name) in REQUIRED_WORDS
            .iter()
            .filter(|(owner, name)| *owner == shape.name && !fields.contains_key(*name))
        {
            self.warn(format!(
                "{}: is missing, which Kubernetes refuses; `skep explain` names the default",
                path.field(name)
            ));
        }
    }

    fn rename(&mut self, fields: &mut Map<String, Value>, alias: &str, name: &str, path: &Path<'_>) {
        let Some(value) = fields.remove(alias).filter(|value| !value.is_null()) else {
            return;
        };
        if fields.get(name).is_some_and(|other| !other.is_null()) {
            let message = format!("is another way to write `{name}`, which is set too; remove one of them");
            self.errors.push(&path.field(alias), Reason::Duplicate, message);
        } else {
            fields.insert(name.to_owned(), value);
        }
    }

    /// Reports a field that skep does not have.
    fn foreign(&mut self, name: &str, value: &Value, shape: &Struct, path: &Path<'_>) {
        let path = path.field(name);
        match classify(&shape.name, name, value) {
            Some(Foreign::Harmless) => {}
            Some(Foreign::Disabled) => self.warn(format!(
                "{path}: is dropped, as in Kubernetes without its feature gate"
            )),
            Some(Foreign::NotImplemented) => {
                let problem = "is not implemented by skep";
                match self.validation {
                    Validation::Strict => self.errors.push(&path, Reason::NotImplemented, problem),
                    Validation::Warn => self.warn(format!("{path}: {problem} and is dropped")),
                    Validation::Ignore => {}
                }
            }
            None => self.unknown(&path, &hint(name, shape)),
        }
    }

    /// Clients search the warning for Kubernetes' words.
    pub(super) fn unknown(&mut self, path: &Path<'_>, hint: &str) {
        match self.validation {
            Validation::Strict => {
                self.errors
                    .push(path, Reason::Unknown, format!("is not a known field{hint}"));
            }
            Validation::Warn => self.warn(format!("unknown field {:?} is dropped{hint}", path.to_string())),
            Validation::Ignore => {}
        }
    }

    pub(super) fn warn(&mut self, warning: String) {
        if self.warnings.len() < WARNINGS_MAX {
            self.warnings.push(warning);
        }
    }

    pub(super) fn value(&mut self, value: &mut Value, shape: &Shape, path: &Path<'_>) {
        match (shape, &mut *value) {
            (Shape::Struct(shape), Value::Object(fields)) => self.fields(fields, shape, path),
            (Shape::Map(shape), Value::Object(entries)) => {
                for (key, entry) in entries {
                    self.entry(entry, shape, &path.key(key));
                }
            }
            (Shape::List(shape), Value::Array(items)) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.entry(item, shape, &path.index(index));
                }
            }
            (Shape::Quantity, Value::String(_) | Value::Number(_)) => self.parsed::<Quantity>(value, path),
            (Shape::Time, Value::String(_)) => self.parsed::<Time>(value, path),
            (Shape::Integer(min, max), Value::Number(_)) => self.integer(value, *min, *max, path),
            (Shape::IntOrString, Value::Number(_)) => {
                self.integer(value, i32::MIN.into(), i32::MAX.into(), path);
            }
            (Shape::Choice(words), Value::String(word)) => self.choice(word, words, path),
            (Shape::Any, Value::Object(_)) => self.untyped(value, path),
            (Shape::Number, Value::Number(_))
            | (Shape::Boolean, Value::Bool(_))
            | (Shape::Text | Shape::IntOrString, Value::String(_)) => {}
            _ => self
                .errors
                .push(path, Reason::WrongType, wrong_type(value, shape)),
        }
    }

    /// Checks JSON that no Rust type bounds.
    pub(super) fn untyped(&mut self, value: &mut Value, path: &Path<'_>) {
        // The field sets of `managedFields` are deeper than the fields that they name.
        let levels = DEPTH_MAX + usize::from(path.to_string().starts_with("metadata.managedFields")) * 2;
        if !normalize(value, levels) {
            self.errors
                .invalid(path, format!("is nested more than {DEPTH_MAX} levels deep"));
        }
    }

    /// Checks an entry of a mapping or list, which may be `null`.
    fn entry(&mut self, entry: &mut Value, shape: &Shape, path: &Path<'_>) {
        match shape.nothing().filter(|_| entry.is_null()) {
            Some(nothing) => *entry = nothing,
            None => self.value(entry, shape, path),
        }
    }

    fn parsed<T: serde::de::DeserializeOwned>(&mut self, value: &Value, path: &Path<'_>) {
        if let Err(error) = T::deserialize(value) {
            self.errors.push(path, Reason::WrongType, error.to_string());
        }
    }

    /// Checks an integer; whole numbers written with a fraction (`3.0`) are converted.
    fn integer(&mut self, value: &mut Value, min: i64, max: i64, path: &Path<'_>) {
        match whole(value) {
            Some(number) if (i128::from(min)..=i128::from(max)).contains(&number) => {
                *value = i64::try_from(number).unwrap_or(max).into();
            }
            Some(number) => self.errors.push(
                path,
                Reason::WrongType,
                format!("{number} is not between {min} and {max}"),
            ),
            None => self
                .errors
                .push(path, Reason::WrongType, format!("{value} is not a whole number")),
        }
    }

    fn choice(&mut self, word: &str, words: &[Choice], path: &Path<'_>) {
        // Where `*` is a word of its own, it comes first.
        let is_open = words.last().is_some_and(|choice| choice.value == ANY);
        if is_open || words.iter().any(|choice| choice.value == word) {
            return;
        }
        let allowed: Vec<_> = words
            .iter()
            .filter(|choice| !choice.value.is_empty())
            .map(|choice| format!("`{}`", choice.value))
            .collect();
        let message = format!("`{word}` is not supported: write one of {}", allowed.join(", "));
        self.errors.push(path, Reason::NotSupported, message);
    }
}

/// Writes whole numbers without a fraction, as gRPC delivers them. False if the value has more than `levels` levels.
fn normalize(value: &mut Value, levels: usize) -> bool {
    match value {
        Value::Object(fields) => levels > 0 && fields.values_mut().all(|field| normalize(field, levels - 1)),
        Value::Array(items) => levels > 0 && items.iter_mut().all(|item| normalize(item, levels - 1)),
        Value::Number(number) if number.is_f64() => {
            *value = number_value(number.as_f64().unwrap_or_default());
            true
        }
        _ => true,
    }
}

/// The largest integer that a double represents exactly.
const EXACT: f64 = 9_007_199_254_740_992.0;

#[expect(
    clippy::cast_possible_truncation,
    reason = "the number is whole and within 2^53"
)]
fn whole(value: &Value) -> Option<i128> {
    let integer = value
        .as_i64()
        .map(i128::from)
        .or_else(|| value.as_u64().map(i128::from));
    let float = || {
        value
            .as_f64()
            .filter(|number| number.fract() == 0.0 && number.abs() <= EXACT)
    };
    integer.or_else(|| float().map(|number| number as i128))
}

/// Suggests the field that an unknown one was meant to be.
fn hint(name: &str, shape: &Struct) -> String {
    let near = suggest::renamed(&shape.name, name)
        .or_else(|| suggest::closest(name, shape.fields.keys().map(String::as_str)));
    let meant = near.map(str::to_owned).or_else(|| suggest::deeper(name, shape));
    meant.map_or_else(String::new, |meant| format!("; did you mean `{meant}`?"))
}

fn wrong_type(value: &Value, shape: &Shape) -> String {
    let is = type_of(value);
    let should = match shape {
        Shape::Struct(_) | Shape::Map(_) | Shape::Any => "a mapping",
        Shape::List(_) => "a list",
        Shape::Text | Shape::Choice(_) => "a string",
        Shape::Time => "a time such as 2026-01-31T12:00:00Z",
        Shape::Quantity => "a quantity such as 250m or 1Gi",
        Shape::Integer(..) | Shape::Number => "a number",
        Shape::Boolean => "true or false",
        Shape::IntOrString => "a number or a string",
    };
    let quotable =
        matches!(shape, Shape::Text | Shape::Choice(_)) && (value.is_boolean() || value.is_number());
    let hint = if quotable { ": put it in quotes" } else { "" };
    format!("is {is}, should be {should}{hint}")
}
