//! The `Table` of `meta.k8s.io`, which `kubectl get` prints.

use std::sync::atomic::Ordering;

use serde_json::{Value, json};
use skep_api::Object;
use skep_proto::TableColumn;
use skep_state::State;

use super::{Item, PARTIAL, Presenter};
use crate::{Result, Table, query::Query};

/// The `includeObject` parameter: the part of its object that a table row carries.
#[derive(Clone, Copy)]
pub(super) enum Include {
    Nothing,
    Metadata,
    Object,
}

impl Include {
    pub(super) fn parse(query: &Query) -> Result<Self> {
        let choices = [
            ("None", Self::Nothing),
            ("Metadata", Self::Metadata),
            ("Object", Self::Object),
        ];
        Ok(query.choice("includeObject", &choices)?.unwrap_or(Self::Metadata))
    }
}

impl Presenter {
    pub(super) fn row<'a>(&'a self, state: &State, table: &Table, object: &'a Object) -> Item<'a> {
        let cells = (table.cells)(object);
        let object = match self.include {
            Include::Nothing => None,
            Include::Metadata => Some(Item::metadata(&self.api_version, object)),
            Include::Object => Some(Item::whole(state, &self.resource, object)),
        };
        Item::Row {
            cells: cells
                .into_iter()
                .zip(&table.columns)
                .map(|(text, column)| cell(text, column))
                .collect(),
            object: object.map(Box::new),
        }
    }

    /// A table of one row.
    pub(super) fn table_of(&self, state: &State, table: &Table, object: &Object) -> Value {
        let row = self.row(state, table, object);
        self.with_row(
            table,
            &json!({"resourceVersion": object.meta().resource_version}),
            &row,
        )
    }

    /// The bookmark after the initial events. Clients find its annotation in a row, since a table's own metadata has none.
    pub(super) fn bookmark_table(&self, table: &Table, metadata: &Value) -> Value {
        let object = json!({"apiVersion": *self.api_version, "kind": PARTIAL, "metadata": metadata});
        let row = Item::Row {
            cells: vec![Value::from(""); table.columns.len()],
            object: Some(Box::new(Item::Value(object))),
        };
        self.with_row(
            table,
            &json!({"resourceVersion": metadata["resourceVersion"]}),
            &row,
        )
    }

    fn with_row(&self, table: &Table, metadata: &Value, row: &Item<'_>) -> Value {
        let mut document = if self.has_sent_columns.swap(true, Ordering::Relaxed) {
            json!({"apiVersion": *self.api_version, "kind": "Table", "metadata": metadata, "columnDefinitions": null})
        } else {
            head(&self.api_version, &table.columns, metadata)
        };
        document["rows"] = vec![row.to_value()].into();
        document
    }
}

/// A table without its rows.
pub(super) fn head(api_version: &str, columns: &[TableColumn], metadata: &Value) -> Value {
    let definition = |column: &TableColumn| {
        json!({
            "name": title(&column.name),
            "type": column.r#type,
            // `kubectl get all` prefixes the kind to the column of this format.
            "format": if column.name == "NAME" { "name" } else { "" },
            "description": column.description,
            "priority": column.priority,
        })
    };
    let definitions: Value = columns.iter().map(definition).collect();
    json!({"apiVersion": api_version, "kind": "Table", "metadata": metadata, "columnDefinitions": definitions})
}

fn cell(text: String, column: &TableColumn) -> Value {
    match column.r#type.as_str() {
        "integer" | "number" => text.parse().map_or(Value::String(text), Value::Number),
        "boolean" => text.parse().map_or(Value::String(text), Value::Bool),
        _ => Value::String(text),
    }
}

/// Kubernetes' spelling of a heading, by which programs find a column: `Cluster-IP` for `CLUSTER-IP`.
fn title(heading: &str) -> String {
    let irregular = ["Up-to-date", "MinPods", "MaxPods", "StorageClass"];
    if let Some(known) = irregular
        .into_iter()
        .find(|known| known.eq_ignore_ascii_case(heading))
    {
        return known.to_owned();
    }
    let word = |word: &str| match word.split_at_checked(1) {
        Some((first, rest)) if !matches!(word, "IP" | "OS-") => first.to_owned() + &rest.to_lowercase(),
        _ => word.to_owned(),
    };
    heading.split_inclusive([' ', '-']).map(word).collect()
}
