//! [`Message`]: a notice in the protocol of its receiver.

use std::time::Duration;

use serde_json::{Value, json};
use skep_api::Time;
use url::Url;

use super::{Channel, Notice, Receiver};
use crate::{Code, Finding, Severity};

/// ntfy turns a body of more than 4,096 bytes into an attachment, or refuses it.
const NTFY_BYTES_MAX: usize = 4000;

/// Alertmanager ends an alert that is not sent again. A link that is down should not pass for a recovery.
const ALERT_LIFETIME: Duration = Duration::from_hours(24);

/// The request or e-mail that delivers a notice.
#[derive(Debug, PartialEq, Eq)]
pub enum Message {
    /// A `POST`.
    Post {
        /// The receiver's, with the path and parameters of its protocol.
        url: Url,
        /// The media type of the body.
        content_type: &'static str,
        /// UTF-8.
        body: String,
    },
    /// A `GET` of the receiver's URL.
    Ping,
    /// An e-mail in plain text.
    Mail {
        /// One line.
        subject: String,
        /// Several lines.
        body: String,
    },
}

impl Message {
    /// Users' text goes into bodies and encoded parameters only.
    pub fn of(receiver: &Receiver, notice: &Notice, now: Time) -> Self {
        let mut url = receiver.url.clone();
        let (content_type, body) = match receiver.channel {
            Channel::Heartbeat => return Self::Ping,
            Channel::Email => {
                return Self::Mail {
                    subject: notice.title(),
                    body: notice.text(),
                };
            }
            Channel::Webhook => ("application/json", document(notice).to_string()),
            Channel::Alertmanager => {
                let base = receiver
                    .url
                    .path()
                    .trim_end_matches('/')
                    .trim_end_matches(ALERTS_PATH);
                url.set_path(&format!("{base}{ALERTS_PATH}"));
                ("application/json", alerts(notice, now).to_string())
            }
            Channel::Ntfy => {
                let priority = if notice.severity() == Some(Severity::Critical) {
                    "high"
                } else {
                    "default"
                };
                url.query_pairs_mut()
                    .append_pair("title", &notice.title())
                    .append_pair("priority", priority);
                ("text/plain; charset=utf-8", cut(notice.text()))
            }
        };
        Self::Post {
            url,
            content_type,
            body,
        }
    }
}

const ALERTS_PATH: &str = "/api/v2/alerts";

fn document(notice: &Notice) -> Value {
    let mut document = json!(notice);
    document["apiVersion"] = json!("skep.io/v1");
    document["kind"] = json!("Notice");
    document["title"] = json!(notice.title());
    document["message"] = json!(notice.text());
    document
}

/// All open findings, since Alertmanager forgets its alerts when it restarts.
fn alerts(notice: &Notice, now: Time) -> Value {
    if notice.test {
        let labels = json!({ "alertname": "SkepTest", "severity": "warning", "site": notice.site });
        return json!([{ "labels": labels, "annotations": { "summary": notice.text().trim_end() } }]);
    }
    let open = || notice.began.iter().chain(&notice.lasting);
    // By a clock that is behind, an alert would have ended before it arrives. Without times, Alertmanager takes its own.
    let is_clock_wrong = open().any(|finding| {
        matches!(
            Code::parse(&finding.code),
            Some(Code::ClockUnset | Code::ClockSkew)
        )
    });
    let end = (!is_clock_wrong).then(|| now.plus(ALERT_LIFETIME).whole_secs());
    let ended = notice
        .ended
        .iter()
        .map(|ended| alert(&notice.site, &ended.finding, Some(ended.until), now));
    open()
        .map(|finding| alert(&notice.site, finding, end, now))
        .chain(ended)
        .collect()
}

fn alert(site: &str, finding: &Finding, end: Option<Time>, now: Time) -> Value {
    let mut alert = json!({
        "labels": { "alertname": finding.code, "severity": finding.severity, "site": site, "subject": finding.subject },
        "annotations": { "summary": finding.problem, "description": finding.remedy },
    });
    if !finding.part.is_empty() {
        alert["labels"]["part"] = json!(finding.part);
    }
    alert["labels"]["cause"] = json!(
        Some(finding.caused_by.clone())
            .filter(|id| !id.is_empty())
            .unwrap_or_else(|| finding.id())
    );
    if let Some(end) = end {
        alert["startsAt"] = json!(finding.since.unwrap_or(now).min(end));
        alert["endsAt"] = json!(end);
    }
    alert
}

fn cut(mut text: String) -> String {
    if text.len() > NTFY_BYTES_MAX {
        text.truncate(text.floor_char_boundary(NTFY_BYTES_MAX));
        text.push_str("…\nmore in `skep status`\n");
    }
    text
}
