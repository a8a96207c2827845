//! [`Receiver`]: where findings go. Each is a Secret in `kube-system`, since its URL is often a credential.

use std::{collections::BTreeMap, fmt};

use skep_api::Secret;
use skep_controllers::SYSTEM_NAMESPACE;
use skep_state::State;
use url::{Host, Url};

const KEYS: [&str; 7] = ["kind", "url", "authorization", "ca.crt", "to", "from", "site"];

/// A receiver of findings. It has no `Debug`, which would show its credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct Receiver {
    /// The delivery protocol.
    pub channel: Channel,
    /// `http` or `https`; for e-mail `smtp` or `smtps`.
    pub url: Url,
    /// The value of the header `Authorization`; empty for none.
    pub authorization: String,
    /// The CAs to trust, in PEM; empty for the system's.
    pub ca: String,
    /// The sender of an e-mail.
    pub from: String,
    /// The recipients of an e-mail.
    pub to: Vec<String>,
    /// The cluster's name in messages.
    pub site: String,
}

/// The protocol of a receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Channel {
    /// A `POST` with a [`Notice`](super::Notice) in JSON.
    Webhook,
    /// Version 2 of Alertmanager's API.
    Alertmanager,
    /// A topic of ntfy.
    Ntfy,
    /// SMTP.
    Email,
    /// A `GET` each minute, while the verdict is OK.
    Heartbeat,
}

/// A key of a receiver's Secret that is wrong. It never quotes the value.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {problem}")]
pub struct ReceiverError {
    /// Such as `url`.
    pub key: &'static str,
    /// The fault and its remedy.
    pub problem: &'static str,
}

impl Channel {
    const ALL: [Self; 5] = [
        Self::Webhook,
        Self::Alertmanager,
        Self::Ntfy,
        Self::Email,
        Self::Heartbeat,
    ];
}

impl fmt::Display for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Webhook => "webhook",
            Self::Alertmanager => "alertmanager",
            Self::Ntfy => "ntfy",
            Self::Email => "email",
            Self::Heartbeat => "heartbeat",
        })
    }
}

impl Receiver {
    /// The `type` of a receiver's Secret.
    pub const SECRET_TYPE: &str = "skep.io/receiver";
    /// The name of a receiver's Secret is this and the receiver's name.
    pub const SECRET_PREFIX: &str = "notify-";
    /// The namespace of that Secret.
    pub const NAMESPACE: &str = SYSTEM_NAMESPACE;

    /// The cluster's receivers by name. `site` names the cluster for those that do not.
    pub fn all(state: &State, site: &str) -> BTreeMap<String, Result<Self, ReceiverError>> {
        let secrets = state.list::<Secret>(Some(Self::NAMESPACE));
        secrets
            .filter_map(|secret| Self::of_secret(secret, site))
            .collect()
    }

    /// The name and the content of a receiver's Secret; `None` for any other.
    pub fn of_secret(secret: &Secret, site: &str) -> Option<(String, Result<Self, ReceiverError>)> {
        let name = &secret.metadata.name;
        let read = || match name.strip_prefix(Self::SECRET_PREFIX) {
            Some(name) if secret.data.keys().any(|key| !KEYS.contains(&key.as_str())) => {
                let problem = "a key is unknown: write kind, url, authorization, ca.crt, to, from and site";
                (name.to_owned(), Err(ReceiverError { key: "data", problem }))
            }
            Some(name) => (name.to_owned(), Self::parse(&|key| secret.text(key), site)),
            None => {
                let problem = "begin the Secret's name with notify-, or delete that Secret";
                (
                    format!("secret/{name}"),
                    Err(ReceiverError {
                        key: "metadata.name",
                        problem,
                    }),
                )
            }
        };
        (secret.r#type == Self::SECRET_TYPE).then(read)
    }

    /// Reads the keys of a Secret.
    ///
    /// # Errors
    /// The first key that is wrong.
    pub fn parse(value_of: &dyn Fn(&str) -> Option<String>, site: &str) -> Result<Self, ReceiverError> {
        let text = |key| {
            value_of(key)
                .unwrap_or_default()
                .trim_start_matches('\u{feff}')
                .trim()
                .to_owned()
        };
        let wrong = |key, problem| ReceiverError { key, problem };
        let channel = Channel::ALL
            .into_iter()
            .find(|one| one.to_string() == text("kind"));
        let channel = channel.ok_or(wrong(
            "kind",
            "write webhook, alertmanager, ntfy, email or heartbeat",
        ))?;
        let to = text("to");
        let to = to.split(',').map(str::trim).filter(|to| !to.is_empty());
        let to = Vec::from_iter(to.map(str::to_owned));
        let receiver = Self {
            channel,
            url: url(channel, &text("url")).map_err(|problem| wrong("url", problem))?,
            authorization: text("authorization"),
            ca: text("ca.crt"),
            from: Some(text("from"))
                .filter(|from| !from.is_empty())
                .or(to.first().cloned())
                .unwrap_or_default(),
            to,
            site: Some(text("site"))
                .filter(|name| !name.is_empty())
                .unwrap_or_else(|| site.to_owned()),
        };
        receiver
            .check()
            .map(|()| receiver)
            .map_err(|(key, problem)| wrong(key, problem))
    }

    /// Where it sends, without credentials and path.
    pub fn origin(&self) -> String {
        let port = String::from_iter(self.url.port().map(|port| format!(":{port}")));
        format!(
            "{}://{}{port}",
            self.url.scheme(),
            self.url.host_str().unwrap_or_default()
        )
    }

    fn check(&self) -> Result<(), (&'static str, &'static str)> {
        let is_address = |text: &String| text.contains('@') && !text.contains(char::is_control);
        let is_email = self.channel == Channel::Email;
        if is_email && (self.to.is_empty() || !self.to.iter().all(is_address)) {
            return Err(("to", "write e-mail addresses, separated by commas"));
        }
        if is_email && !is_address(&self.from) {
            return Err(("from", "write an e-mail address"));
        }
        if !self
            .authorization
            .bytes()
            .all(|byte| byte == b' ' || byte.is_ascii_graphic())
        {
            return Err(("authorization", "write one line of ASCII, such as `Bearer TOKEN`"));
        }
        if !self.ca.is_empty() && !self.ca.contains("-----BEGIN CERTIFICATE-----") {
            return Err(("ca.crt", "give certificates in PEM"));
        }
        if self.site.len() > 100 || self.site.contains(char::is_control) {
            return Err(("site", "write one line of at most 100 bytes"));
        }
        Ok(())
    }
}

fn url(channel: Channel, text: &str) -> Result<Url, &'static str> {
    let url = Url::parse(text)
        .ok()
        .filter(|url| url.host_str().is_some_and(|host| !host.is_empty()));
    if channel != Channel::Email {
        let url = url.filter(|url| ["http", "https"].contains(&url.scheme()));
        let url =
            url.ok_or("write a URL that begins with http:// or https://, with a valid host and port")?;
        if channel == Channel::Ntfy && url.path() == "/" {
            return Err("end the URL with the topic, as in https://ntfy.example.com/shop");
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err("leave out the user and the password, and give the header Authorization instead");
        }
        return Ok(url);
    }
    let url = url.filter(|url| {
        ["smtp", "smtps"].contains(&url.scheme()) && matches!(url.query(), None | Some("tls=required"))
    });
    let url =
        url.ok_or("write smtps://USER:PASSWORD@HOST, smtp://USER:PASSWORD@HOST?tls=required or smtp://HOST")?;
    let is_local = matches!(url.host(), Some(Host::Domain("localhost" | "127.0.0.1")));
    if url.password().is_some() && url.scheme() == "smtp" && url.query().is_none() && !is_local {
        return Err("the password would travel unencrypted: write smtps://, or add ?tls=required");
    }
    Ok(url)
}
