//! Leaves out the manifests that a mark of Helm, Flux or Argo CD keeps from being applied.

use serde_json::Value;
use skep_api::{Application, ApplicationSource, Kind, merge::LAST_APPLIED};
use skep_client::{Context, Header};
use skep_deploy_plan::{
    marks::against_creation,
    sync_order::{self, ARGO_WAVE},
};
use skep_deploy_render::object_name;
use skep_image_registry::digest_of;

/// Drops the manifests that are not meant for a release, with a warning for each, and makes the others fit to be applied.
pub(crate) fn retain_released(ctx: &Context, manifests: &mut Vec<Value>) {
    manifests.retain_mut(|manifest| {
        generate_name(manifest);
        if sync_order::is_of(manifest, Kind::Application) {
            strip_record(manifest);
        }
        let mark = against_creation(manifest);
        if let Some(mark) = mark {
            ctx.warn(format_args!(
                "{} is not applied: it has {mark}",
                object_name(manifest)
            ));
        } else if let Some(wave) = Header::of(manifest).annotation(ARGO_WAVE)
            && wave.parse::<i64>().is_err()
        {
            ctx.warn(format_args!(
                "{ARGO_WAVE} of {} is ignored: {wave:?} is no integer",
                object_name(manifest)
            ));
        }
        mark.is_none()
    });
}

/// Reduces an Application to the fields that people write, as its manifest may be the output of `get -o yaml`.
fn strip_record(app: &mut Value) {
    let recorded: [(&str, &[&str]); 5] = [
        ("", &["status"]),
        ("/spec", &["origin", "releases", "objects", "charts"]),
        (
            "/metadata",
            &[
                "uid",
                "resourceVersion",
                "generation",
                "creationTimestamp",
                "managedFields",
            ],
        ),
        ("/metadata/annotations", &Application::RECORD_ANNOTATIONS),
        (
            "/metadata/annotations",
            &[LAST_APPLIED, ApplicationSource::SYNC, ApplicationSource::CHECK],
        ),
    ];
    for (pointer, names) in recorded {
        if let Some(Value::Object(fields)) = app.pointer_mut(pointer) {
            fields.retain(|name, _| !names.contains(&name.as_str()));
        }
    }
    // Else self-healing would resume a child in the middle of its rollback.
    if let Some(Value::Object(source)) = app.pointer_mut("/spec/source") {
        source.retain(|name, value| name != "suspend" || *value != false);
    }
}

/// Names a hook that has only `generateName`.
pub(crate) fn generate_name(manifest: &mut Value) {
    sync_order::generate_name(manifest, |bytes| digest_of(bytes).hex());
}
