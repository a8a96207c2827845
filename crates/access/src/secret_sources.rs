//! Servers read and write Secrets on behalf of sources and stores, so the authors of these need the same rights themselves.

use serde_json::Value;
use skep_api::{
    CredentialReference, CustomObject, Kind, ObjectKey, SecretSource, secret_operators::OperatorKind,
};
use skep_state::State;

use crate::{Attributes, User, allows};

/// The depth of the deepest reference in a provider, such as `auth.appRole.secretRef`.
const DEPTH_MAX: usize = 3;

/// A right, and the field that needs it.
type Need = (String, Attributes);

/// The author chooses the URL that the credentials are sent to.
pub(crate) fn check_source(state: &State, user: &User, source: &SecretSource) -> Result<(), String> {
    let (field, provider) = if source.spec.aws.is_some() {
        ("aws", "AWS")
    } else {
        ("vault", "Vault")
    };
    let mut secrets = source.spec.credentials().map(CredentialReference::secret);
    match secrets.find(|key| !allows(state, user, &Attributes::object("get", Kind::Secret, key))) {
        Some(key) => Err(format!(
            "spec.{field}: user {:?} cannot get the Secret {key}, which the source would send to {provider}",
            user.name
        )),
        None => Ok(()),
    }
}

/// Checks an object of External Secrets Operator's kinds, while skep acts on these.
pub(crate) fn check_custom(state: &State, user: &User, object: &CustomObject) -> Result<(), String> {
    let needs = match state.served_operator_kind(object.kind) {
        Some(OperatorKind::SecretStore | OperatorKind::ClusterSecretStore) => {
            let provider = object.field("spec.provider").unwrap_or(&Value::Null);
            let of = |name: &str| {
                references(
                    &format!("spec.provider.{name}"),
                    &provider[name],
                    &object.metadata.namespace,
                    DEPTH_MAX,
                )
            };
            [of("vault"), of("aws")].concat()
        }
        Some(OperatorKind::ExternalSecret) => of_target(object),
        _ => Vec::new(),
    };
    match needs.into_iter().find(|(_, need)| !allows(state, user, need)) {
        Some((field, need)) => Err(format!(
            "{field}: user {:?} cannot {} {} {}, which the servers would do for this {}",
            user.name,
            need.verb,
            need.full_resource(),
            ObjectKey::new(&need.namespace, &need.name),
            object.kind
        )),
        None => Ok(()),
    }
}

/// Every mapping with a `name` is a reference. In a ClusterSecretStore, one without a namespace reads from all of them.
fn references(path: &str, value: &Value, namespace: &str, depth: usize) -> Vec<Need> {
    let fields = value.as_object().filter(|_| depth > 0).into_iter().flatten();
    let mut needs =
        Vec::from_iter(fields.flat_map(|(name, inner)| {
            references(&format!("{path}.{name:.40}"), inner, namespace, depth - 1)
        }));
    if let Some(name) = value["name"].as_str() {
        let stated = value["namespace"].as_str().filter(|stated| !stated.is_empty());
        let key = ObjectKey::new(stated.unwrap_or(namespace), name);
        let need = match path.rsplit('.').next() {
            Some("serviceAccountRef") => {
                Attributes::object("create", Kind::ServiceAccount, &key).subresource("token")
            }
            Some("caProvider") if value["type"] == "ConfigMap" => {
                Attributes::object("get", Kind::ConfigMap, &key)
            }
            _ => Attributes::object("get", Kind::Secret, &key),
        };
        needs.push((path.to_owned(), need));
    }
    needs
}

/// A merge changes a Secret that nobody has handed over, and a template copies a ConfigMap.
fn of_target(external: &CustomObject) -> Vec<Need> {
    const POLICY: &str = "spec.target.creationPolicy";
    const TEMPLATES: &str = "spec.target.template.templateFrom";
    let need = |field: &str, verb: &str, kind: Kind, name: &str| {
        let key = ObjectKey::new(&external.metadata.namespace, name);
        (field.to_owned(), Attributes::object(verb, kind, &key))
    };
    let templates = external
        .field(TEMPLATES)
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let config_maps = templates.filter_map(|source| source["configMap"]["name"].as_str());
    let mut needs = Vec::from_iter(config_maps.map(|name| need(TEMPLATES, "get", Kind::ConfigMap, name)));
    if external.text(POLICY).ends_with("Merge") {
        let stated = external.text("spec.target.name");
        let name = if stated.is_empty() {
            &external.metadata.name
        } else {
            &stated
        };
        needs.push(need(POLICY, "update", Kind::Secret, name));
    }
    needs
}
