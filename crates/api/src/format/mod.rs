//! Versions of the replicated state's format: which one introduced each kind and field.
//!
//! During a rolling upgrade, older and newer servers apply the same log. An older server would drop or refuse fields that
//! it does not know, and the replicas would diverge. So the cluster agrees on a format version
//! (`skep_state::State::format`), which is raised once every server supports the next one; until then nothing newer is
//! written to the log.
//!
//! A new kind states its format in the table of kinds; a new field or enumerated value is listed in `SINCE`.
//! The rest follows: documents that use it
//! are refused until the format is raised, and values that defaults, controllers and agents fill in are left out.

mod since;
mod table;

use std::{collections::BTreeSet, fmt};

use self::table::BUILT_IN;
use crate::{Object, rollout};

/// The newest format that this program supports.
pub const NEWEST: u32 = 23;

/// The oldest format that this program supports.
pub const OLDEST: u32 = 1;

/// The first format in which the data of a ControllerRevision is any JSON; before, it is a pod template.
const UNTYPED_REVISIONS_SINCE: u32 = 7;

/// The first format that stores a field which is stated with its default value, and templates without the defaults of pods.
pub const AS_STATED_SINCE: u32 = 8;

/// The first format in which a CustomResourceDefinition keeps the conditions of clients.
pub const DEFINITION_CONDITIONS_SINCE: u32 = 9;

/// The first format whose servers pass on a volume's data as a base and its changes.
pub const VOLUME_CHANGES_SINCE: u32 = 16;

/// The first format whose servers and agents save and restore paths and Docker volumes, and copy several volumes in one pause.
pub const NODE_DATA_SINCE: u32 = 17;

/// The first format whose servers store, and whose agents route, the additional address blocks of nodes.
pub const ADDITIONAL_BLOCKS_SINCE: u32 = 18;

/// The first format whose servers and agents follow the rules of Kubernetes 1.36.
pub const KUBERNETES_1_36_SINCE: u32 = 20;

/// The first format whose servers hand their work to the programs that people install, and restore objects with their status.
pub const COUNTERPARTS_SINCE: u32 = 23;

/// A part of a document that needs a newer format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Newer {
    /// Path of the field, such as `spec.template.spec.subdomain`; empty if it is the kind itself.
    pub field: String,
    /// The format that introduced it.
    pub since: u32,
}

impl fmt::Display for Newer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "needs all servers at format {}", self.since)
    }
}

/// The first field that needs a newer format and was set by the author of the object, not by defaults.
pub fn requested_beyond(object: &Object, format: u32) -> Option<Newer> {
    if let Object::ControllerRevision(revision) = object
        && format < UNTYPED_REVISIONS_SINCE
        && revision.data.stated().is_some()
        && !revision.data.has_template()
    {
        let field = "data".to_owned();
        let since = UNTYPED_REVISIONS_SINCE;
        return Some(Newer { field, since });
    }
    if format < rollout::TRAFFIC_SINCE
        && rollout::KINDS.contains(&object.kind())
        && rollout::Policy::of(object).shifts_traffic()
    {
        let field = format!("the step `traffic` of {}", rollout::CANARY);
        let since = rollout::TRAFFIC_SINCE;
        return Some(Newer { field, since });
    }
    if let Object::StorageClass(class) = object
        && format < crate::IoLimits::SINCE
        && class
            .driver()
            .is_some_and(|driver| crate::IoLimits::of(driver, &class.parameters).is_some())
    {
        let field = "the parameter iops or throughput".to_owned();
        let since = crate::IoLimits::SINCE;
        return Some(Newer { field, since });
    }
    if format < KUBERNETES_1_36_SINCE && has_own_restart_policy(object) {
        let field = "the restartPolicy of a container".to_owned();
        let since = KUBERNETES_1_36_SINCE;
        return Some(Newer { field, since });
    }
    if !BUILT_IN.has_newer(format) {
        return None;
    }
    let mut object = object.clone();
    if format < AS_STATED_SINCE {
        object.drop_implied();
    }
    BUILT_IN.requested_beyond(&object, format)
}

/// The table cannot state this: earlier formats have the field, but for init containers only.
fn has_own_restart_policy(object: &Object) -> bool {
    let spec = match object {
        Object::Pod(pod) => Some(&pod.spec),
        _ => object.pod_template().map(|(template, _)| &template.spec),
    };
    spec.is_some_and(|spec| {
        spec.containers
            .iter()
            .any(|container| container.restart_policy.is_some())
    })
}

/// The object without the fields that need a newer format.
///
/// # Errors
/// If the kind itself needs a newer format, or nothing useful is left.
pub fn fitted(mut object: Object, format: u32) -> Result<Object, Newer> {
    if let Object::ControllerRevision(revision) = &mut object
        && format < UNTYPED_REVISIONS_SINCE
    {
        revision.data = revision.data.spec.clone().into();
    }
    // Older servers compute these themselves, and cannot read every word.
    if let Object::CustomResourceDefinition(definition) = &mut object
        && format < DEFINITION_CONDITIONS_SINCE
    {
        definition.status.conditions.clear();
    }
    if !BUILT_IN.has_newer(format) {
        return Ok(object);
    }
    if format < AS_STATED_SINCE {
        object.drop_implied();
    }
    BUILT_IN.fitted(object, format)
}

/// Every kind, field and enumerated value of a format, one line each. Later releases have to read all of them.
pub fn members(format: u32) -> BTreeSet<String> {
    BUILT_IN.members(format)
}
