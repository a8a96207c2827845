//! Enforces the [`Writer`] of each mark, on an object and in its templates.
//!
//! A mark that the author may not write stays as it is stored. That is a warning and no refusal, since users apply what they
//! have exported. Only grants are refused: nobody should believe that one is in force.

use skep_api::{
    FieldError, Object, ObjectKey, ObjectMeta, Reason, StringMap, Taint,
    marks::{Form, Mark, Writer},
};

use crate::review::Outcome;

/// The rights of a write's author, which are looked up only if a guarded mark changes.
pub trait Rights {
    /// True if the author may patch namespaces throughout the cluster.
    fn is_administrator(&self) -> bool;

    /// True if the author may write objects of this kind in all namespaces, and so crosses no boundary.
    fn is_cluster_wide(&self) -> bool;

    /// True if the author may change this Application.
    fn may_change_application(&self, key: &ObjectKey) -> bool;
}

/// Metadata that an object has, or hands on to the objects that are made from it.
#[derive(Clone, Copy)]
enum Place {
    Own,
    PodTemplate,
    JobTemplate,
}

/// Takes back the changes of marks that the author may not make, and returns a warning for each. `live` is `None` for a new object.
///
/// # Errors
/// If somebody other than an administrator changes a grant.
pub fn admit(rights: &dyn Rights, live: Option<&Object>, new: &mut Object) -> Outcome {
    let kind = new.kind();
    let mut warnings = Vec::new();
    let mut errors = Vec::new();
    for place in [Place::Own, Place::PodTemplate, Place::JobTemplate] {
        for form in [Form::Annotation, Form::Label] {
            let Some(after) = place.map(new, form) else {
                continue;
            };
            let before = live.and_then(|live| place.map(live, form));
            for (mark, key) in changed(form, before, after) {
                let stated = place.map(new, form).and_then(|after| after.get(&key));
                if may_write(rights, mark, stated, kind.as_str()) {
                    continue;
                }
                let field = place.field(new, form, &key);
                if mark.writer == Writer::Administrator {
                    let message = "only those who may patch namespaces throughout the cluster may set it";
                    errors.push(FieldError::new(field, Reason::Forbidden, message));
                    continue;
                }
                let stored = before.and_then(|before| before.get(&key));
                // A replacement from the user's own file lacks the marks that skep has added since.
                if stated.is_some() || !matches!(place, Place::Own) {
                    warnings.push(ignored(&field, mark, stored.is_some()));
                }
                if let Some(after) = place.map_mut(new, form) {
                    after.remove(&key);
                    after.extend(stored.map(|value| (key, value.clone())));
                }
            }
        }
    }
    warnings.extend(keep_taints(rights, live, new));
    if errors.is_empty() {
        Ok(warnings)
    } else {
        Err(errors)
    }
}

/// For `skep status`: a template that hands one of skep's own marks on to pods. Earlier releases have stored them for anybody.
pub(crate) fn in_template(object: &Object) -> Option<String> {
    [Form::Annotation, Form::Label].into_iter().find_map(|form| {
        let mut keys = Place::PodTemplate.map(object, form)?.keys();
        let key = keys.find(|key| Mark::find(form, key).is_some_and(|mark| mark.writer == Writer::Skep))?;
        let field = Place::PodTemplate.field(object, form, key);
        Some(format!(
            "{field}: only skep writes this on pods: remove it from the template"
        ))
    })
}

/// The marks whose values differ, with their keys.
fn changed(form: Form, before: Option<&StringMap>, after: &StringMap) -> Vec<(&'static Mark, String)> {
    let stored = |key: &str| before.and_then(|before| before.get(key));
    let removed = before.into_iter().flat_map(StringMap::keys);
    let removed = removed.filter(|key| !after.contains_key(key.as_str()));
    let stated = after.iter().filter(|(key, value)| stored(key) != Some(value));
    let keys = stated.map(|(key, _)| key).chain(removed);
    keys.filter_map(|key| Some((Mark::find(form, key)?, key.clone())))
        .collect()
}

/// `value` is `None` for a removal.
fn may_write(rights: &dyn Rights, mark: &Mark, value: Option<&String>, kind: &str) -> bool {
    match mark.writer {
        // Later steps check privileges and compute values. The last two are not in metadata.
        Writer::Author | Writer::Privileged | Writer::Computed | Writer::Status | Writer::Agent => true,
        Writer::Administrator => !mark.is_for(kind) || rights.is_administrator(),
        Writer::Skep => rights.is_cluster_wide(),
        Writer::Parent => value
            .and_then(|value| value.split_once('/'))
            .is_none_or(|(namespace, name)| rights.may_change_application(&ObjectKey::new(namespace, name))),
    }
}

fn ignored(field: &str, mark: &Mark, is_stored: bool) -> String {
    let who = match mark.writer {
        Writer::Parent => "only those who may change the application that it names write it",
        _ => "only skep writes it",
    };
    let outcome = if is_stored {
        "the stored value stays"
    } else {
        "it is left out"
    };
    format!("{field}: {who}: {outcome}")
}

fn keep_taints(rights: &dyn Rights, live: Option<&Object>, new: &mut Object) -> Option<String> {
    let Object::Node(new) = new else { return None };
    let is_own = |taint: &&Taint| Mark::find(Form::Taint, &taint.key).is_some();
    let stored = match live {
        Some(Object::Node(live)) => Vec::from_iter(live.spec.taints.iter().filter(is_own)),
        _ => Vec::new(),
    };
    if new.spec.taints.iter().filter(is_own).eq(stored.iter().copied()) || rights.is_cluster_wide() {
        return None;
    }
    new.spec.taints.retain(|taint| !is_own(&taint));
    new.spec.taints.extend(stored.into_iter().cloned());
    Some("spec.taints: only skep writes its own taints: the stored ones stay".to_owned())
}

impl Place {
    fn map(self, object: &Object, form: Form) -> Option<&StringMap> {
        let meta: &ObjectMeta = match (self, object) {
            (Self::Own, _) => object.meta(),
            (Self::PodTemplate, _) => &object.pod_template()?.0.metadata,
            (Self::JobTemplate, Object::CronJob(cron_job)) => &cron_job.spec.job_template.metadata,
            (Self::JobTemplate, _) => return None,
        };
        Some(if form == Form::Label {
            &meta.labels
        } else {
            &meta.annotations
        })
    }

    fn map_mut(self, object: &mut Object, form: Form) -> Option<&mut StringMap> {
        let meta: &mut ObjectMeta = match (self, object) {
            (Self::Own, object) => object.meta_mut(),
            (Self::PodTemplate, object) => &mut object.pod_template_mut()?.metadata,
            (Self::JobTemplate, Object::CronJob(cron_job)) => &mut cron_job.spec.job_template.metadata,
            (Self::JobTemplate, _) => return None,
        };
        Some(if form == Form::Label {
            &mut meta.labels
        } else {
            &mut meta.annotations
        })
    }

    fn field(self, object: &Object, form: Form, key: &str) -> String {
        let path = match self {
            Self::Own => "",
            Self::PodTemplate => object.pod_template().map_or("", |(_, path)| path),
            Self::JobTemplate => "spec.jobTemplate",
        };
        let map = if form == Form::Label {
            "labels"
        } else {
            "annotations"
        };
        format!("{path}.metadata.{map}[{key}]")
            .trim_start_matches('.')
            .to_owned()
    }
}
