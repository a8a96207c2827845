//! A cluster as a list of objects, on which the steps of a plan are carried out one by one.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use skep_api::{Kind, merge::last_applied};
use skep_deploy_compose::{Input, Report, Source};
use skep_deploy_plan::{
    Action, Item, Live, Options, Plan, Record, Refusal, Step, Trial, Wanted,
    dropped::{Dropped, Owner},
    entry,
};

#[derive(Clone, Default)]
pub(crate) struct Cluster {
    pub objects: Vec<Item>,
    pub pods: Vec<Item>,
}

/// The objects of the stack `shop` with this Compose file.
pub(crate) fn stack(text: &str) -> Vec<Item> {
    let input = Input {
        sources: vec![Source {
            name: "compose.yaml".to_owned(),
            content: text.into(),
        }],
        ..Input::default()
    };
    let files = BTreeMap::new();
    let report = &mut Report::default();
    let options = skep_deploy_compose::Options {
        name: "shop".to_owned(),
        ..Default::default()
    };
    let converted = skep_deploy_compose::load(&input, &files, report)
        .and_then(|project| skep_deploy_compose::convert(&project, &options, &files, report));
    let converted = converted.unwrap_or_else(|| panic!("{text}: {report}"));
    converted
        .objects
        .into_iter()
        .map(|object| Item::new(object).unwrap())
        .collect()
}

/// A Deployment or Job in `shop` that writes to a claim, unless its name is empty.
pub(crate) fn workload(kind: Kind, name: &str, image: &str, claim: &str) -> Value {
    let mut pod = json!({"containers": [{"name": name, "image": image}]});
    if !claim.is_empty() {
        pod["volumes"] = json!([{"name": "v", "persistentVolumeClaim": {"claimName": claim}}]);
        pod["containers"][0]["volumeMounts"] = json!([{"name": "v", "mountPath": "/v"}]);
    }
    object(kind, name, json!({"template": {"spec": pod}}))
}

pub(crate) fn object(kind: Kind, name: &str, spec: Value) -> Value {
    let mut object = json!({"apiVersion": kind.api_version(), "kind": kind.as_str(), "metadata": {"name": name, "namespace": "shop"}});
    object["spec"] = spec;
    object
}

pub(crate) fn items(documents: impl IntoIterator<Item = Value>) -> Vec<Item> {
    documents
        .into_iter()
        .map(|document| Item::new(document).unwrap())
        .collect()
}

impl Cluster {
    pub(crate) fn of(objects: &[Item]) -> Self {
        let mut cluster = Self::default();
        objects.iter().for_each(|new| cluster.write(new));
        cluster
    }

    /// An application lists all objects of the cluster.
    pub(crate) fn plan(
        &self,
        record: Record<'_>,
        objects: &[Item],
        options: &Options,
    ) -> Result<Plan, Refusal> {
        let wanted = Wanted {
            objects: objects.to_vec(),
            manifests: objects.iter().map(|new| new.object.clone()).collect(),
            entries: objects.iter().map(|new| entry(&new.id)).collect(),
            ..Wanted::default()
        };
        let owner = Owner {
            app: &skep_api::Application::default(),
            is_stack: false,
            wanted: &wanted.entries,
            others: &[],
        };
        let dropped = self
            .objects
            .iter()
            .filter(|old| objects.iter().all(|new| new.id != old.id));
        let live = Live {
            objects: self.objects.clone(),
            dependents: self.pods.clone(),
            trials: objects
                .iter()
                .map(|new| (new.id.clone(), self.trial(new)))
                .collect(),
            dropped: dropped
                .map(|old| Dropped::of_object(entry(&old.id), old.clone(), owner))
                .collect(),
            ..Live::default()
        };
        skep_deploy_plan::plan(&wanted, &live, record, options)
    }

    /// Compares with the live template, which a policy may have changed, as the server does.
    fn trial(&self, new: &Item) -> Trial {
        let old = self.objects.iter().find(|old| old.id == new.id);
        let replaces_pods = old.is_some_and(|old| old.has_other_template(&new.object));
        let action = match old {
            None => Action::Create,
            Some(_) if replaces_pods && new.id.kind == Kind::Job => return Trial::Immutable,
            Some(old) if !replaces_pods && last_applied::is_of(&old.object, &new.object) => Action::Unchanged,
            Some(_) => Action::Change,
        };
        Trial::Accepted {
            action,
            replaces_pods,
            details: Vec::new(),
        }
    }

    /// A Job completes at once.
    pub(crate) fn take(&mut self, step: &Step) {
        let deleted = step
            .old
            .as_ref()
            .filter(|_| matches!(step.action, Action::Stop | Action::Delete));
        if let Some(old) = deleted.or(step.replaced()) {
            self.objects.retain(|other| other.id != old.id);
        }
        if let Some(new) = step.written() {
            self.write(new);
        }
    }

    fn write(&mut self, new: &Item) {
        let mut object = new.object.clone();
        last_applied::record(&mut object, &Value::Null, &new.object, false);
        object["metadata"]["uid"] = new.id.to_string().into();
        if new.id.kind == Kind::Job {
            object["status"] = json!({"conditions": [{"type": "Complete", "status": "True"}]});
        }
        self.objects.retain(|old| old.id != new.id);
        self.objects.push(Item::new(object).unwrap());
    }

    /// Changes the object with this kind and name.
    pub(crate) fn edit(&mut self, kind: Kind, name: &str, change: impl FnOnce(&mut Value)) {
        let mut found = self
            .objects
            .iter_mut()
            .filter(|old| old.id.kind == kind && old.id.name == name);
        let old = found.next().unwrap();
        let mut object = old.object.clone();
        change(&mut object);
        *old = Item::new(object).unwrap();
    }
}
