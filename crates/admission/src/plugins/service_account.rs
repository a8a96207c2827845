//! Gives a pod the settings of its service account.

use skep_api::{FieldError, Kind, ObjectKey, Pod, Reason, ServiceAccount};
use skep_state::State;

use crate::{review::Review, well_known::ADDITIONS_SINCE};

/// Names the account in the pod. Only `default` need not exist yet: it follows its namespace by a moment.
fn resolve(state: &State, pod: &mut Pod) -> Option<FieldError> {
    if state.format() < Kind::ServiceAccount.since() {
        return None;
    }
    let key = ObjectKey::new(&pod.metadata.namespace, pod.spec.account_name());
    if pod.spec.service_account_name.is_empty() {
        pod.spec.service_account_name.clone_from(&key.name);
    }
    if state.format() >= ADDITIONS_SINCE {
        pod.spec.service_account.clone_from(&key.name);
    }
    let Some(account) = state.get::<ServiceAccount>(&key) else {
        let ObjectKey { namespace, name } = key;
        return (name != ServiceAccount::DEFAULT).then(|| {
            let remedy = format!("skep create serviceaccount {name} -n {namespace}");
            let message = format!("serviceaccount \"{name}\" not found: `{remedy}` creates it");
            FieldError::new("spec.serviceAccountName", Reason::Forbidden, message)
        });
    };
    if account.automount_service_account_token == Some(false) {
        pod.spec.automount_service_account_token.get_or_insert(false);
    }
    if pod.spec.image_pull_secrets.is_empty() && !account.image_pull_secrets.is_empty() {
        pod.spec
            .image_pull_secrets
            .clone_from(&account.image_pull_secrets);
    }
    None
}

/// Refuses a pod whose account does not exist.
pub(crate) fn admit(review: &mut Review<'_>, pod: &mut Pod) {
    review.errors.extend(resolve(review.state, pod));
}
