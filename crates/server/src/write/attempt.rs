//! [`Attempt`]: the admission of one edit on one state, in the order of Kubernetes: decoding, field management, mutating
//! webhooks, the cluster's own rules, validating webhooks.

use serde_json::Value;
use skep_access::Attributes;
use skep_admission::plugins::mutual_tls;
use skep_api::{
    Kind, Object, OperationType,
    admit::{Decoded, Validation},
    merge::managed::{self, FieldManager, ManagedFieldsEntry},
};
use skep_proto::request::{Subresource, Target};
use skep_state::{Change, Precondition, State, Verb};

use super::{
    admission, carry_over,
    converted::Converted,
    edit::{Edit, Edited, Ownership},
    editor::Editor,
    expressions, privileges, reserved, strategy,
    view::{View, check_subresource},
};
use crate::{
    clock::now,
    dynamic_admission::{Chain, Request},
    failure::Failure,
    image_policy, pod_security,
    stamp::stamp,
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
            document,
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
        let decoded = self.decode(document, validation).await?;
        let mut new = decoded.object;
        let mut warnings = warnings.unwrap_or(decoded.warnings);
        if let Some(live) = self
            .view
            .live
            .filter(|_| self.edit.is_apply() && self.view.target.subresource.is_none())
        {
            carry_over::after_apply(self.view.state, live, &mut new);
        }
        let managers = self.managers(ownership, &new)?;
        warnings.extend(self.mutate(&mut new).await?);
        new.meta_mut().managed_fields = managers;
        warnings.extend(self.apply_policies(&mut new).await?);
        if let Some(webhooks) = self.webhooks.take() {
            warnings.extend(webhooks.validate(&self.view.encode(&new)?).await?);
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
        if matches!(decoded, Err(Failure::Invalid { .. })) && webhooks.mutate(&mut document).await? {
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
        let after = self.view.document(new);
        let entries = match ownership {
            Ownership::Update(entries) => self.manager().update(entries, before, &after),
            Ownership::Apply(apply, force) => apply.finish(before, &after, force).map_err(|conflicts| {
                Failure::ApplyConflict(new.kind(), new.key(), conflicts.to_string(), conflicts.causes())
            })?,
        };
        managed::check_size(&entries).map_err(|cause| self.view.invalid(cause))?;
        Ok(entries)
    }

    /// Returns warnings about the fields that webhooks have added.
    async fn mutate(&mut self, new: &mut Object) -> Result<Vec<String>, Failure> {
        let Some(webhooks) = &mut self.webhooks else {
            return Ok(Vec::new());
        };
        let mut shown = new.clone();
        let settings = &self.editor.writer.replica.settings;
        // Sidecar injectors look for what the cluster's own rules add. Violations count only after the webhooks.
        if self.view.live.is_none()
            && admission::complete_new(self.view.state, self.editor.caller, settings, &mut shown).is_err()
        {
            shown = new.clone();
        }
        let mut document = self.view.encode(&shown)?;
        if !webhooks.mutate(&mut document).await? {
            return Ok(Vec::new());
        }
        let decoded = self
            .view
            .decode(document, Validation::Warn)
            .map_err(blame_webhooks)?;
        *new = decoded.object;
        Ok(decoded.warnings)
    }

    /// Image policies come last: a request that is refused anyway asks no registry.
    async fn apply_policies(&self, new: &mut Object) -> Result<Vec<String>, Failure> {
        let View { state, live, .. } = &self.view;
        let Editor { writer, caller, .. } = self.editor;
        mutual_tls::check_namespace(state, new)
            .map_err(|why| Failure::Forbidden(Kind::Namespace, new.key(), why))?;
        image_policy::keep_pins(state, *live, new);
        let mut warnings = Vec::from_iter(pod_security::check_update(state, caller, *live, new)?);
        let admitted = self.apply_rules(new);
        pod_security::annotate(state, caller, new);
        warnings.extend(admitted?);
        warnings.extend(expressions::admit(&self.view, new)?);
        if self.view.target.subresource.is_none() || self.is_status_with_metadata(new) {
            warnings.extend(privileges::check(&writer.membership, state, caller, *live, new)?);
        }
        warnings.extend(image_policy::admit(&writer.images, state, *live, new).await?);
        Ok(warnings)
    }

    fn apply_rules(&self, new: &mut Object) -> Result<Vec<String>, Failure> {
        let View {
            state, live, target, ..
        } = self.view;
        skep_access::admit(state, self.editor.caller, self.view.subresource(), live, new)
            .map_err(|why| Failure::Forbidden(target.kind, target.key.clone(), why))?;
        let Some(live) = live else {
            if self.edit.is_server_side() {
                admission::check_applied_anew(new)?;
            }
            admission::check_new(new)?;
            let warnings = admission::complete_new(
                state,
                self.editor.caller,
                &self.editor.writer.replica.settings,
                new,
            )?;
            let meta = new.meta_mut();
            (meta.uid, meta.creation_timestamp) = Default::default();
            stamp(meta, now());
            return Ok(warnings);
        };
        managed::keep_times(live, new);
        if !matches!(target.subresource, None | Some(Subresource::Scale))
            && !self.is_status_with_metadata(new)
        {
            return reserved::check_update(live, new).map(|()| Vec::new());
        }
        admission::check_update(live, new)?;
        admission::outlook(state, new)
    }

    fn change(&self, mut new: Object) -> Change {
        let Some(live) = self.view.live else {
            return Change::create(new);
        };
        if !self.view.is_status() {
            return Change::update(new);
        }
        let metadata = self.is_status_with_metadata(&new).then(|| new.clone());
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

    fn is_status_with_metadata(&self, new: &Object) -> bool {
        let differs = |live: &Object| strategy::differs_in_metadata(live.meta(), new.meta());
        self.view.is_status() && self.view.live.is_some_and(differs)
    }
}

/// The author would look for the errors in the manifest in vain.
fn blame_webhooks(mut failure: Failure) -> Failure {
    if let Failure::Invalid { causes, .. } = &mut failure {
        for cause in causes {
            cause
                .message
                .push_str(" (after the changes of a mutating webhook)");
        }
    }
    failure
}
