//! [`Admission`]: takes one write through [`STEPS`], and carries out the steps that need the server.

use serde_json::Value;
use skep_access::Caller;
use skep_admission::{
    Operation, Review, STEPS, ServerStep, Step,
    plugins::{attachments, mutual_tls},
};
use skep_api::{
    Kind, Object,
    admit::Validation,
    merge::managed::{self, ManagedFieldsEntry},
};
use skep_proto::request::Subresource;

use super::{
    Writer, admission, edit::Edit, editor::Editor, expressions, marks, pod, privileges, reserved, view::View,
};
use crate::{
    clock::now, dynamic_admission::Chain, failure::Failure, image_policy, pod_security, stamp::stamp,
};

/// The admission of a decoded object.
pub(super) struct Admission<'a> {
    writer: &'a Writer,
    caller: &'a Caller,
    edit: &'a Edit,
    view: &'a View<'a>,
    chain: Option<Chain<'a>>,
    managers: Vec<ManagedFieldsEntry>,
    validation: Validation,
    /// The final object, encoded once for validating policies and webhooks.
    document: Option<Value>,
    /// True while a refusal still has to pass [`ServerStep::PodSecurityAudit`].
    audits_refusal: bool,
    /// For an update, [`ServerStep::ObjectValidation`] decides it.
    operation: Operation,
    is_dry_run: bool,
}

impl<'a> Admission<'a> {
    pub(super) fn new(
        editor: &'a Editor<'a>,
        edit: &'a Edit,
        view: &'a View<'a>,
        chain: Option<Chain<'a>>,
        managers: Vec<ManagedFieldsEntry>,
    ) -> Self {
        Self {
            writer: editor.writer,
            caller: editor.caller,
            is_dry_run: editor.commit.dry_run,
            edit,
            view,
            chain,
            managers,
            validation: editor.validation,
            document: None,
            audits_refusal: false,
            operation: view.live.map_or(Operation::Create, |_| Operation::Update),
        }
    }

    /// Returns warnings for the author; those of webhooks and admission policies come last.
    pub(super) async fn run(mut self, new: &mut Object) -> Result<Vec<String>, Failure> {
        let outcome = self.run_steps(new).await;
        if self.audits_refusal {
            pod_security::annotate(self.view.state, self.caller, new);
        }
        let mut warnings = outcome?;
        // In Kubernetes the store refuses this, after all of admission, and so not in a dry run.
        if self.view.live.is_none() && !self.is_dry_run {
            admission::check_unversioned(new)?;
        }
        warnings.extend(self.chain.into_iter().flat_map(Chain::into_warnings));
        Ok(warnings)
    }

    async fn run_steps(&mut self, new: &mut Object) -> Result<Vec<String>, Failure> {
        let mut review = review(self.writer, self.caller, self.view);
        let mut warnings = Vec::new();
        for &step in STEPS {
            let outcome = review.run(step, self.operation, new);
            warnings
                .extend(outcome.map_err(|causes| admission::not_admitted(new.kind(), new.key(), causes))?);
            if let Step::Server(step) = step {
                warnings.extend(self.carry_out(step, new).await?);
            }
        }
        Ok(warnings)
    }

    /// Returns the step's warnings.
    async fn carry_out(&mut self, step: ServerStep, new: &mut Object) -> Result<Vec<String>, Failure> {
        let view = self.view;
        let View {
            state, live, target, ..
        } = *view;
        let writer = self.writer;
        let caller = self.caller;
        match step {
            ServerStep::Marks => return marks::admit(state, caller, live, new),
            ServerStep::MutatingAdmissionWebhook => return self.mutate(new).await,
            ServerStep::ManagedFields => new.meta_mut().managed_fields = std::mem::take(&mut self.managers),
            ServerStep::MutualTls => mutual_tls::check_namespace(state, new)
                .map_err(|why| Failure::Forbidden(Kind::Namespace, new.key(), why))?,
            ServerStep::NetworkAssignment => attachments::keep_assignment(live, new)
                .map_err(|why| Failure::Forbidden(Kind::Pod, new.key(), why))?,
            ServerStep::ImagePins => image_policy::keep_pins(state, live, new),
            ServerStep::PodSecurityUpdate => {
                return pod_security::check_update(state, caller, live, new).map(Vec::from_iter);
            }
            ServerStep::PrivilegeEscalation => {
                self.audits_refusal = true;
                skep_access::admit(state, caller, view.subresource(), live, new)
                    .map_err(|why| Failure::Forbidden(target.kind, target.key.clone(), why))?;
            }
            ServerStep::ObjectValidation => match live {
                Some(live) => self.operation = self.validate_update(live, new)?,
                None => self.validate_new(new)?,
            },
            ServerStep::ObjectIdentity if live.is_none() => {
                let meta = new.meta_mut();
                (meta.uid, meta.creation_timestamp) = Default::default();
                stamp(meta, now());
            }
            ServerStep::PodSecurityAudit => {
                self.audits_refusal = false;
                pod_security::annotate(state, caller, new);
            }
            ServerStep::ValidationRules => return expressions::admit(view, new, self.validation),
            ServerStep::NamespacePrivileges
                if target.subresource.is_none() || view.is_status_with_metadata(new) =>
            {
                let mut warnings = privileges::check(&writer.membership, state, caller, live, new)?;
                if let Object::Custom(custom) = new {
                    privileges::mark_unreviewed(state, caller, live, custom);
                    warnings.extend(skep_server_secrets::operators::warnings(state, custom));
                }
                return Ok(warnings);
            }
            ServerStep::ImagePolicy => return image_policy::admit(&writer.images, state, live, new).await,
            ServerStep::ValidatingAdmissionPolicy => {
                if let Some(chain) = &mut self.chain {
                    chain.enforce_policies(encoded(&mut self.document, view, new)?)?;
                }
            }
            ServerStep::ValidatingAdmissionWebhook => {
                if let Some(chain) = &mut self.chain {
                    let document = encoded(&mut self.document, view, new)?;
                    chain.validate(document).await?;
                }
            }
            ServerStep::ObjectIdentity | ServerStep::NamespacePrivileges => {}
        }
        Ok(Vec::new())
    }

    /// Returns warnings about the fields that webhooks have added.
    async fn mutate(&mut self, new: &mut Object) -> Result<Vec<String>, Failure> {
        let Some(chain) = &mut self.chain else {
            return Ok(Vec::new());
        };
        let mut shown = new.clone();
        // Sidecar injectors look for what the cluster's own rules add. Violations count only after the webhooks.
        if self.view.live.is_none()
            && check_new_pod(new).is_ok()
            && review(self.writer, self.caller, self.view)
                .admit(&mut shown)
                .is_err()
        {
            shown = new.clone();
        }
        let mut document = self.view.encode(&shown)?;
        let view = self.view;
        if !chain
            .mutate(&mut document, &|mutated| view.defaulted(mutated))
            .await?
        {
            return Ok(Vec::new());
        }
        let decoded = self
            .view
            .decode(document, Validation::Warn)
            .map_err(blame_webhooks)?;
        *new = decoded.object;
        Ok(decoded.warnings)
    }

    fn validate_new(&self, new: &mut Object) -> Result<(), Failure> {
        if self.edit.is_server_side() {
            admission::check_applied_anew(new)?;
        }
        admission::check_new(new)?;
        check_new_pod(new)
    }

    /// Returns the operation that the later steps see.
    fn validate_update(&self, live: &Object, new: &mut Object) -> Result<Operation, Failure> {
        managed::keep_times(live, new);
        if !matches!(self.view.target.subresource, None | Some(Subresource::Scale))
            && !self.view.is_status_with_metadata(new)
        {
            return reserved::check_update(live, new).map(|()| Operation::Exempt);
        }
        admission::check_update(live, new)?;
        Ok(match new {
            Object::Pod(_) => Operation::Exempt,
            _ => Operation::Update,
        })
    }
}

fn review<'a>(writer: &Writer, caller: &'a Caller, view: &'a View<'_>) -> Review<'a> {
    let review = skep_admission::review(view.state)
        .with_default_toleration(writer.replica.settings.default_toleration);
    // An exemption of a controller's account from pod security would be one for everybody who may create a workload.
    if caller.is_controller {
        review
    } else {
        review.with_user(&caller.user.name)
    }
}

fn check_new_pod(object: &Object) -> Result<(), Failure> {
    match object {
        Object::Pod(new) => pod::check_new(new),
        _ => Ok(()),
    }
}

/// The object's document, from the cache if an earlier step has encoded it.
fn encoded<'a>(cache: &'a mut Option<Value>, view: &View<'_>, object: &Object) -> Result<&'a Value, Failure> {
    let document = cache.take().map_or_else(|| view.encode(object), Ok)?;
    Ok(cache.insert(document))
}

/// The author would look for the errors in the manifest in vain.
fn blame_webhooks(mut failure: Failure) -> Failure {
    if let Failure::Invalid { causes, .. } = &mut failure {
        for cause in causes {
            cause
                .message
                .push_str(" (after the changes of a mutating webhook or policy)");
        }
    }
    failure
}
