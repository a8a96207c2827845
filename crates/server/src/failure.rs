//! [`Failure`], the error of API calls, and its mapping to a gRPC status with details.

use skep_api::{FieldError, Kind, ObjectKey, Reason};
use skep_grpc::status;
use skep_proto::{ErrorDetail, ObjectRef, error_messages};
use skep_server_rest::ApiError;
use skep_state::Refusal;
use tonic::{Code, Status};

/// Why an API call failed, in Kubernetes' terms.
#[derive(Clone, Debug)]
pub(crate) enum Failure {
    /// The object does not exist.
    NotFound(Kind, ObjectKey),
    /// The object exists already.
    AlreadyExists(Kind, ObjectKey),
    /// The object exists, and is being deleted.
    StillExists(Kind, ObjectKey),
    /// The object cannot be created, as its namespace is being deleted.
    NamespaceTerminating(Kind, ObjectKey),
    /// The object was changed meanwhile.
    Conflict(Kind, ObjectKey, String),
    /// A server-side apply would change fields that others manage.
    ApplyConflict(Kind, ObjectKey, String, Vec<FieldError>),
    /// A policy has denied the request, or a webhook has failed; `code` is an HTTP status.
    Webhook { code: u16, message: String },
    /// An admission webhook has denied the request.
    Denial(Box<Denial>),
    /// Fields of a document are invalid.
    Invalid {
        kind: Option<Kind>,
        key: ObjectKey,
        causes: Vec<FieldError>,
    },
    /// The request is malformed.
    BadRequest(String),
    /// The request has no valid credentials.
    Unauthenticated(String),
    /// The caller lacks the permission.
    Denied(String),
    /// A policy forbids the request.
    Forbidden(Kind, ObjectKey, String),
    /// The request may succeed later; with the current obstacles.
    TooManyRequests(Kind, ObjectKey, String, Vec<FieldError>),
    /// A precondition of the request no longer holds.
    Stale(String),
    /// The requested revision has been compacted.
    Expired(String),
    /// The state with which a list began is gone; `rest` is a continue token for the newest state.
    ListExpired { message: String, rest: String },
    /// A document is larger than the limit.
    TooLarge(String),
    /// The server cannot answer at the moment; retry.
    Unavailable(String),
    /// An internal error.
    Internal(String),
}

/// The answer of a webhook that denies a request.
#[derive(Clone, Debug)]
pub(crate) struct Denial {
    /// A [`Failure::Webhook`].
    pub failure: Failure,
    /// The webhook's own `StatusReason`, which may be empty.
    pub reason: String,
    pub warnings: Vec<String>,
}

impl Failure {
    fn detail(&self) -> ErrorDetail {
        ErrorDetail {
            reason: self.reason().to_owned(),
            message: self.message(),
            r#ref: self.object(),
            causes: self.causes(),
            causes_omitted: 0,
        }
    }

    fn code(&self) -> Code {
        match self {
            Self::NotFound(..) => Code::NotFound,
            Self::AlreadyExists(..) | Self::StillExists(..) => Code::AlreadyExists,
            Self::Conflict(..) | Self::Stale(_) => Code::Aborted,
            Self::Invalid { .. } | Self::BadRequest(_) => Code::InvalidArgument,
            Self::Unauthenticated(_) => Code::Unauthenticated,
            Self::Denied(_) | Self::Forbidden(..) | Self::NamespaceTerminating(..) => Code::PermissionDenied,
            Self::Expired(_) | Self::ListExpired { .. } => Code::OutOfRange,
            Self::TooLarge(_) | Self::TooManyRequests(..) => Code::ResourceExhausted,
            Self::Unavailable(_) => Code::Unavailable,
            Self::ApplyConflict(..) => Code::Aborted,
            Self::Denial(denial) => denial.failure.code(),
            Self::Webhook { code: 403, .. } => Code::PermissionDenied,
            Self::Webhook { code: ..500, .. } => Code::InvalidArgument,
            Self::Webhook { .. } | Self::Internal(_) => Code::Internal,
        }
    }

    fn reason(&self) -> &'static str {
        match self {
            Self::NotFound(..) => "NotFound",
            Self::AlreadyExists(..) | Self::StillExists(..) => "AlreadyExists",
            Self::Conflict(..) | Self::Stale(_) => "Conflict",
            Self::Invalid { .. } => "Invalid",
            Self::BadRequest(_) => "BadRequest",
            Self::Unauthenticated(_) => "Unauthorized",
            Self::Denied(_) | Self::Forbidden(..) | Self::NamespaceTerminating(..) => "Forbidden",
            Self::TooManyRequests(..) => "TooManyRequests",
            Self::Expired(_) | Self::ListExpired { .. } => "Expired",
            Self::TooLarge(_) => "RequestEntityTooLarge",
            Self::Unavailable(_) => "Unavailable",
            Self::ApplyConflict(..) => "Conflict",
            Self::Denial(denial) => denial.failure.reason(),
            Self::Webhook { code: 403, .. } => "Forbidden",
            Self::Webhook { code: 401, .. } => "Unauthorized",
            Self::Webhook { code: 413, .. } => "RequestEntityTooLarge",
            Self::Webhook { code: 422, .. } => "Invalid",
            Self::Webhook { code: ..500, .. } => "BadRequest",
            Self::Webhook { .. } | Self::Internal(_) => "InternalError",
        }
    }

    fn message(&self) -> String {
        match self {
            Self::NotFound(kind, key) => format!("{} \"{}\" not found", kind.qualified(), key.name),
            Self::AlreadyExists(kind, key) => format!("{} \"{}\" already exists", kind.qualified(), key.name),
            Self::StillExists(kind, key) => format!(
                "object is being deleted: {} \"{}\" already exists",
                kind.qualified(),
                key.name
            ),
            Self::NamespaceTerminating(kind, key) => format!(
                "{} \"{}\" is forbidden: unable to create new content in namespace {} because it is being terminated",
                kind.qualified(),
                key.name,
                key.namespace
            ),
            Self::Denial(denial) => denial.failure.message(),
            // Controllers recognize a conflict by these words.
            Self::Conflict(kind, key, why) => format!(
                "Operation cannot be fulfilled on {} \"{}\": the object has been modified; please apply your changes to the \
                 latest version and try again ({why})",
                kind.qualified(),
                key.name
            ),
            Self::Invalid { kind, key, causes } => invalid_message(*kind, key, causes),
            Self::Forbidden(kind, key, why) => {
                format!("{} \"{}\" is forbidden: {why}", kind.qualified(), key.name)
            }
            Self::TooManyRequests(_, _, message, _)
            | Self::ApplyConflict(_, _, message, _)
            | Self::Webhook { message, .. }
            | Self::BadRequest(message)
            | Self::Unauthenticated(message)
            | Self::Denied(message)
            | Self::Stale(message)
            | Self::Expired(message)
            | Self::ListExpired { message, .. }
            | Self::TooLarge(message)
            | Self::Unavailable(message)
            | Self::Internal(message) => message.clone(),
        }
    }

    fn object(&self) -> Option<ObjectRef> {
        let (Self::NotFound(kind, key)
        | Self::AlreadyExists(kind, key)
        | Self::StillExists(kind, key)
        | Self::NamespaceTerminating(kind, key)
        | Self::Conflict(kind, key, _)
        | Self::Forbidden(kind, key, _)
        | Self::ApplyConflict(kind, key, ..)
        | Self::TooManyRequests(kind, key, ..)
        | Self::Invalid {
            kind: Some(kind),
            key,
            ..
        }) = self
        else {
            return None;
        };
        Some(ObjectRef {
            kind: kind.as_str().to_owned(),
            namespace: key.namespace.clone(),
            name: key.name.clone(),
        })
    }

    fn causes(&self) -> Vec<skep_proto::FieldError> {
        let (Self::Invalid { causes, .. }
        | Self::ApplyConflict(_, _, _, causes)
        | Self::TooManyRequests(_, _, _, causes)) = self
        else {
            return Vec::new();
        };
        let wire = |cause: &FieldError| skep_proto::FieldError {
            field: cause.field.clone(),
            reason: cause.reason.as_str().to_owned(),
            message: cause.message.clone(),
        };
        causes.iter().map(wire).collect()
    }
}

fn invalid_message(kind: Option<Kind>, key: &ObjectKey, causes: &[FieldError]) -> String {
    let what = kind.map_or("object", Kind::singular);
    let name = if key.name.is_empty() {
        String::new()
    } else {
        format!(" \"{}\"", key.name)
    };
    error_messages::invalid(&format!("{what}{name}"), causes)
}

impl From<Failure> for Status {
    fn from(failure: Failure) -> Self {
        status::with_detail(failure.code(), failure.detail())
    }
}

impl From<Failure> for ApiError {
    fn from(failure: Failure) -> Self {
        let mut error = Self::from_detail(failure.code(), failure.detail());
        match failure {
            Failure::NotFound(kind, _)
            | Failure::AlreadyExists(kind, _)
            | Failure::StillExists(kind, _)
            | Failure::Conflict(kind, ..)
            | Failure::Invalid { kind: Some(kind), .. } => error = error.about(kind),
            Failure::NamespaceTerminating(kind, key) => {
                let message = format!("namespace {} is being terminated", key.namespace);
                error = error
                    .about(kind)
                    .because("NamespaceTerminating", "metadata.namespace", message);
            }
            Failure::Webhook {
                code: code @ 400..600,
                ..
            } => error.code = code.try_into().unwrap_or(error.code),
            Failure::Denial(denial) => {
                error = Self::from(denial.failure).denied(&denial.reason, denial.warnings);
            }
            Failure::ListExpired { rest, .. } => error.next = Some(rest),
            _ => {}
        }
        error
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::AlreadyExists { kind, key } => Self::AlreadyExists(kind, key),
            Refusal::NotFound { kind, key } => Self::NotFound(kind, key),
            Refusal::Conflict { kind, key, why } => Self::Conflict(kind, key, why),
            Refusal::Namespace { namespace, .. } if refusal.is_namespace_missing() => {
                Self::NotFound(Kind::Namespace, ObjectKey::cluster(namespace))
            }
            Refusal::Namespace { namespace, why } => Self::Forbidden(
                Kind::Namespace,
                ObjectKey::cluster(namespace),
                format!("it {why}: nothing can be created in it"),
            ),
            Refusal::Taken {
                kind,
                key,
                claim,
                holder,
            } => {
                let why = format!("cannot have {claim}: it belongs to {kind} {holder}");
                Self::Invalid {
                    kind: Some(kind),
                    key,
                    causes: vec![FieldError::new("", Reason::Invalid, why)],
                }
            }
            Refusal::Forbidden { kind, key, why } => Self::Forbidden(kind, key, why),
            Refusal::Disruption { pod, budget, why } => {
                let message = "Cannot evict pod as it would violate the pod's disruption budget.".to_owned();
                let cause = format!("The disruption budget {budget} {why}");
                let cause = FieldError::new("", Reason::DisruptionBudget, cause);
                Self::TooManyRequests(Kind::Pod, pod, message, vec![cause])
            }
            Refusal::Invalid(why) => Self::BadRequest(why),
        }
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_missing_object_is_named_as_kubectl_does() {
        let status = Status::from(Failure::NotFound(
            Kind::Deployment,
            ObjectKey::new("default", "web"),
        ));
        assert_eq!(status.code(), Code::NotFound);
        expect![[r#"deployments.apps "web" not found"#]].assert_eq(status.message());
        let detail = status::detail(&status).unwrap();
        assert_eq!(
            (detail.reason.as_str(), detail.r#ref.unwrap().name.as_str()),
            ("NotFound", "web")
        );
    }

    #[test]
    fn an_invalid_object_lists_every_cause() {
        let causes = vec![
            FieldError::new("spec.replicas", Reason::Invalid, "-1 is negative"),
            FieldError::new("spec.selector", Reason::Required, "must be set"),
        ];
        let key = ObjectKey::new("default", "web");
        let status = Status::from(Failure::Invalid {
            kind: Some(Kind::Deployment),
            key,
            causes,
        });
        expect![[r#"
            deployment "web" is invalid:
            * spec.replicas: -1 is negative
            * spec.selector: must be set"#]]
        .assert_eq(status.message());
        assert_eq!(status::detail(&status).unwrap().causes.len(), 2);
    }
}
