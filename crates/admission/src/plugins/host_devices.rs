//! Refuses a pod that requests a HostDevice which is not for its namespace. The agent checks again, as the pod may come first.

use skep_api::{FieldError, HostDevice, Kind, ObjectKey, Pod, Reason};

use crate::review::Review;

pub(crate) fn admit(review: &mut Review<'_>, pod: &mut Pod) {
    let state = review.state;
    if state.count(Kind::HostDevice) == 0 {
        return;
    }
    for (resource, _) in pod.requests().into_iter().filter(|(_, amount)| !amount.is_zero()) {
        let name = resource.strip_prefix(HostDevice::RESOURCE_PREFIX);
        let device = name.and_then(|name| state.get::<HostDevice>(&ObjectKey::cluster(name)));
        if let Some(why) = device.and_then(|device| device.refusal(&pod.metadata.namespace)) {
            let field = format!("spec.containers[*].resources.limits[{resource}]");
            review
                .errors
                .push(FieldError::new(&field, Reason::Forbidden, why));
        }
    }
}
