//! [`Finding`]: something that needs a person, as a value.

use std::fmt;

use serde::{Deserialize, Serialize};
use skep_api::{Kind, ObjectKey, Resource, Time};

use crate::{Code, Severity};

const TEXT_CHARS_MAX: usize = 400;

/// Begins the subject of a receiver.
const RECEIVER: &str = "receiver/";

/// Something that needs a person. From a server of 1.0.0 it has only a problem and a remedy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Finding {
    /// The name of a [`Code`], which a later release may have added.
    pub code: String,
    /// That of the code.
    pub severity: Severity,
    /// Such as `cluster`, `server/m1`, `node/m2` or `deployment/shop/web`.
    pub subject: String,
    /// Which part of the subject, if it may have several with this code.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub part: String,
    /// Its start as far as it is recorded, else when the server first saw it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// The cause, in one line that begins with the subject.
    pub problem: String,
    /// The next step.
    pub remedy: String,
    /// The [`Finding::id`] of the machine's fault that probably explains this one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub caused_by: String,
    /// Set while a silence covers it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub silenced_until: Option<Time>,
    /// The subject, if it is an object; `None` once the finding has left the server.
    #[serde(skip)]
    pub object: Option<(Kind, ObjectKey)>,
    /// The machine on which it shows; empty if that is not known.
    #[serde(skip)]
    pub(crate) machine: String,
}

/// The thing that a finding is about.
#[derive(Clone, Debug)]
pub enum Subject<'a> {
    /// No single server or object.
    Cluster,
    /// A server, by its name.
    Server(&'a str),
    /// A receiver of findings, by its name.
    Receiver(&'a str),
    /// A channel, by its name.
    Channel(&'a str),
    /// A site, by the name of its channel and its own.
    Site(&'a str, &'a str),
    /// An object.
    Object(Kind, ObjectKey),
}

impl<K: Resource> From<&K> for Subject<'_> {
    fn from(object: &K) -> Self {
        Self::Object(K::KIND, object.key())
    }
}

impl Finding {
    /// Texts come from pods and other programs too, and must not pass for further lines.
    pub fn new(
        code: Code,
        subject: Subject<'_>,
        problem: impl fmt::Display,
        remedy: impl fmt::Display,
    ) -> Self {
        let (subject, machine, object) = match subject {
            Subject::Cluster => ("cluster".to_owned(), String::new(), None),
            Subject::Receiver(name) => (format!("{RECEIVER}{name}"), String::new(), None),
            Subject::Channel(name) => (format!("channel/{name}"), String::new(), None),
            Subject::Site(channel, name) => (format!("site/{channel}/{name}"), String::new(), None),
            // A server that no other can join has no name.
            Subject::Server("") => ("server".to_owned(), String::new(), None),
            Subject::Server(name) => (format!("server/{name}"), name.to_owned(), None),
            Subject::Object(kind, key) => {
                let machine = String::from_iter((kind == Kind::Node).then_some(key.name.as_str()));
                (format!("{}/{key}", kind.singular()), machine, Some((kind, key)))
            }
        };
        Self {
            code: code.name().to_owned(),
            severity: code.severity(),
            subject: line(&subject),
            problem: line(&problem),
            remedy: line(&remedy),
            object,
            machine,
            ..Self::default()
        }
    }

    /// The same while the finding lasts, whatever its words: such as `DiskFailing node/m1 /srv`.
    pub fn id(&self) -> String {
        let id = format!("{} {} {}", self.code, self.subject, self.part);
        id.trim_end().to_owned()
    }

    /// The finding as gRPC sends it.
    pub fn to_message(&self) -> skep_proto::Finding {
        let severity = match self.severity {
            Severity::Critical => skep_proto::finding::Severity::Critical,
            Severity::Warning => skep_proto::finding::Severity::Warning,
        };
        let text = |time: Option<Time>| time.map_or_default(|time| time.to_string());
        skep_proto::Finding {
            id: self.id(),
            code: self.code.clone(),
            severity: severity.into(),
            subject: self.subject.clone(),
            r#ref: self.object.as_ref().map(|(kind, key)| skep_proto::ObjectRef {
                kind: kind.as_str().to_owned(),
                namespace: key.namespace.clone(),
                name: key.name.clone(),
            }),
            since: text(self.since),
            problem: self.problem.clone(),
            remedy: self.remedy.clone(),
            caused_by: self.caused_by.clone(),
            silenced_until: text(self.silenced_until),
        }
    }

    /// The name of the receiver that it is about.
    pub(crate) fn receiver(&self) -> Option<&str> {
        self.subject
            .strip_prefix(RECEIVER)
            .filter(|_| self.code == Code::ReceiverFailing.name())
    }

    /// Its place in the order of causes and effects; codes of later releases come last.
    pub(crate) fn rank(&self) -> usize {
        Code::parse(&self.code).map_or(usize::MAX, |code| code as usize)
    }

    /// Names the part of the subject.
    pub fn of_part(&mut self, part: &str) -> &mut Self {
        self.part = line(&part);
        self
    }

    pub(crate) fn began(&mut self, since: Option<Time>) -> &mut Self {
        self.since = since.map(Time::whole_secs);
        self
    }

    pub(crate) fn on(&mut self, machine: &str) -> &mut Self {
        machine.clone_into(&mut self.machine);
        self
    }
}

fn line(text: &dyn fmt::Display) -> String {
    let text = text.to_string().replace(char::is_control, " ");
    text.chars().take(TEXT_CHARS_MAX).collect()
}
