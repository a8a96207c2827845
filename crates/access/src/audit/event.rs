//! One line of the audit log.

use std::{net::IpAddr, sync::Arc};

use serde_json::{Map, Value, json};
use skep_api::Time;

use super::Level;
use crate::{Attributes, User};

/// The most bytes of a text that a client chooses.
const TEXT_BYTES_MAX: usize = 1024;

/// The HTTP request that events belong to.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    /// Unique; shared by the events of the request.
    pub id: String,
    /// The URL without its query, which may hold the arguments of a command.
    pub path: String,
    /// The client's address; `None` on the Unix socket.
    pub address: Option<IpAddr>,
    /// The header `User-Agent`.
    pub user_agent: String,
    /// When the request arrived.
    pub received: Time,
}

/// A decision on a request.
#[derive(Debug)]
pub struct Event {
    pub(super) level: Level,
    user: Arc<User>,
    impersonator: Option<Arc<User>>,
    attributes: Attributes,
    decision: Result<String, String>,
    pub(super) request: Option<Value>,
    pub(super) response: Option<Value>,
    pub(super) annotations: Vec<(String, String)>,
}

impl Event {
    /// An event without documents. `decision` has the reason for allowing or refusing the request.
    pub fn new(
        level: Level,
        user: Arc<User>,
        impersonator: Option<Arc<User>>,
        attributes: Attributes,
        decision: Result<String, String>,
    ) -> Self {
        Self {
            level,
            user,
            impersonator,
            attributes,
            decision,
            request: None,
            response: None,
            annotations: Vec::new(),
        }
    }

    /// The event as a line of JSON. `code` is the HTTP status, if it is known.
    pub fn line(self, origin: &Origin, code: Option<u16>, now: Time) -> String {
        let (decision, reason) = match &self.decision {
            Ok(reason) => ("allow", reason),
            Err(reason) => ("forbid", reason),
        };
        let mut event = json!({
            "apiVersion": "audit.k8s.io/v1",
            "kind": "Event",
            "level": self.level,
            "auditID": origin.id,
            "stage": "ResponseComplete",
            "requestURI": cut(&origin.path),
            "verb": cut(&self.attributes.verb),
            "user": self.impersonator.as_ref().unwrap_or(&self.user),
            "impersonatedUser": self.impersonator.as_ref().map(|_| &self.user),
            "sourceIPs": origin.address.map(|address| [address]),
            "userAgent": cut(&origin.user_agent),
            "objectRef": object_ref(&self.attributes),
            "responseStatus": code.map(|code| json!({ "code": code })),
            "requestObject": self.request,
            "responseObject": self.response,
            "requestReceivedTimestamp": format!("{:.6}", origin.received),
            "stageTimestamp": format!("{now:.6}"),
            "annotations": { "authorization.k8s.io/decision": decision, "authorization.k8s.io/reason": cut(reason) },
        });
        for (key, value) in &self.annotations {
            event["annotations"][key] = cut(value).into();
        }
        if let Some(fields) = event.as_object_mut() {
            fields.retain(|_, value| !value.is_null());
        }
        format!("{event}\n")
    }
}

fn object_ref(request: &Attributes) -> Option<Map<String, Value>> {
    let fields = [
        ("apiGroup", &request.group),
        ("resource", &request.resource),
        ("subresource", &request.subresource),
        ("namespace", &request.namespace),
        ("name", &request.name),
    ];
    let stated = fields.into_iter().filter(|(_, value)| !value.is_empty());
    request.path.is_empty().then(|| {
        stated
            .map(|(name, value)| (name.to_owned(), cut(value).into()))
            .collect()
    })
}

fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}
