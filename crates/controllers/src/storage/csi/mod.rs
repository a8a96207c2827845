//! The control plane's part for CSI drivers. Their sidecars do the work, and talk to these controllers through objects.

mod attachments;
pub(super) mod expansion;
mod nodes;
pub(super) mod placement;
pub(super) mod snapshot;

use serde_json::Value;
use skep_api::{CustomObject, Kind, Object, ObjectKey, ObjectMeta, csi::DriverSpec};
use skep_state::State;

pub(crate) use self::{attachments::AttachmentController, nodes::CsiNodeController};

fn driver_spec(state: &State, driver: &str) -> DriverSpec {
    let object = state.object(Kind::CSIDriver, &ObjectKey::cluster(driver));
    DriverSpec::of(object.map(AsRef::as_ref))
}

/// An object of a kind that is kept as JSON.
fn custom(kind: Kind, metadata: ObjectMeta, fields: Value) -> Object {
    let Value::Object(fields) = fields else {
        unreachable!("callers write a mapping");
    };
    CustomObject {
        kind,
        metadata,
        fields,
    }
    .into()
}
