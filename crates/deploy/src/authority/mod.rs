//! Keeps a command within the rights of those who have written the records that it acts on.
//!
//! Whoever may write a namespace's Secrets can alter the releases there. So a command lists the changes that it takes from a record, and
//! an `Audit` has the server try them as the record's author. Those that the author could not make need the user's [`Consent`].

mod consent;
mod helm;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_api::{Application, ApplicationSpec, Kind};
use skep_client::{Context, Header, ResourceId, errors, reads};

pub use self::{
    consent::Consent,
    helm::{HelmVerb, check_helm, disown_last_revision},
};
pub(crate) use self::{
    consent::Objection,
    helm::{audit_helm, with_ownership},
};
use crate::app::entry;

/// The most changes of one review, and their size: a request has at most 4 MiB.
pub(crate) const CHANGES_MAX: usize = 500;
const BYTES_MAX: usize = 1 << 20;

/// A record as a command has read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RecordRef {
    kind: &'static str,
    namespace: String,
    name: String,
    resource_version: String,
    is_pointer: bool,
}

/// A change that a command takes from a record.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Intent {
    action: Action,
    object: Value,
    /// For an object that states none.
    namespace: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum Action {
    /// Creates or changes the object.
    Apply,
    /// As `Apply`, and passes also if nothing would change. Only for an object that the application lists already.
    Keep,
    Delete,
    /// Lists the object in an application, or writes it in a way that has no dry run.
    Access,
}

/// The server's verdict on records.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Verdict {
    /// Those of the records' authors who may do less than the user.
    pub authors: Vec<String>,
    /// The only one of them, if the user may impersonate it.
    pub act_as: Option<Author>,
    /// True if a record names no author, so that `authors` has those who may change it.
    has_unknown_author: bool,
    refusals: Vec<Refusal>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Author {
    pub username: String,
    pub groups: Vec<String>,
}

#[derive(Clone, Debug, Deserialize)]
struct Refusal {
    index: usize,
    why: String,
}

/// Collects the objections to one step of a command.
pub(crate) struct Audit<'a> {
    ctx: &'a Context,
    consent: Consent,
    objections: Vec<Objection>,
}

impl RecordRef {
    pub(crate) fn of_secret(secret: &Value) -> Self {
        let header = Header::of(secret);
        Self {
            kind: Kind::Secret.as_str(),
            namespace: header.namespace().to_owned(),
            name: header.name().to_owned(),
            resource_version: header.resource_version().to_owned(),
            is_pointer: false,
        }
    }

    pub(crate) fn is_pointer(&self) -> bool {
        self.is_pointer
    }

    /// The lists of an application's children and Helm releases.
    pub(crate) fn of_application(app: &Application) -> Self {
        Self {
            kind: Kind::Application.as_str(),
            namespace: app.metadata.namespace.clone(),
            name: app.metadata.name.clone(),
            resource_version: String::new(),
            is_pointer: false,
        }
    }

    /// An application as the record of which release is the last. It counts only if its author is known.
    pub(crate) fn of_history(app: &Application) -> Self {
        Self {
            is_pointer: true,
            ..Self::of_application(app)
        }
    }
}

impl Intent {
    pub(crate) fn new(action: Action, object: Value, namespace: &str) -> Self {
        Self {
            action,
            object,
            namespace: namespace.to_owned(),
        }
    }

    pub(crate) fn of_id(action: Action, id: &ResourceId) -> Self {
        let metadata = json!({ "name": id.name, "namespace": id.namespace });
        let object =
            json!({ "apiVersion": id.kind.api_version(), "kind": id.kind.as_str(), "metadata": metadata });
        Self::new(action, object, &id.namespace)
    }

    /// Applies an object. One that the application lists may stay as it is, whatever the author's rights.
    pub(crate) fn write(object: Value, namespace: &str, listed: &ApplicationSpec) -> Self {
        let action = if is_listed(&object, namespace, listed) {
            Action::Keep
        } else {
            Action::Apply
        };
        Self::new(action, object, namespace)
    }

    /// `None` for an object that the application lists already.
    pub(crate) fn listing(id: &ResourceId, listed: &ApplicationSpec) -> Option<Self> {
        let is_new = listed.position(entry(id).identity()).is_err();
        is_new.then(|| Self::of_id(Action::Access, id))
    }

    pub(crate) fn object(&self) -> &Value {
        &self.object
    }

    fn title(&self) -> String {
        let header = Header::of(&self.object);
        let verb = match self.action {
            Action::Delete => "delete",
            Action::Apply | Action::Keep | Action::Access => "write",
        };
        let place = match header.namespace() {
            "" => String::new(),
            namespace => format!(" in {namespace}"),
        };
        format!("{verb} {}/{}{place}", header.kind().to_lowercase(), header.name())
    }
}

impl Verdict {
    /// Nobody limits a command that has read no record. A server of 1.0 knows no authors.
    pub(crate) async fn of(ctx: &Context, records: &[RecordRef], changes: &[Intent]) -> anyhow::Result<Self> {
        if records.is_empty() {
            return Ok(Self::default());
        }
        let spec = json!({ "records": records, "changes": changes });
        match reads::review(ctx, "RecordReview", spec).await {
            Ok(status) => Ok(serde_json::from_value(status)?),
            Err(error) if is_unknown_review(&error) => Ok(Self::default()),
            Err(error) => Err(error),
        }
    }

    /// True if the records' authors may do all that the user may.
    pub(crate) fn is_trusted(&self) -> bool {
        self.authors.is_empty()
    }

    /// False if an author could not make the change at this position.
    pub(crate) fn allows(&self, index: usize) -> bool {
        self.refusals.iter().all(|refusal| refusal.index != index)
    }
}

impl<'a> Audit<'a> {
    pub(crate) fn new(ctx: &'a Context, consent: Consent) -> Self {
        Self {
            ctx,
            consent,
            objections: Vec::new(),
        }
    }

    /// Objects to the changes that an author of the records could not make.
    pub(crate) async fn check(&mut self, records: &[RecordRef], changes: &[Intent]) -> anyhow::Result<()> {
        if self.is_waived() {
            return Ok(());
        }
        for batch in batches(changes) {
            let verdict = Verdict::of(self.ctx, records, batch).await?;
            for Refusal { index, why } in &verdict.refusals {
                let title = batch.get(*index).map_or_default(Intent::title);
                self.object(&verdict, title, why);
            }
        }
        Ok(())
    }

    /// Objects to a step that cannot be tried as the author.
    pub(crate) fn object(&mut self, verdict: &Verdict, change: String, why: &str) {
        self.objections.push(Objection {
            authors: verdict.authors.clone(),
            is_author_unknown: verdict.has_unknown_author,
            change,
            why: why.to_owned(),
        });
    }

    /// True if the user has consented beforehand, so that nothing needs to be checked.
    pub(crate) fn is_waived(&self) -> bool {
        matches!(self.consent, Consent::Given)
    }

    /// Returns true if the user goes beyond the authors' rights. A dry run only warns.
    ///
    /// # Errors
    /// If there are objections, and the user does not consent.
    pub(crate) fn conclude(self, dry_run: bool) -> anyhow::Result<bool> {
        if self.objections.is_empty() {
            return Ok(self.is_waived());
        }
        self.consent
            .obtain(self.ctx, &self.objections, dry_run)
            .map(|()| true)
    }
}

/// An audit of a single step.
pub(crate) async fn check(
    ctx: &Context,
    consent: Consent,
    records: &[RecordRef],
    changes: &[Intent],
) -> anyhow::Result<()> {
    let mut audit = Audit::new(ctx, consent);
    audit.check(records, changes).await?;
    audit.conclude(false).map(drop)
}

/// True if the application lists the object, which gets this namespace unless it states one or its kind has none.
fn is_listed(object: &Value, namespace: &str, listed: &ApplicationSpec) -> bool {
    let header = Header::of(object);
    let stated = Some(header.namespace()).filter(|stated| !stated.is_empty());
    [stated.unwrap_or(namespace), ""].into_iter().any(|namespace| {
        let identity = (namespace, header.kind(), header.name(), header.group());
        listed.position(identity).is_ok()
    })
}

fn is_unknown_review(error: &anyhow::Error) -> bool {
    errors::one_line(error).contains("kind: unknown variant `RecordReview`")
}

fn batches(mut changes: &[Intent]) -> Vec<&[Intent]> {
    let mut all = Vec::new();
    while !changes.is_empty() {
        let mut bytes = 0;
        let fitting = changes.iter().take(CHANGES_MAX).take_while(|change| {
            bytes += change.object.to_string().len();
            bytes <= BYTES_MAX
        });
        let (batch, rest) = changes.split_at(fitting.count().max(1));
        all.push(batch);
        changes = rest;
    }
    all
}
