//! [`Edit`]: the forms in which a client states the new version of an object.

use serde_json::{Value, json};
use skep_api::{
    FieldError, Reason,
    admit::Validation,
    merge::{
        self, json_patch, last_applied,
        managed::{self, Apply, FieldManager, ManagedFieldsEntry},
    },
};
use skep_proto::request::{PatchType, Subresource};

use super::{admission, scale, strategy, view::View};
use crate::failure::Failure;

/// The content of a write request.
pub(crate) enum Edit {
    Create(Value),
    Replace(Value),
    Patch(PatchType, Value),
    /// `skep apply`: a three-way merge of the last applied, the live and this document.
    ThreeWay(Value),
}

/// The document that an edit leads to.
pub(super) struct Edited<'a> {
    pub document: Value,
    pub ownership: Ownership<'a>,
    /// Set if the client's manifest was checked by itself.
    pub warnings: Option<Vec<String>>,
}

/// How the write is recorded in `managedFields`.
pub(super) enum Ownership<'a> {
    /// By what it changes, starting from these entries.
    Update(Vec<ManagedFieldsEntry>),
    /// By what its manifest states; true to force conflicts.
    Apply(Apply<'a>, bool),
}

impl Edit {
    pub(super) fn is_server_side(&self) -> bool {
        matches!(self, Self::Patch(PatchType::Apply { .. }, _))
    }

    pub(super) fn is_apply(&self) -> bool {
        self.is_server_side() || matches!(self, Self::ThreeWay(_))
    }

    pub(super) fn carry_out<'a>(
        &self,
        view: &View<'a>,
        manager: FieldManager<'a>,
        validation: Validation,
    ) -> Result<Edited<'a>, Failure> {
        if self.is_apply() && view.target.key.name.is_empty() {
            return Err(Failure::BadRequest(
                "metadata.name: an object is applied by its name".to_owned(),
            ));
        }
        let kind = view.target.kind;
        let mut document = match self {
            Self::Create(document) => document.clone(),
            Self::Replace(document) if view.is_scale() => scale::with_zero(view.addressed(document.clone())?),
            Self::Replace(document) => view.addressed(document.clone())?,
            Self::ThreeWay(manifest) => return three_way(view, manifest.clone(), validation),
            Self::Patch(PatchType::Json, patch) => patched(view, |mut before| {
                json_patch::apply(&mut before, patch)
                    .map(|()| before)
                    .map_err(|why| {
                        view.invalid(FieldError::new(
                            "patch",
                            Reason::Invalid,
                            format!("cannot be applied: {why}"),
                        ))
                    })
            })?,
            Self::Patch(_, patch) if !patch.is_object() => {
                return Err(Failure::BadRequest("patch: must be a mapping".to_owned()));
            }
            Self::Patch(PatchType::Merge, patch) => {
                patched(view, |before| Ok(merge::merge_patch(&before, patch)))?
            }
            Self::Patch(PatchType::Strategic, patch) => patched(view, |before| {
                merge::strategic(&before, patch, kind)
                    .map_err(|why| Failure::BadRequest(format!("the patch cannot be applied: {why}")))
            })?,
            Self::Patch(PatchType::Apply { force }, manifest) => {
                return server_side(view, manager, manifest, *force);
            }
        };
        view.check_preconditions(&document)?;
        let may_state_managers = view.live.is_some() && view.target.subresource.is_none();
        let stated = managed::take_stated(&mut document).filter(|_| may_state_managers);
        Ok(Edited {
            document,
            ownership: Ownership::Update(stated.unwrap_or_else(|| view.managers())),
            warnings: None,
        })
    }
}

fn patched(view: &View<'_>, patch: impl FnOnce(Value) -> Result<Value, Failure>) -> Result<Value, Failure> {
    let mut before = view.encode_live()?;
    if let Some(conversion) = view.target.conversion {
        (conversion.to_client)(&mut before);
    }
    let mut after = patch(before)?;
    // Ansible's patch of a Scale names the kind of the workload.
    if view.is_scale() && after["kind"] == view.target.kind.as_str() {
        after["kind"] = Value::Null;
    }
    view.addressed(after)
}

fn three_way<'a>(
    view: &View<'a>,
    mut manifest: Value,
    validation: Validation,
) -> Result<Edited<'a>, Failure> {
    let kind = view.target.kind;
    view.check_preconditions(&manifest)?;
    managed::take_stated(&mut manifest);
    let mut document = manifest.clone();
    let mut warnings = None;
    if let Some(live) = &view.before {
        let last = last_applied::of(live);
        // The manifest of a custom object may lack required fields that a webhook fills in.
        if !kind.is_custom() {
            let mut found = admission::admit(
                view.state,
                view.without_status(manifest.clone()),
                None,
                validation,
            )?
            .warnings;
            found.extend(last_applied::unknown_origin(last.as_ref(), live, &manifest));
            warnings = Some(found);
        }
        // A manifest that drops its last annotation does not drop those of others.
        last_applied::annotations(&mut document);
        document = merge::three_way(last.as_ref(), live, &document, kind);
    }
    let live = view.before.as_ref().unwrap_or(&Value::Null);
    last_applied::record(
        &mut document,
        live,
        &manifest,
        view.state.format() >= managed::SINCE,
    );
    Ok(Edited {
        document,
        ownership: Ownership::Update(view.managers()),
        warnings,
    })
}

fn server_side<'a>(
    view: &View<'a>,
    manager: FieldManager<'a>,
    manifest: &Value,
    force: bool,
) -> Result<Edited<'a>, Failure> {
    if view.state.format() < managed::SINCE {
        let message = format!(
            "server-side apply needs all servers at format {}: upgrade them, or apply client-side",
            managed::SINCE
        );
        return Err(view.invalid(FieldError::new("", Reason::NotSupported, message)));
    }
    if manifest["metadata"]["managedFields"]
        .as_array()
        .is_some_and(|entries| !entries.is_empty())
    {
        return Err(Failure::BadRequest(
            "metadata.managedFields: must be left out of a server-side apply".to_owned(),
        ));
    }
    let manifest = view.addressed(manifest.clone())?;
    view.check_preconditions(&manifest)?;
    let (stated, scale) = match view.target.subresource {
        Some(Subresource::Scale) => (
            crate::scale::as_patch(view.state, view.target.kind, &manifest["spec"]["replicas"])?,
            Some(merge::merge_patch(&view.encode_live()?, &manifest)),
        ),
        _ if view.is_status() => {
            let status = manifest.get("status");
            let mut stated = status.map_or_else(|| json!({}), |status| json!({ "status": status }));
            strategy::copy_metadata_of_status(view.target.kind, &manifest, &mut stated);
            (stated, None)
        }
        _ => (view.without_status(manifest), None),
    };
    let live = view.before.as_ref().unwrap_or(&Value::Null);
    let (merged, apply) = manager
        .apply(view.managers(), live, &stated)
        .map_err(|cause| view.invalid(cause))?;
    Ok(Edited {
        document: scale.unwrap_or(merged),
        ownership: Ownership::Apply(apply, force),
        warnings: None,
    })
}
