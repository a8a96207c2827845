//! JSONPath templates in kubectl's dialect: text with expressions in `{…}`.
//!
//! <https://kubernetes.io/docs/reference/kubectl/jsonpath/>

mod eval;
mod parse;

use serde_json::Value;

/// A parsed template such as `{range .items[*]}{.metadata.name}{"\n"}{end}`.
#[derive(Clone, Debug, PartialEq)]
pub struct JsonPath {
    nodes: Vec<Node>,
}

/// Why a template is invalid, or does not fit a document.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JsonPathError {
    /// The template is invalid.
    #[error("jsonpath `{template}`: {problem}")]
    Malformed {
        /// The template.
        template: String,
        /// The error and its position.
        problem: String,
    },
    /// An index is out of bounds.
    #[error("jsonpath: array index out of bounds: index {index}, length {length}")]
    OutOfBounds {
        /// The index.
        index: i64,
        /// The length of the list.
        length: usize,
    },
    /// A list was expected.
    #[error("jsonpath: {0} is not a list")]
    NotAList(&'static str),
    /// Nested ranges or repeated `..` have too many results.
    #[error("jsonpath: the template comes to more than {max} values: leave out some of its ranges or `..`")]
    TooMuch {
        /// The limit.
        max: usize,
    },
}

#[derive(Clone, Debug, PartialEq)]
enum Node {
    Text(String),
    Path(Path),
    Range(Path, Vec<Node>),
}

/// Steps from the current value, or from the root.
#[derive(Clone, Debug, Default, PartialEq)]
struct Path(Vec<Step>);

#[derive(Clone, Debug, PartialEq)]
enum Step {
    /// `$`
    Root,
    /// `.name`, `['name']`
    Field(String),
    /// `.*`, `[*]`
    Wildcard,
    /// `..`: the value and everything below it
    Recursive,
    /// `[2]`, `[-1]`
    Index(i64),
    /// `[from:to:step]`; a missing bound is the list's
    Slice(Option<i64>, Option<i64>, i64),
    /// `[0,2]`, `['a','b']`
    Union(Vec<Step>),
    /// `[?(@.a == "b")]`
    Filter(Operand, Option<(Comparison, Operand)>),
}

#[derive(Clone, Debug, PartialEq)]
enum Operand {
    Path(Path),
    Literal(Value),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl JsonPath {
    /// Parses a template; text outside of braces is copied.
    ///
    /// # Errors
    /// Describes the syntax error.
    pub fn parse(template: &str) -> Result<Self, JsonPathError> {
        parse::template(template).map(|nodes| Self { nodes })
    }

    /// Parses a single expression, as in `--sort-by` and custom columns: braces and the first dot are optional.
    ///
    /// # Errors
    /// As [`Self::parse`].
    pub fn parse_relaxed(expression: &str) -> Result<Self, JsonPathError> {
        let trimmed = expression.trim();
        match trimmed.chars().next() {
            Some('{') => Self::parse(trimmed),
            Some('.' | '[' | '$' | '@') => Self::parse(&format!("{{{trimmed}}}")),
            _ => Self::parse(&format!("{{.{trimmed}}}")),
        }
    }

    /// Renders the template for a document. Missing values are empty.
    ///
    /// # Errors
    /// If an index is out of bounds, or applied to something other than a list.
    pub fn render(&self, document: &Value) -> Result<String, JsonPathError> {
        eval::render(&self.nodes, document)
    }

    /// The values that the template's expressions select.
    ///
    /// # Errors
    /// As [`Self::render`].
    pub fn find<'v>(&self, document: &'v Value) -> Result<Vec<&'v Value>, JsonPathError> {
        eval::find(&self.nodes, document)
    }
}

/// Formats a value: strings without quotes, lists and mappings as JSON.
pub fn show(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests;
