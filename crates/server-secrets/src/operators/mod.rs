//! Acts on the manifests of External Secrets Operator and Sealed Secrets, until those projects' programs run.
//!
//! An object with a field that skep does not implement writes nothing, and its condition names the field.

mod content;
mod entry;
mod external;
mod field;
mod hashes;
mod password;
mod reads;
mod sealed;
mod status;
mod store;
mod target;
pub(crate) mod wakes;

use std::time::Duration;

use skep_api::{
    CustomObject, Kind, Object, ObjectKey, Secret, Time, marks::SYNCED_BY, secret_operators::OperatorKind,
};
use skep_state::{Change, State};
use tokio::task::spawn_blocking;

pub use self::status::report;
use self::{external::External, password::Password, sealed::Sealed, store::Store};
use crate::Sources;

/// The fields of a store without which the Secrets are the same.
const IGNORED_IN_STORES: [&str; 3] = [
    "spec.refreshInterval",
    "spec.retrySettings",
    "spec.provider.aws.secretsManager",
];

/// The result of one sync, before anything is written.
pub struct Plan {
    /// The write of the Secret if that differs, or the problem for the object's condition.
    pub change: Result<Option<Change>, String>,
    /// The time until the next refresh.
    pub again_in: Option<Duration>,
}

/// Reads, generates or decrypts the values of an object, or checks a store.
pub async fn plan(
    sources: &Sources,
    state: &State,
    kind: OperatorKind,
    object: &CustomObject,
    now: Time,
) -> Plan {
    let change = match kind {
        OperatorKind::ExternalSecret => match External::parse(state, object) {
            Ok(external) => return external.plan(sources, now).await,
            Err(problem) => Err(problem),
        },
        OperatorKind::SealedSecret => unseal(state.clone(), object.clone()).await,
        OperatorKind::Password => Ok(None),
        OperatorKind::SecretStore | OperatorKind::ClusterSecretStore => {
            Store::read(state, object, &object.metadata.namespace)
                .and_then(|store| store.missing.map_or(Ok(None), Err))
        }
    };
    Plan {
        change,
        again_in: None,
    }
}

/// Warnings for the author of an object. Nothing is refused, since the real operator may be installed next.
pub fn warnings(state: &State, object: &CustomObject) -> Vec<String> {
    let mut warnings = Vec::new();
    let problem = match state.served_operator_kind(object.kind) {
        None => None,
        Some(OperatorKind::ExternalSecret) => {
            if !["", "Retain"].contains(&object.text("spec.target.deletionPolicy").as_str()) {
                warnings.push("spec.target.deletionPolicy: has no effect: skep keeps the Secret when a provider loses a value".to_owned());
            }
            External::parse(state, object).err()
        }
        Some(OperatorKind::SealedSecret) => Sealed::parse(object).err(),
        Some(OperatorKind::Password) => Password::parse(object).err(),
        Some(OperatorKind::SecretStore | OperatorKind::ClusterSecretStore) => {
            let ignored = IGNORED_IN_STORES
                .iter()
                .filter(|path| object.field(path).is_some());
            warnings
                .extend(ignored.map(|path| format!("{path}: is not implemented by skep, and has no effect")));
            Store::read(state, object, &object.metadata.namespace).err()
        }
    };
    warnings.extend(problem.map(|problem| format!("{problem}; the {} has no effect as it is", object.kind)));
    warnings
}

async fn unseal(state: State, object: CustomObject) -> Result<Option<Change>, String> {
    let opened = spawn_blocking(move || Sealed::parse(&object)?.change(&state)).await;
    opened.map_err(|error| error.to_string())?
}

/// Takes skep's record off the Secret of an object that the real program serves. It would be out of date when skep takes over again.
pub fn withdraw(state: &State, writer: &CustomObject) -> Option<Change> {
    let writes = matches!(
        OperatorKind::of(writer.kind)?,
        OperatorKind::ExternalSecret | OperatorKind::SealedSecret
    );
    let mut secret = state
        .get::<Secret>(&target_key(writer))
        .filter(|_| writes)?
        .clone();
    secret.metadata.annotations.remove(SYNCED_BY)?;
    Some(Change::update(secret))
}

/// A store or a generator.
fn referenced<'a>(state: &'a State, kind: Kind, key: &ObjectKey) -> Result<&'a CustomObject, &'static str> {
    state
        .served_operator_kind(kind)
        .ok_or("is left to the operator, which has taken over")?;
    state
        .object(kind, key)
        .and_then(|object| as_custom(object))
        .ok_or("does not exist")
}

/// The objects of a kind that skep acts on.
fn objects<'a>(state: &'a State, kind: OperatorKind, namespace: Option<&'a str>) -> Vec<&'a CustomObject> {
    if state.served_operator_kind(kind.kind()).is_none() {
        return Vec::new();
    }
    state
        .objects(kind.kind(), namespace)
        .filter_map(|object| as_custom(object))
        .collect()
}

/// The ExternalSecrets and the SealedSecret that name this Secret as their target.
pub(crate) fn writers_of<'a>(state: &'a State, secret: &'a ObjectKey) -> Vec<&'a CustomObject> {
    let mut writers = objects(state, OperatorKind::ExternalSecret, Some(&secret.namespace));
    writers.retain(|writer| target_key(writer) == *secret);
    writers.extend(referenced(state, OperatorKind::SealedSecret.kind(), secret));
    writers
}

fn target_key(writer: &CustomObject) -> ObjectKey {
    match writer.text("spec.target.name").as_str() {
        "" => writer.metadata.key(),
        name => ObjectKey::new(&writer.metadata.namespace, name),
    }
}

fn as_custom(object: &Object) -> Option<&CustomObject> {
    match object {
        Object::Custom(custom) => Some(custom),
        _ => None,
    }
}
