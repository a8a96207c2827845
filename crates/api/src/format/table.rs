//! Applies the table of `since` to documents, along their schemas.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{Newer, since::SINCE};
use crate::{
    Kind, Object, default,
    open_enum::ANY,
    path::Path,
    schema::{self, Shape, Struct, type_name},
};

pub(super) static BUILT_IN: Table = Table(SINCE);

pub(super) struct Table(&'static [(u32, &'static [&'static str])]);

impl Table {
    fn since(&self, member: &str) -> u32 {
        let row = self.0.iter().find(|(_, members)| members.contains(&member));
        row.map_or(1, |(since, _)| *since)
    }

    pub(super) fn has_newer(&self, format: u32) -> bool {
        self.0
            .iter()
            .any(|(since, members)| *since > format && !members.is_empty())
            || Kind::ALL.iter().any(|kind| kind.since() > format)
    }

    fn prune(&self, kind: Kind, document: &mut Value, format: u32, exempt: Exempt) -> Vec<Newer> {
        let since = kind.since();
        if since > format {
            let field = String::new();
            return vec![Newer { field, since }];
        }
        let mut pruning = Pruning {
            table: self,
            format,
            exempt,
            found: Vec::new(),
        };
        if let Value::Object(fields) = document {
            pruning.fields(fields, schema::of(kind), &Path::ROOT);
        }
        pruning.found
    }

    pub(super) fn fitted(&self, object: Object, format: u32) -> Result<Object, Newer> {
        let mut document = object.to_value();
        let mut found = self
            .prune(object.kind(), &mut document, format, |_, _| false)
            .into_iter();
        let Some(first) = found.next() else {
            return Ok(object);
        };
        if first.field.is_empty() {
            return Err(first);
        }
        Object::from_value(document).map_err(|_| first)
    }

    pub(super) fn requested_beyond(&self, object: &Object, format: u32) -> Option<Newer> {
        let mut document = object.to_value();
        let first = self
            .prune(object.kind(), &mut document, format, was_ignored)
            .into_iter()
            .next()?;
        let mut fitted = Object::from_value(document).ok()?;
        // A field that defaults fill in again was not set by the author.
        let mut stated = object.clone();
        default::apply(&mut fitted);
        default::apply(&mut stated);
        (first.field.is_empty() || fitted != stated).then_some(first)
    }

    pub(super) fn members(&self, format: u32) -> BTreeSet<String> {
        let mut listing = Listing {
            table: self,
            format,
            types: BTreeSet::new(),
            members: BTreeSet::new(),
        };
        for kind in Kind::ALL {
            if kind.since() <= format {
                listing
                    .members
                    .insert(format!("{kind} in {}", kind.api_version()));
                listing.fields(schema::of(kind));
            }
        }
        listing.members
    }
}

/// Tells by member and value whether a field stays, whatever the format.
type Exempt = fn(&str, &Value) -> bool;

/// True for values that releases before the field accepted and dropped. Manifests with them keep working during an upgrade.
fn was_ignored(member: &str, value: &Value) -> bool {
    match member {
        "PodSpec.serviceAccountName" | "PodSpec.serviceAccount" => value == "default",
        "PodSpec.automountServiceAccountToken" => value == false,
        "JobSpec.managedBy" => value == "kubernetes.io/job-controller",
        "CSIDriverSpec.nodeAllocatableUpdatePeriodSeconds"
        | "PersistentVolumeClaimSpec.volumeAttributesClassName"
        | "PersistentVolumeSpec.volumeAttributesClassName" => true,
        _ => false,
    }
}

/// Removes from a document what a format does not have.
struct Pruning<'a> {
    table: &'a Table,
    format: u32,
    exempt: Exempt,
    found: Vec<Newer>,
}

impl Pruning<'_> {
    fn fields(&mut self, fields: &mut Map<String, Value>, shape: &Struct, path: &Path<'_>) {
        fields.retain(|name, value| {
            let Some(field) = shape.fields.get(name).filter(|_| !value.is_null()) else {
                return true;
            };
            let member = format!("{}.{name}", shape.name);
            let path = path.field(name);
            (self.exempt)(&member, value)
                || (self.has(&member, &path) && self.value(value, &field.shape, &member, &path))
        });
    }

    /// Returns false if the whole value has to be removed.
    fn value(&mut self, value: &mut Value, shape: &Shape, member: &str, path: &Path<'_>) -> bool {
        match (shape, value) {
            (Shape::Struct(shape), Value::Object(fields)) => self.fields(fields, shape, path),
            (Shape::Map(shape), Value::Object(entries)) => {
                entries.retain(|key, entry| self.value(entry, shape, member, &path.key(key)));
            }
            (Shape::List(shape), Value::Array(items)) => {
                let mut index = 0;
                items.retain_mut(|item| {
                    index += 1;
                    self.value(item, shape, member, &path.index(index - 1))
                });
            }
            (Shape::Choice(known), Value::String(word)) => {
                let is_known = known.iter().any(|choice| choice.value == *word);
                return self.has(&format!("{member}={}", if is_known { word } else { ANY }), path);
            }
            _ => {}
        }
        true
    }

    fn has(&mut self, member: &str, path: &Path<'_>) -> bool {
        let since = self.table.since(member);
        if since > self.format {
            let field = path.to_string();
            self.found.push(Newer { field, since });
        }
        since <= self.format
    }
}

/// Lists the members of a format.
struct Listing<'a> {
    table: &'a Table,
    format: u32,
    types: BTreeSet<String>,
    members: BTreeSet<String>,
}

impl Listing<'_> {
    fn fields(&mut self, shape: &Struct) {
        if !self.types.insert(shape.name.clone()) {
            return;
        }
        for (name, field) in &shape.fields {
            let member = format!("{}.{name}", shape.name);
            if self.table.since(&member) > self.format {
                continue;
            }
            self.members
                .insert(format!("{member} is {}", type_name(&field.shape)));
            self.words(&member, &field.shape);
            if let Some(inner) = field.shape.inner_struct() {
                self.fields(inner);
            }
        }
    }

    fn words(&mut self, member: &str, shape: &Shape) {
        match shape {
            Shape::Choice(words) => {
                let members = words.iter().map(|word| format!("{member}={}", word.value));
                let members = members.filter(|word| self.table.since(word) <= self.format);
                self.members.extend(members);
            }
            Shape::List(item) | Shape::Map(item) => self.words(member, item),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::format::{NEWEST, fitted};

    /// A table in which some members came later than they did.
    const LATER: Table = Table(&[
        (2, &["PodSpec.hostname", "ContainerPort.protocol=SCTP"]),
        (3, &["Container.workingDir"]),
    ]);

    fn deployment() -> Value {
        json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
            "spec": {
                "selector": {"matchLabels": {"app": "web"}},
                "template": {"metadata": {"labels": {"app": "web"}}, "spec": {
                    "hostname": "x",
                    "containers": [
                        {"name": "a", "image": "a", "workingDir": "/"},
                        {"name": "b", "image": "b", "ports": [{"containerPort": 1, "protocol": "SCTP"}]},
                    ],
                }},
            },
        })
    }

    #[test]
    fn fields_beyond_a_format_are_named_and_left_out() {
        let found = |format| -> Vec<_> {
            let found = LATER.prune(Kind::Deployment, &mut deployment(), format, |_, _| false);
            found
                .into_iter()
                .map(|newer| (newer.field, newer.since))
                .collect()
        };
        let spec = |field: &str| format!("spec.template.spec.{field}");
        let ports = spec("containers[1].ports[0].protocol");
        let dir = spec("containers[0].workingDir");
        assert_eq!(found(1), [(dir.clone(), 3), (ports, 2), (spec("hostname"), 2)]);
        assert_eq!(found(2), [(dir, 3)]);
        assert_eq!(found(3), []);

        let object = Object::from_value(deployment()).unwrap();
        let fitted = LATER.fitted(object.clone(), 1).unwrap();
        let Object::Deployment(fitted) = fitted else {
            panic!("{fitted:?}")
        };
        let pod = &fitted.spec.template.spec;
        assert!(pod.hostname.is_empty() && pod.containers[0].working_dir.is_empty());
        assert_eq!(pod.containers[1].ports[0].container_port, 1);
        assert_eq!(LATER.fitted(object.clone(), 3), Ok(object));
    }

    #[test]
    fn defaults_are_nobodys_wish() {
        const PULLED: Table = Table(&[(2, &["Container.imagePullPolicy"])]);
        let mut object = Object::from_value(deployment()).unwrap();
        default::apply(&mut object);
        assert_eq!(PULLED.requested_beyond(&object, 1), None);
        let Object::Deployment(deployment) = &mut object else {
            unreachable!("it is one")
        };
        let first = &mut deployment.spec.template.spec.containers[0];
        first.image_pull_policy = Some(crate::ImagePullPolicy::Never);
        let requested = PULLED.requested_beyond(&object, 1).unwrap();
        assert_eq!(
            requested.field,
            "spec.template.spec.containers[0].imagePullPolicy"
        );
        assert_eq!(PULLED.requested_beyond(&object, 2), None);
    }

    #[test]
    fn a_kind_that_a_format_does_not_have_is_refused_whole() {
        let service = Object::from(crate::Service::default());
        let newer = fitted(service.clone(), 2).unwrap_err();
        assert_eq!((newer.field.as_str(), newer.since), ("", 3));
        assert_eq!(newer.to_string(), "needs all servers at format 3");
        assert!(fitted(service, 3).is_ok());
    }

    #[test]
    fn a_format_lists_its_members() {
        let old = LATER.members(1);
        let new = LATER.members(2);
        let between: Vec<_> = new.difference(&old).map(String::as_str).collect();
        assert_eq!(
            between,
            ["ContainerPort.protocol=SCTP", "PodSpec.hostname is string"]
        );
        assert!(LATER.members(3).contains("Container.workingDir is string"));
        assert!(!new.contains("Service in v1") && LATER.members(3).contains("Service in v1"));
    }

    #[test]
    fn the_table_names_only_existing_members() {
        let all = BUILT_IN.members(NEWEST);
        for (since, members) in SINCE {
            assert!((2..=NEWEST).contains(since), "format {since}");
            for member in *members {
                let there = all.contains(*member)
                    || all.iter().any(|line| line.starts_with(&format!("{member} is ")));
                assert!(there, "{member} is no field and no value of one");
            }
        }
    }
}
