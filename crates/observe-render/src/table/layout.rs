//! [`Layout`]: the table of any kind; for a kind without a Rust type, the printer columns of its definition or schema.

use serde_json::Value;
use skep_api::{CustomResourceColumnDefinition, Kind, Object, Time, custom::Definition};
use skep_jsonpath::{self as jsonpath, JsonPath};
use skep_proto::TableColumn;
use skep_state::State;

use super::{AGE, NAME};
use crate::age::age;

/// The columns of a kind in one version. A watch keeps its layout, so that rows fit the headings that it has sent.
#[derive(Clone, Debug)]
pub struct Layout {
    kind: Kind,
    printer: Option<Printer>,
}

#[derive(Clone, Debug)]
struct Printer {
    /// `None` for a built-in kind that is only stored.
    definition: Option<(Definition, String)>,
    columns: Vec<(TableColumn, JsonPath)>,
}

impl Layout {
    /// The layout that the state gives the kind now.
    pub fn of(state: &State, kind: Kind, version: &str) -> Self {
        let definition = state.catalog().definition(kind);
        Self {
            kind,
            printer: definition.map_or_else(
                || Printer::of_stored(kind),
                |definition| Printer::new(definition, version),
            ),
        }
    }

    /// The headings.
    pub fn columns(&self) -> Vec<TableColumn> {
        let Some(printer) = &self.printer else {
            return super::columns(self.kind);
        };
        let own = printer.columns.iter().map(|(column, _)| column.clone());
        let age = printer.definition.is_none().then(|| AGE.to_proto());
        std::iter::once(NAME.to_proto()).chain(own).chain(age).collect()
    }

    /// One cell for each column.
    pub fn row(&self, object: &Object, now: Time) -> Vec<String> {
        let Some(printer) = &self.printer else {
            return super::row(object, now);
        };
        let document = match &printer.definition {
            Some((definition, version)) => definition.document(object, version),
            None => object.to_value(),
        };
        let own = printer.columns.iter().map(|(column, path)| {
            let found = path.find(&document).unwrap_or_default();
            found
                .first()
                .map_or_default(|value| cell(value, &column.r#type, now))
        });
        let age = printer
            .definition
            .is_none()
            .then(|| age(now, object.meta().creation_timestamp));
        std::iter::once(object.meta().name.clone())
            .chain(own)
            .chain(age)
            .collect()
    }
}

impl Printer {
    /// `None` if the version has no printer columns.
    fn new(definition: &Definition, version: &str) -> Option<Self> {
        let declared = &definition.version(version)?.additional_printer_columns;
        (!declared.is_empty()).then(|| Self {
            definition: Some((definition.clone(), version.to_owned())),
            columns: declared.iter().filter_map(column).collect(),
        })
    }

    /// The columns of the kind's schema; `None` if it has none.
    fn of_stored(kind: Kind) -> Option<Self> {
        let columns: Vec<_> = kind.stored_columns().iter().filter_map(column).collect();
        (!columns.is_empty()).then_some(Self {
            definition: None,
            columns,
        })
    }
}

fn column(declared: &CustomResourceColumnDefinition) -> Option<(TableColumn, JsonPath)> {
    let column = TableColumn {
        name: declared.name.to_uppercase().replace(char::is_control, " "),
        r#type: declared.r#type.clone(),
        description: declared.description.clone(),
        priority: declared.priority,
    };
    Some((column, JsonPath::parse_relaxed(&declared.json_path).ok()?))
}

/// Empty if the value does not have the column's type.
fn cell(value: &Value, column_type: &str, now: Time) -> String {
    match (column_type, value) {
        (_, Value::Null) => String::new(),
        ("date", Value::String(text)) => age(now, text.parse().ok()),
        ("string", _) => jsonpath::show(value).replace(char::is_control, " "),
        ("integer" | "number", Value::Number(_)) | ("boolean", Value::Bool(_)) => value.to_string(),
        _ => String::new(),
    }
}
