//! Field selectors: `metadata.name=web,status.phase!=Running`.

use std::{borrow::Cow, fmt};

use crate::{Kind, Object};

/// Selects objects of one kind by their fields; all parts must hold. An empty selector selects everything.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldSelector {
    terms: Vec<Term>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Term {
    path: &'static str,
    equal: bool,
    value: String,
}

/// Why a text is not a valid field selector for a kind.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseFieldSelectorError {
    /// A part is not of the form `path=value`.
    #[error("`{0}` is not a field selector: write path=value, path==value or path!=value")]
    Malformed(String),
    /// The kind has no selectable field of this name.
    #[error("{kind} objects cannot be selected by field `{path}`: supported are {}", .supported.join(", "))]
    Unsupported {
        /// The kind.
        kind: Kind,
        /// As written.
        path: String,
        /// The fields that can be selected.
        supported: Vec<&'static str>,
    },
}

const ESCAPED: [char; 3] = [',', '=', '\\'];

const COMMON: [&str; 2] = ["metadata.name", "metadata.namespace"];

impl FieldSelector {
    /// Parses a selector for objects of `kind`; an empty text selects everything.
    ///
    /// # Errors
    /// If a part is malformed, or names a field that the kind cannot be selected by.
    pub fn parse(kind: Kind, text: &str) -> Result<Self, ParseFieldSelectorError> {
        let parts = Self::parts(text).map(str::trim).filter(|part| !part.is_empty());
        let terms = parts
            .map(|part| parse_term(kind, part))
            .collect::<Result<_, _>>()?;
        Ok(Self { terms })
    }

    /// Splits a selector at its commas. In a value, a backslash escapes a comma, an equals sign or a backslash.
    pub fn parts(text: &str) -> impl Iterator<Item = &str> {
        let mut is_escaped = false;
        text.split(move |c| {
            let ends = c == ',' && !is_escaped;
            is_escaped = c == '\\' && !is_escaped;
            ends
        })
    }

    /// The fields that objects of `kind` can be selected by.
    pub fn supported(kind: Kind) -> impl Iterator<Item = &'static str> {
        COMMON.into_iter().chain(kind.selectable_fields())
    }

    /// True where the object satisfies every part.
    pub fn matches(&self, object: &Object) -> bool {
        self.terms
            .iter()
            .all(|term| (field(object, term.path) == term.value) == term.equal)
    }

    /// True where the selector has no part at all.
    pub fn is_empty(&self) -> bool {
        self.terms.is_empty()
    }

    /// The value that the selector requires a field to equal, if any; lets a reader use an index.
    pub fn exact(&self, path: &str) -> Option<&str> {
        self.terms
            .iter()
            .find(|term| term.equal && term.path == path)
            .map(|term| term.value.as_str())
    }
}

impl fmt::Display for FieldSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, term) in self.terms.iter().enumerate() {
            let comma = if index == 0 { "" } else { "," };
            let operator = if term.equal { "=" } else { "!=" };
            write!(f, "{comma}{}{operator}", term.path)?;
            for c in term.value.chars() {
                write!(f, "{}{c}", if ESCAPED.contains(&c) { "\\" } else { "" })?;
            }
        }
        Ok(())
    }
}

fn parse_term(kind: Kind, part: &str) -> Result<Term, ParseFieldSelectorError> {
    let malformed = || ParseFieldSelectorError::Malformed(part.to_owned());
    let (path, value) = part.split_once('=').ok_or_else(malformed)?;
    let (path, value, equal) = match path.strip_suffix('!') {
        Some(path) => (path, value, false),
        None => (path, value.strip_prefix('=').unwrap_or(value), true),
    };
    let path = path.trim();
    let path = FieldSelector::supported(kind)
        .find(|supported| *supported == path)
        .ok_or_else(|| {
            let supported = FieldSelector::supported(kind).collect();
            ParseFieldSelectorError::Unsupported {
                kind,
                path: path.to_owned(),
                supported,
            }
        })?;
    Ok(Term {
        path,
        equal,
        value: unescaped(value.trim()),
    })
}

/// A backslash before any other character stands for itself.
fn unescaped(value: &str) -> String {
    let mut chars = value.chars().peekable();
    let mut text = String::new();
    while let Some(c) = chars.next() {
        text.push(
            chars
                .next_if(|next| c == '\\' && ESCAPED.contains(next))
                .unwrap_or(c),
        );
    }
    text
}

fn field<'a>(object: &'a Object, path: &str) -> Cow<'a, str> {
    match path {
        "metadata.name" => object.meta().name.as_str().into(),
        "metadata.namespace" => object.meta().namespace.as_str().into(),
        _ => object.selected(path).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::{Pod, PodPhase};

    fn pod() -> Object {
        let mut pod = Pod::default();
        pod.metadata.name = "web-0".into();
        pod.spec.node_name = "a".into();
        pod.status.phase = PodPhase::Running;
        pod.into()
    }

    #[test]
    fn pods_are_selected_by_node_phase_and_policy() {
        for (text, expected) in [
            ("", true),
            ("spec.nodeName=a", true),
            ("spec.nodeName==b", false),
            ("status.phase!=Succeeded,status.phase!=Failed", true),
            ("metadata.name=web-0, status.phase=Pending", false),
            ("spec.restartPolicy=Always", true),
            ("spec.hostNetwork=false,status.podIP=", true),
        ] {
            assert_eq!(
                FieldSelector::parse(Kind::Pod, text).unwrap().matches(&pod()),
                expected,
                "{text}"
            );
        }
    }

    #[test]
    fn unsupported_field_is_an_error_that_lists_the_others() {
        let error = FieldSelector::parse(Kind::Pod, "spec.hostname=a").unwrap_err();
        expect!["Pod objects cannot be selected by field `spec.hostname`: supported are metadata.name, metadata.namespace, spec.hostNetwork, spec.host, spec.nodeName, spec.restartPolicy, spec.schedulerName, spec.serviceAccountName, status.nominatedNodeName, status.phase, status.podIP"].assert_eq(&error.to_string());
        let error = FieldSelector::parse(Kind::Node, "web").unwrap_err();
        expect!["`web` is not a field selector: write path=value, path==value or path!=value"]
            .assert_eq(&error.to_string());
    }

    #[test]
    fn a_value_may_have_escaped_commas_and_operators() {
        let text = r"metadata.name=cn\=ann\,o!\=\\,metadata.namespace!=a";
        let selector = FieldSelector::parse(Kind::RoleBinding, text).unwrap();
        assert_eq!(selector.exact("metadata.name"), Some(r"cn=ann,o!=\"));
        assert_eq!(selector.to_string(), text);
    }

    #[test]
    fn the_exact_value_is_known_for_an_index() {
        let selector = FieldSelector::parse(Kind::Pod, "spec.nodeName=a,status.phase!=Failed").unwrap();
        assert_eq!(selector.exact("spec.nodeName"), Some("a"));
        assert_eq!(selector.exact("status.phase"), None);
        assert_eq!(selector.to_string(), "spec.nodeName=a,status.phase!=Failed");
    }
}
