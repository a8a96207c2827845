//! Groups changes by cause.
//!
//! A change by a user is a cause, and so is a change of the spec of an object without owner, such as an autoscaler's. Any
//! other change is an effect of the latest cause that touched the object or one of its owners, unless that has settled.

use std::{
    collections::{HashMap, VecDeque},
    time::Duration,
};

use skep_api::Time;
use skep_proto::{ChangesResponse, HistoryGap, ObjectRef, RecordedChange};

use crate::{
    change_kind::ChangeKind,
    diff::{differences, shortened},
    record::{ChangeEntry, Record, Subject},
};

/// A cause without an effect for this long has no further ones.
const SETTLED_AFTER: Duration = Duration::from_secs(300);

const FIELDS_MAX: usize = 40;
const EFFECTS_MAX: usize = 100;

/// Selects changes.
#[derive(Clone, Debug)]
pub struct Query {
    /// The start of the period.
    pub since: Time,
    /// Its end, inclusive.
    pub until: Time,
    /// Selects objects, with their dependents. `kind` is spelt as in documents; empty fields match everything.
    pub of: ObjectRef,
    /// The most causes; the newest are kept.
    pub limit: usize,
}

/// The objects of a resource in a namespace: the unit of authorization.
#[derive(Clone, Copy, Debug)]
pub struct Scope<'a> {
    /// The API group; empty for the core group.
    pub group: &'a str,
    /// Such as `pods`.
    pub resource: &'a str,
    /// Empty for cluster-scoped resources.
    pub namespace: &'a str,
}

pub(crate) struct Timeline<'a> {
    query: &'a Query,
    causes: VecDeque<Cause>,
    /// Causes dropped from the front; also the serial number of the first one kept.
    omitted: usize,
    /// By uid, the serial number of the latest cause that touched the object.
    touched: HashMap<String, usize>,
}

struct Cause {
    change: RecordedChange,
    last_effect: Time,
}

impl Query {
    fn selects(&self, subject: &Subject) -> bool {
        let fits = |wanted: &str, found: &str| wanted.is_empty() || wanted == found;
        fits(&self.of.kind, &subject.kind)
            && fits(&self.of.name, &subject.name)
            && fits(&self.of.namespace, &subject.namespace)
    }
}

impl<'a> Timeline<'a> {
    pub(crate) fn new(query: &'a Query) -> Self {
        Self {
            query,
            causes: VecDeque::new(),
            omitted: 0,
            touched: HashMap::new(),
        }
    }

    pub(crate) fn add(&mut self, record: &Record, may_list: &mut impl FnMut(Scope<'_>) -> bool) {
        let Some(entry) = &record.entry else { return };
        let time = record.mark.time;
        let cause = self.cause_of(entry, time);
        let selected = cause.is_some() || entry.lineage().any(|subject| self.query.selects(subject));
        let scope = Scope {
            group: &entry.group,
            resource: &entry.resource,
            namespace: &entry.namespace,
        };
        if !selected || !may_list(scope) {
            return;
        }
        match (described(record, entry), cause) {
            (Some(change), Some(serial)) => self.add_effect(serial, change, entry, time),
            (Some(change), None) => self.add_cause(change, entry, time),
            (None, _) => {}
        }
    }

    pub(crate) fn finish(self, gaps: Vec<HistoryGap>) -> ChangesResponse {
        ChangesResponse {
            changes: self.causes.into_iter().map(|cause| cause.change).collect(),
            omitted: self.omitted as u64,
            gaps,
        }
    }

    fn cause_of(&self, entry: &ChangeEntry, time: Time) -> Option<usize> {
        if !entry.user.is_empty()
            || (matches!(entry.change_kind, ChangeKind::Changed(_)) && entry.owners.is_empty())
        {
            return None;
        }
        let serial = *entry
            .lineage()
            .filter_map(|subject| self.touched.get(&subject.uid))
            .max()?;
        let cause = self.causes.get(serial.checked_sub(self.omitted)?)?;
        (time.since(cause.last_effect) < SETTLED_AFTER).then_some(serial)
    }

    fn add_effect(&mut self, serial: usize, change: RecordedChange, entry: &ChangeEntry, time: Time) {
        self.touch(&entry.subject, serial);
        let cause = &mut self.causes[serial - self.omitted];
        cause.last_effect = time;
        if cause.change.effects.len() < EFFECTS_MAX {
            cause.change.effects.push(change);
        } else {
            cause.change.effects_omitted += 1;
        }
    }

    fn add_cause(&mut self, change: RecordedChange, entry: &ChangeEntry, time: Time) {
        let serial = self.omitted + self.causes.len();
        self.touch(&entry.subject, serial);
        // Through the owner, the replacement of a deleted pod is found.
        if let (ChangeKind::Deleted, Some(owner)) = (&entry.change_kind, entry.owners.first()) {
            self.touch(owner, serial);
        }
        self.causes.push_back(Cause {
            change,
            last_effect: time,
        });
        if self.causes.len() > self.query.limit {
            self.causes.pop_front();
            self.omitted += 1;
        }
    }

    fn touch(&mut self, subject: &Subject, serial: usize) {
        // An Event need not name the uid of its object.
        if !subject.uid.is_empty() {
            self.touched.insert(subject.uid.clone(), serial);
        }
    }
}

/// `None` for an update that changed only the status or bookkeeping.
fn described(record: &Record, entry: &ChangeEntry) -> Option<RecordedChange> {
    let (summary, mut fields) = match &entry.change_kind {
        ChangeKind::Created => ("created", Vec::new()),
        ChangeKind::Deleted => ("deleted", Vec::new()),
        ChangeKind::Observed(text) => (text.as_str(), Vec::new()),
        ChangeKind::Changed(before) => {
            let fields = differences(before, record.document.as_ref()?);
            (!fields.is_empty()).then_some(("changed", fields))?
        }
    };
    let fields_omitted = fields.len().saturating_sub(FIELDS_MAX) as u64;
    fields.truncate(FIELDS_MAX);
    Some(RecordedChange {
        time_millis: record.mark.time.as_millis(),
        r#ref: Some(ObjectRef {
            kind: entry.subject.kind.clone(),
            namespace: entry.subject.namespace.clone(),
            name: entry.subject.name.clone(),
        }),
        summary: shortened(summary.to_owned()),
        user: entry.user.clone(),
        manager: entry.manager.clone(),
        fields,
        fields_omitted,
        ..RecordedChange::default()
    })
}
