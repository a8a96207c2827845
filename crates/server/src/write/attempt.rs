//! [`Attempt`]: one edit on one state, in the order of Kubernetes: decoding, field management, the steps of admission.

use serde_json::Value;
use skep_access::Attributes;
use skep_api::{
    Object, OperationType,
    admit::{Decoded, Validation},
    merge::managed::{self, FieldManager, ManagedFieldsEntry},
};
use skep_proto::request::Target;
use skep_state::{Change, Precondition, State, Verb};

use super::{
    admission, application_record, carry_over,
    converted::Converted,
    edit::{Edit, Edited, Ownership},
    editor::Editor,
    embedded_metadata, formerly_dropped, normalize, restored,
    steps::Admission,
    view::{View, check_subresource},
};
use crate::{
    clock::now,
    dynamic_admission::{Chain, Request},
    failure::Failure,
};

/// The field manager of clients that name none.
const UNKNOWN_MANAGER: &str = "unknown";

/// An edit of the version of an object that one state has.
pub(super) struct Attempt<'a> {
    editor: &'a Editor<'a>,
    edit: &'a Edit,
    view: View<'a>,
    webhooks: Option<Chain<'a>>,
    converted: Option<&'a Converted<'a>>,
}

/// An admitted change, and warnings for its author.
pub(super) struct Prepared {
    pub change: Change,
    pub warnings: Vec<String>,
}

impl<'a> Attempt<'a> {
    pub(super) fn new(
        editor: &'a Editor<'a>,
        state: &'a State,
        target: &'a Target,
        edit: &'a Edit,
        converted: Option<&'a Converted<'a>>,
    ) -> Result<Self, Failure> {
        let kind = target.kind;
        let key = &target.key;
        if let Some(subresource) = target.subresource {
            check_subresource(state, kind, subresource)?;
        }
        let live = match edit {
            Edit::Create(_) => None,
            _ if edit.is_apply() && target.subresource.is_none() && state.object(kind, key).is_none() => {
                editor
                    .writer
                    .authorizer
                    .authorize(editor.caller, &Attributes::object("create", kind, key))?;
                None
            }
            _ => Some(&**admission::live(state, editor.caller, kind, key)?),
        };
        let live = live.map(|live| converted.and_then(Converted::shown).unwrap_or(live));
        let view = View::new(state, target, live);
        let operation = if live.is_some() {
            OperationType::Update
        } else {
            OperationType::Create
        };
        let request = Request {
            version: view.version(),
            subresource: view.subresource(),
            dry_run: editor.commit.dry_run,
            trail: editor.caller.trail.as_deref(),
            ..Request::new(operation, kind, key, &editor.caller.user)
        };
        let old = || view.encode_live().unwrap_or_default();
        let webhooks = Chain::of(&editor.writer.streams, state, request, old);
        Ok(Self {
            editor,
            edit,
            view,
            webhooks,
            converted,
        })
    }

    pub(super) fn has_webhooks(&self) -> bool {
        self.webhooks.is_some()
    }

    pub(super) async fn prepare(mut self) -> Result<Prepared, Failure> {
        let Edited {
            mut document,
            ownership,
            warnings,
        } = self
            .edit
            .carry_out(&self.view, self.manager(), self.editor.validation)?;
        // A manifest that was checked by itself has had its errors and warnings.
        let validation = if warnings.is_some() {
            Validation::Ignore
        } else {
            self.editor.validation
        };
        let was_stored =
            self.view.live.is_some() || self.manager().name == skep_volume_backup::objects::MANAGER;
        let schema = self.view.schema().filter(|_| was_stored);
        let dropped = schema.map_or_else(Vec::new, |schema| {
            embedded_metadata::drop_unknown(schema, &mut document)
        });
        let saved = restored::Saved::of(self.editor, &self.view, &document);
        let decoded = self.decode(document, validation).await?;
        let mut new = decoded.object;
        let mut of_result = decoded.warnings;
        of_result.retain(|text| warnings.is_none() || formerly_dropped::is_warning(text));
        let mut warnings = [warnings.unwrap_or_default(), dropped, of_result].concat();
        if let Some(live) = self
            .view
            .live
            .filter(|_| self.edit.is_apply() && self.view.target.subresource.is_none())
        {
            carry_over::after_apply(self.view.state, live, &mut new);
        }
        if let Object::Application(new) = &mut new
            && self.view.target.subresource.is_none()
        {
            application_record::keep(self.edit, self.manager().name, self.view.live, new);
        }
        let managers = self.managers(ownership, &new)?;
        let admission = Admission::new(self.editor, self.edit, &self.view, self.webhooks.take(), managers);
        warnings.extend(admission.run(&mut new).await?);
        match self.view.live {
            None => restored::complete(self.view.state, saved, &mut new),
            Some(live) if self.converted.is_none() => self.view.keep_stored_fields(live, &mut new),
            Some(_) => {}
        }
        let change = match self.converted {
            Some(converted) => converted.change(&new, self.view.live.is_none()).await?,
            None => self.change(new),
        };
        Ok(Prepared { change, warnings })
    }

    fn manager(&self) -> FieldManager<'a> {
        FieldManager {
            name: match self.editor.commit.author.manager.as_str() {
                "" => UNKNOWN_MANAGER,
                name => name,
            },
            subresource: self.view.subresource(),
            kind: self.view.target.kind,
            schema: self.view.schema(),
            now: now(),
        }
    }

    /// Webhooks normally see a document with its defaults. One that is invalid they see as it is: they may complete it.
    async fn decode(&mut self, mut document: Value, validation: Validation) -> Result<Decoded, Failure> {
        let Some(webhooks) = &mut self.webhooks else {
            return self.view.decode(document, validation);
        };
        let decoded = self.view.decode(document.clone(), validation);
        // Its faults may be the author's, so a policy is not blamed for them.
        if matches!(decoded, Err(Failure::Invalid { .. })) && webhooks.mutate(&mut document, &Ok).await? {
            return self.view.decode(document, validation);
        }
        decoded
    }

    /// The new `managedFields`.
    fn managers(&self, ownership: Ownership<'_>, new: &Object) -> Result<Vec<ManagedFieldsEntry>, Failure> {
        if self.view.state.format() < managed::SINCE {
            return Ok(Vec::new());
        }
        let before = self.view.before.as_ref();
        let after = || self.view.content(new);
        let entries = match ownership {
            Ownership::Update(entries) => self.manager().update(entries, before, &after()),
            Ownership::Apply(apply, force) => apply.finish(before, after, force).map_err(|conflicts| {
                Failure::ApplyConflict(new.kind(), new.key(), conflicts.to_string(), conflicts.causes())
            })?,
        };
        managed::check_size(&entries).map_err(|cause| self.view.invalid(cause))?;
        Ok(entries)
    }

    fn change(&self, mut new: Object) -> Change {
        let Some(live) = self.view.live else {
            normalize::set_initial_conditions(&mut new, now());
            return Change::create(new);
        };
        if !self.view.is_status() {
            return Change::update(new);
        }
        let metadata = self.view.is_status_with_metadata(&new).then(|| new.clone());
        let managers = std::mem::take(&mut new.meta_mut().managed_fields);
        let mut status = new.only_status();
        status.meta_mut().managed_fields = managers;
        let status = Change {
            only_if: Precondition::of(live),
            verb: Verb::UpdateStatus(Box::new(status)),
        };
        match metadata {
            // The update comes last, as it may remove the last finalizer and with it the object.
            Some(new) => Change::new(Verb::All(vec![status, Change::new(Verb::Update(Box::new(new)))])),
            None => status,
        }
    }
}
