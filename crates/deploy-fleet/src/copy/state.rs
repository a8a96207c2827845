//! Turns the lines of a copy into a state.

use std::collections::BTreeSet;

use serde::{Deserialize, de::IgnoredAny};
use serde_json::Value;
use skep_api::{Kind, Namespace, Object, marks::PREFIX};
use skep_state::State;

use super::{Entry, Logs, SiteCopy};

/// A copy, decoded.
#[derive(Debug)]
pub struct Contents {
    /// Has no credentials, and no object that would make a server call out on a read.
    pub state: State,
    /// Empty unless the site shares them.
    pub logs: Logs,
    /// The parts that the site could not read, and the objects that cannot be read here.
    pub gaps: Vec<String>,
}

impl SiteCopy {
    /// Drops the events and logs, which are most of a copy, and decide nothing.
    pub(crate) fn without_history(mut self) -> Self {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        enum Outline<'a> {
            Object { kind: &'a str },
            Log(IgnoredAny),
        }
        self.lines.retain(|_, line| {
            !matches!(
                serde_json::from_str(line),
                Ok(Outline::Object { kind: "Event" } | Outline::Log(_))
            )
        });
        self
    }

    /// Decodes the lines.
    pub fn contents(&self) -> Contents {
        let mut logs = Logs::default();
        let mut gaps = Vec::new();
        let mut built_in = Vec::new();
        let mut custom = Vec::new();
        for entry in self
            .lines
            .values()
            .filter_map(|line| serde_json::from_str(line).ok())
        {
            match entry {
                Entry::Gap(why) => gaps.push(why),
                Entry::Log(name, chunk) => drop(logs.0.entry(name).or_default().insert(chunk)),
                Entry::Object(document) => match Object::kind_of(&document) {
                    Ok(kind) => built_in.extend(disarmed(kind, document).map(|document| (kind, document))),
                    Err(_) => custom.push(document),
                },
            }
        }
        let mut decode = |(kind, document): (Kind, Value)| {
            let decoded = Object::from_document(kind, document);
            decoded
                .inspect_err(|error| gaps.push(format!("a {kind} cannot be read: {error}")))
                .ok()
        };
        let mut objects = Vec::from_iter(built_in.into_iter().filter_map(&mut decode));
        if !custom.is_empty() {
            let definitions = objects
                .iter()
                .filter(|object| object.kind() == Kind::CustomResourceDefinition);
            let defined = State::from_objects(0, definitions.cloned());
            let known = custom
                .into_iter()
                .filter_map(|document| Some((defined.catalog().kind_of(&document).ok()?, document)));
            objects.extend(known.filter_map(decode));
        }
        objects.extend(absent_namespaces(&objects));
        let revisions = objects
            .iter()
            .filter_map(|object| object.meta().resource_version.parse::<u32>().ok());
        let revision = revisions.max().unwrap_or(1);
        Contents {
            state: State::from_objects(revision.into(), objects),
            logs,
            gaps,
        }
    }
}

/// A site that shares one namespace sends no Namespace, and a server needs its own.
fn absent_namespaces(objects: &[Object]) -> Vec<Object> {
    let used = objects.iter().map(|object| object.meta().namespace.as_str());
    let mut names = BTreeSet::from_iter(used.filter(|name| !name.is_empty()).chain(["kube-system"]));
    for object in objects.iter().filter(|object| object.kind() == Kind::Namespace) {
        names.remove(object.meta().name.as_str());
    }
    let create = |name: &str| {
        let mut namespace = Namespace::default();
        namespace.metadata.name = name.into();
        namespace.into()
    };
    names.into_iter().map(create).collect()
}

/// A site may send anything, and the server of a copy runs on the office's machine.
fn disarmed(kind: Kind, mut document: Value) -> Option<Value> {
    match kind {
        Kind::Secret => {
            let r#type = document.get("type").and_then(Value::as_str).unwrap_or_default();
            if r#type.starts_with(PREFIX) {
                return None;
            }
            let data = document.get_mut("data").and_then(Value::as_object_mut);
            data.into_iter()
                .flat_map(|data| data.values_mut())
                .for_each(|text| *text = "".into());
            document.as_object_mut()?.remove("stringData");
        }
        Kind::APIService if document.pointer("/spec/service").is_some() => return None,
        Kind::CustomResourceDefinition => {
            drop(document.get_mut("spec")?.as_object_mut()?.remove("conversion"));
        }
        _ => {}
    }
    Some(document)
}
