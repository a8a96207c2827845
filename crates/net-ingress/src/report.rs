//! Reports to the agent: one JSON object a line. If the agent does not read them in time, lines are dropped and counted.

mod log;
mod writer;

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use skep_api::ObjectKey;
use skep_net_gateway::GatewayKind;

pub(crate) use log::LogFile;
pub(crate) use writer::Reporter;

/// A report.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Report {
    /// The addresses on which the proxy listens.
    #[serde(rename_all = "camelCase")]
    Listening {
        /// HTTP.
        http: Option<SocketAddr>,
        /// HTTPS.
        https: Option<SocketAddr>,
    },
    /// An address cannot be opened; it is retried every few seconds.
    #[serde(rename_all = "camelCase")]
    Unavailable {
        /// The address.
        address: SocketAddr,
        /// Why, and what to do.
        message: String,
    },
    /// The routes are those of this revision of the facts.
    Applied(u64),
    /// Every few seconds, unless a thread hangs: all threads run and accept connections, or why one cannot accept.
    Checked(Result<(), String>),
    /// A problem of an Ingress, a Gateway or a route.
    Notice(Notice),
    /// The traffic of a route since its last report.
    Traffic(Traffic),
    /// A request; only if the access log is enabled and has no file.
    Request(Box<Access>),
    /// The number of dropped lines.
    Lost(u64),
}

/// A problem of an Ingress, a Gateway or a route.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Notice {
    /// The kind of the object; left out for an Ingress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its uid.
    pub uid: String,
    /// The reason of the event: `Conflict`, `Refused`, `Ignored`, `Backend`, `Certificate`, `Passwords`, `Class`, `PortTaken` or `RequestFailed`.
    pub reason: String,
    /// The problem and its solution.
    pub message: String,
}

impl Notice {
    pub(crate) fn about(
        kind: Option<GatewayKind>,
        key: &ObjectKey,
        uid: &str,
        reason: &str,
        message: String,
    ) -> Self {
        Self {
            kind: kind.map(|kind| kind.to_string()),
            namespace: key.namespace.clone(),
            name: key.name.clone(),
            uid: uid.to_owned(),
            reason: reason.to_owned(),
            message,
        }
    }
}

/// The requests of a route since its last report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Traffic {
    /// The namespace of the Ingress.
    pub namespace: String,
    /// Its name.
    pub ingress: String,
    /// The host of the rule; empty for every host.
    pub host: String,
    /// Its path.
    pub path: String,
    /// Responses by class of status: 1xx to 5xx.
    pub answers: [u64; 5],
    /// Bytes of response bodies.
    pub bytes: u64,
    /// The total duration of all requests, in microseconds.
    pub micros: u64,
}

/// A line of the access log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Access {
    /// The time of the request, in milliseconds since the Unix epoch.
    pub time_millis: u64,
    /// The client's address.
    pub client: String,
    /// The method.
    pub method: String,
    /// The requested host.
    pub host: String,
    /// The requested path and query, truncated to 1024 bytes.
    pub path: String,
    /// The status of the response.
    pub status: u16,
    /// Bytes of the response body.
    pub bytes: u64,
    /// The duration until the last byte, in microseconds.
    pub micros: u64,
    /// `NAMESPACE/NAME` of the Ingress, or `KIND NAMESPACE/NAME` of a route of the Gateway API; empty if none matched.
    pub ingress: String,
    /// The endpoint that answered; empty for responses of the proxy itself.
    pub endpoint: String,
    /// The `X-Request-ID` sent to the endpoint.
    pub request_id: String,
    /// The `User-Agent`, truncated to 256 bytes.
    pub user_agent: String,
    /// Why the proxy has refused the request, or got no answer from an endpoint; left out otherwise.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cause: String,
}

/// Truncates a text to at most `max` bytes, at a character boundary.
pub(crate) fn cut(text: &str, max: usize) -> &str {
    &text[..text.floor_char_boundary(max)]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_begins_with_its_type() {
        let line = serde_json::to_string(&Report::Lost(3)).unwrap();
        assert_eq!(line, r#"{"lost":3}"#);
        let notice = Report::Notice(Notice {
            kind: None,
            namespace: "shop".into(),
            name: "web".into(),
            uid: "u".into(),
            reason: "Conflict".into(),
            message: "m".into(),
        });
        let line = serde_json::to_string(&notice).unwrap();
        assert!(line.starts_with(r#"{"notice":{"namespace":"shop""#), "{line}");
        assert_eq!(serde_json::from_str::<Report>(&line).unwrap(), notice);
    }

    #[test]
    fn no_character_is_cut_in_half() {
        assert_eq!(cut("Zürich", 2), "Z");
        assert_eq!(cut("Zürich", 99), "Zürich");
    }
}
