//! Marks: the annotations, labels, taints and conditions below `skep.io`, on objects and in the engine.
//!
//! [`ALL`] declares each with its [`Writer`], which admission and the agent enforce. Code names a mark only by its constant
//! here, and the manual's list is generated from the table.

#[cfg(test)]
mod manual;
mod table;

pub use self::table::*;

/// Begins the keys of all marks that have no domain of their own.
pub const PREFIX: &str = "skep.io/";

/// One row of the table.
#[derive(Clone, Copy, Debug)]
pub struct Mark {
    /// A key that ends in `/` stands for all keys that begin with it.
    pub key: &'static str,
    /// The part of the object that holds the key.
    pub form: Form,
    /// The kinds that carry it, or [`ANY`]; none for a mark in the engine. A pod's marks may also stand in templates.
    pub carriers: &'static [&'static str],
    /// The type of its value.
    pub value: Type,
    /// Who may write it.
    pub writer: Writer,
    /// Who acts on it.
    pub readers: &'static [Reader],
    /// One or two sentences for the manual.
    pub meaning: &'static str,
}

/// The part of an object or container that holds a mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Form {
    /// In `metadata.annotations`.
    Annotation,
    /// In `metadata.labels`.
    Label,
    /// In a Node's `spec.taints`.
    Taint,
    /// In `status.conditions`.
    Condition,
    /// A label of a container, network or volume of the engine.
    EngineLabel,
    /// A label of an image, or an annotation in its manifest.
    ImageLabel,
    /// A label of a service in a Compose file.
    ComposeLabel,
}

/// The type of a mark's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    /// `true`, or only its presence counts.
    Flag,
    /// Any text.
    Text,
    /// The name of an object, a node or a container.
    Name,
    /// A path of a machine or a container.
    Path,
    /// Items with commas between them.
    List,
    /// A whole number.
    Number,
    /// As in RFC 3339.
    Time,
    /// Such as `90s`.
    Duration,
    /// A document in JSON.
    Json,
    /// A document in YAML.
    Yaml,
}

/// Who may write a mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Writer {
    /// Whoever may write its carrier. **The value is a claim**: a reader does nothing for it that this author could not do.
    Author,
    /// As [`Writer::Author`], but some values are privileges, which need an administrator or the namespace's consent.
    Privileged,
    /// Whoever may also change the Application that the value names.
    Parent,
    /// Those who may patch namespaces throughout the cluster. Others are refused.
    Administrator,
    /// The servers and agents, and administrators, who restore objects. The values of others are not stored.
    Skep,
    /// The servers compute it at each write, whatever any client states.
    Computed,
    /// The servers and agents, and whoever may write the carrier's status.
    Status,
    /// The node's agent. Neither an image nor a pod can set it.
    Agent,
}

/// A part of skep that acts on a mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    /// Admission, the controllers, the scheduler and the leader's tasks.
    Servers,
    /// The agents, with their DNS servers and proxies.
    Nodes,
    /// The commands of `skep`, also in pulls and in the dashboard.
    Commands,
}

/// The carriers of a mark that any object may have.
pub const ANY: &[&str] = &["*"];

impl Mark {
    /// The mark that a key stands for.
    pub fn find(form: Form, key: &str) -> Option<&'static Self> {
        if !key.contains(PREFIX) {
            return None;
        }
        let is_it = |own: &str| own == key || own.ends_with('/') && key.starts_with(own);
        ALL.iter().find(|mark| mark.form == form && is_it(mark.key))
    }

    /// True if objects of this kind carry it.
    pub fn is_for(&self, kind: &str) -> bool {
        self.carriers == ANY || self.carriers.contains(&kind)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_mark_has_one_row() {
        let mut seen = BTreeSet::new();
        for mark in ALL {
            assert!(seen.insert((mark.form, mark.key)), "{} has two rows", mark.key);
            assert_eq!(
                Mark::find(mark.form, mark.key).map(|found| found.key),
                Some(mark.key)
            );
        }
    }

    #[test]
    fn a_prefix_stands_for_its_keys_in_its_form_only() {
        let found = |form| Mark::find(form, "network.skep.io/proxy").map(|mark| mark.key);
        assert_eq!(found(Form::Label), Some(NETWORK_LABEL));
        assert_eq!(found(Form::Annotation), None);
    }

    #[test]
    fn only_the_agent_writes_labels_in_the_engine() {
        for mark in ALL {
            assert_eq!(
                mark.form == Form::EngineLabel,
                mark.writer == Writer::Agent,
                "{}",
                mark.key
            );
            assert_eq!(
                mark.form == Form::Condition,
                mark.writer == Writer::Status,
                "{}",
                mark.key
            );
        }
    }
}
