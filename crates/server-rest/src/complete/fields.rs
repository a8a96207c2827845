//! The fields that skep omits while they have their default value, and that Kubernetes always sends. Zero values that Go's
//! encoder writes need no row here: the protobuf table marks them.

use self::Omitted::{False, Guard, Null, Struct, Text, True, Zero};
use crate::protobuf::table::{Field, Label, Type};

/// The value of an omitted field.
#[derive(Clone, Copy)]
pub(super) enum Omitted {
    /// The field stays omitted, and so do those after it.
    Guard,
    Null,
    Text(&'static str),
    Zero,
    False,
    True,
    /// The default value of the type with this name.
    Struct(&'static str),
}

const EMPTY: Omitted = Text("");
const NO_FIELDS: Omitted = Struct("");

impl Omitted {
    /// The JSON of the field's zero value in Go.
    pub(super) fn zero_of(field: &Field) -> Self {
        match field.r#type {
            _ if field.label != Label::Plain => Null,
            Type::Bytes | Type::Time | Type::MicroTime | Type::Json => Null,
            Type::String => EMPTY,
            Type::Bool => False,
            Type::Int32 | Type::Int64 | Type::Double | Type::IntOrString => Zero,
            Type::Quantity => Text("0"),
            Type::Message(_) => NO_FIELDS,
        }
    }
}

pub(super) type Fields = &'static [(&'static str, Omitted)];

/// The fields to add to the type with this name. An object that is read and written back has to stay unchanged: either
/// admission treats a value as if it were omitted, or [`super::remove_additions`] removes it.
pub(super) fn of(type_name: &str) -> Fields {
    match type_name {
        "ClaimRetentionPolicy" => &[("whenDeleted", Text("Retain")), ("whenScaled", Text("Retain"))],
        "Container" => &[("terminationMessagePolicy", Text("File"))],
        "ContainerStatus" => &[("containerID", Guard), ("resources", NO_FIELDS)],
        "CronJobSpec" => &[("concurrencyPolicy", Text("Allow")), ("suspend", False)],
        "GrpcAction" => &[("service", EMPTY)],
        "HostPathVolumeSource" => &[("type", EMPTY)],
        "HttpGetAction" => &[("scheme", Text("HTTP"))],
        "Job" => &[("spec", Struct("Job.spec"))],
        "Job.spec" => &[
            ("completionMode", Text("NonIndexed")),
            ("manualSelector", False),
            ("suspend", False),
        ],
        "JobStatus" => &[("ready", Zero), ("terminating", Zero)],
        "Namespace" => &[("status", Struct("NamespaceStatus"))],
        "NamespaceStatus" => &[("phase", Text("Active"))],
        "Pod" => &[("spec", Struct("Pod.spec")), ("status", Struct("PodStatus"))],
        "Pod.spec" => &[("enableServiceLinks", True), ("securityContext", NO_FIELDS)],
        "PodSpec" => &[("securityContext", NO_FIELDS)],
        "PodStatus" => &[("phase", Text("Pending"))],
        "RollingUpdateStatefulSetStrategy" => &[("partition", Zero)],
        "ServiceSpec" => &[("sessionAffinity", Text("None"))],
        "StatefulSetSpec" => &[(
            "persistentVolumeClaimRetentionPolicy",
            Struct("ClaimRetentionPolicy"),
        )],
        "VolumeDataSource" => &[("apiGroup", EMPTY)],
        _ => &[],
    }
}

/// The fields to add to the value of one of `fields`.
pub(super) fn within(fields: Fields, name: &str) -> Fields {
    match fields.iter().find(|(other, _)| *other == name) {
        Some((_, Struct(type_name))) => of(type_name),
        _ => &[],
    }
}
