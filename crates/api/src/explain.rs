//! The text of `skep explain`: the fields of a kind, described by the types' doc comments.

use std::fmt::Write as _;

use crate::{
    Kind,
    custom::{Catalog, Schema},
    schema::{self, Choice, Field, Shape, Struct, type_name},
    suggest,
};

/// Columns that descriptions are wrapped to, without their indentation.
const WIDTH: usize = 76;

/// Fields of every document; they belong to [`crate::Object`], not to the types.
const HEAD: [(&str, &str); 2] = [
    ("apiVersion", "Group and version of the kind, such as `apps/v1`."),
    ("kind", "The kind of the object, such as `Deployment`."),
];

/// Why a path cannot be explained.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ExplainError {
    /// The path does not begin with a kind.
    #[error("`{kind}` is not a kind of this cluster{hint}")]
    UnknownKind {
        /// As written.
        kind: String,
        /// A suggestion of what was meant.
        hint: String,
    },
    /// The path names a field that does not exist.
    #[error("`{field}` is not a field of {parent_path}{hint}")]
    UnknownField {
        /// As written.
        field: String,
        /// The path up to that field.
        parent_path: String,
        /// A suggestion of what was meant.
        hint: String,
    },
}

/// Explains a kind or a field such as `deployment.spec.strategy`; `recursive` lists the fields below it at every depth,
/// without descriptions.
///
/// # Errors
/// If the path names an unknown kind or field.
pub fn explain(path: &str, recursive: bool) -> Result<String, ExplainError> {
    explain_in(&Catalog::default(), path, recursive)
}

/// As [`explain`], for any kind of the catalog.
///
/// # Errors
/// If the path names an unknown kind or field.
pub fn explain_in(catalog: &Catalog, path: &str, recursive: bool) -> Result<String, ExplainError> {
    let (kind, fields) = split(catalog, path)?;
    let custom = custom_fields(catalog, kind);
    let root = custom.as_ref().unwrap_or_else(|| schema::of(kind));
    let segments = fields.split('.').filter(|segment| !segment.is_empty());
    let segments = segments.skip_while(|segment| *segment == kind.version());
    let mut text = head(kind);
    let mut parent_path = kind.singular().to_owned();
    let mut at = Cursor {
        description: &root.description,
        fields: Some(root),
        root: true,
        shape: None,
    };
    for segment in segments {
        at = at.step(segment, &parent_path)?;
        let _ = write!(parent_path, ".{segment}");
    }
    if let Some(shape) = at.shape {
        let name = parent_path.rsplit('.').next().unwrap_or_default();
        let _ = writeln!(text, "FIELD: {name} <{}>\n", type_name(shape));
        text.push_str(&choices(shape, ""));
    }
    text.push_str("DESCRIPTION:\n");
    wrap(at.description, "    ", &mut text);
    if let Some(inner) = at
        .fields
        .filter(|inner| at.shape.is_some() && inner.description != at.description)
    {
        wrap(&inner.description, "    ", &mut text);
    }
    if let Some(fields) = at.fields {
        text.push_str("\nFIELDS:\n");
        if recursive {
            tree(fields, at.root, "  ", &mut text);
        } else {
            list(fields, at.root, &mut text);
        }
    }
    Ok(text.trim_end().to_owned() + "\n")
}

/// The position in the schema that a path has reached.
struct Cursor<'a> {
    description: &'a str,
    fields: Option<&'a Struct>,
    shape: Option<&'a Shape>,
    root: bool,
}

impl<'a> Cursor<'a> {
    fn step(&self, name: &str, parent_path: &str) -> Result<Self, ExplainError> {
        if let Some((_, description)) = HEAD.iter().find(|(head, _)| self.root && *head == name) {
            return Ok(Cursor {
                description,
                fields: None,
                shape: Some(&Shape::Text),
                root: false,
            });
        }
        let fields = self.fields.map(|fields| &fields.fields);
        let field: Option<&'a Field> = fields.and_then(|fields| fields.get(name));
        let Some(field) = field else {
            let names = fields
                .into_iter()
                .flat_map(|fields| fields.keys())
                .map(String::as_str);
            let hint = hint(suggest::closest(name, names));
            return Err(ExplainError::UnknownField {
                field: name.to_owned(),
                parent_path: parent_path.to_owned(),
                hint,
            });
        };
        let fields = field.shape.inner_struct().map(AsRef::as_ref);
        Ok(Cursor {
            description: &field.description,
            fields,
            shape: Some(&field.shape),
            root: false,
        })
    }
}

/// The prefixes of a path that may name its kind, longest first: `deployments.v1.apps.spec` names version and group too.
fn aliases(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |alias| Some(alias.rsplit_once('.')?.0))
}

fn custom_fields(catalog: &Catalog, kind: Kind) -> Option<Struct> {
    let version = catalog.definition(kind)?.version(kind.version())?;
    let mut root = Schema::root(&version.schema_once()).to_struct();
    root.fields.extend(schema::of(kind).fields.clone());
    Some(root)
}

/// The kind that a path begins with, and the rest of the path.
fn split<'a>(catalog: &Catalog, path: &'a str) -> Result<(Kind, &'a str), ExplainError> {
    let path = path.trim_start_matches('.');
    let found = aliases(path).find_map(|alias| Some((catalog.find(alias)?, &path[alias.len()..])));
    found.ok_or_else(|| {
        let alias = path.split('.').next().unwrap_or_default();
        let near = suggest::closest(alias, catalog.kinds().map(Kind::singular));
        let hint = near.map_or_else(
            || "; `skep api-resources` lists them".to_owned(),
            |near| hint(Some(near)),
        );
        ExplainError::UnknownKind {
            kind: alias.to_owned(),
            hint,
        }
    })
}

fn hint(near: Option<&str>) -> String {
    near.map_or_else(String::new, |near| format!("; did you mean `{near}`?"))
}

fn head(kind: Kind) -> String {
    let group = kind.group();
    let group = if group.is_empty() {
        String::new()
    } else {
        format!("GROUP:      {group}\n")
    };
    format!("{group}KIND:       {kind}\nVERSION:    {}\n\n", kind.version())
}

fn list(fields: &Struct, root: bool, text: &mut String) {
    for (name, description) in HEAD.iter().filter(|_| root) {
        let _ = writeln!(text, "  {name}\t<string>");
        wrap(description, "    ", text);
        text.push('\n');
    }
    for (name, field) in &fields.fields {
        let _ = writeln!(text, "  {name}\t<{}>", type_name(&field.shape));
        text.push_str(&choices(&field.shape, "  "));
        wrap(&field.description, "    ", text);
        text.push('\n');
    }
}

fn tree(fields: &Struct, root: bool, indent: &str, text: &mut String) {
    for (name, _) in HEAD.iter().filter(|_| root) {
        let _ = writeln!(text, "{indent}{name}\t<string>");
    }
    for (name, field) in &fields.fields {
        let _ = writeln!(text, "{indent}{name}\t<{}>", type_name(&field.shape));
        if let Some(inner) = field.shape.inner_struct() {
            tree(inner, false, &format!("{indent}  "), text);
        }
    }
}

/// The words an enumerated field may hold, with their descriptions.
fn choices(shape: &Shape, indent: &str) -> String {
    let Shape::Choice(words) = shape else {
        return String::new();
    };
    let quoted = |choice: &Choice| {
        if choice.value.is_empty() {
            "\"\"".to_owned()
        } else {
            choice.value.clone()
        }
    };
    let names: Vec<_> = words.iter().map(quoted).collect();
    let mut text = format!("{indent}enum: {}\n", names.join(", "));
    if indent.is_empty() {
        for word in words.iter().filter(|word| !word.description.is_empty()) {
            let _ = writeln!(text, "    {}: {}", quoted(word), word.description);
        }
        text.push('\n');
    }
    text
}

fn wrap(words: &str, indent: &str, text: &mut String) {
    let mut line = String::new();
    for word in words.split_whitespace() {
        if !line.is_empty() && line.chars().count() + 1 + word.chars().count() > WIDTH {
            let _ = writeln!(text, "{indent}{line}");
            line.clear();
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(word);
    }
    let _ = writeln!(text, "{indent}{line}");
}
