//! Resolves the kind and the namespace of the documents in manifests.

mod foreign;
mod kinds;

use anyhow::{Context as _, bail};
use serde_json::{Map, Value};
use skep_api::{Kind, autoscaler_v1};

use self::kinds::Kinds;
use crate::{Context, ResourceId};

/// A document of a known kind, with its namespace.
#[derive(Clone, Debug, PartialEq)]
pub struct Document {
    /// The file that it comes from.
    pub origin: String,
    /// The object it describes.
    pub id: ResourceId,
    /// The document itself.
    pub value: Value,
}

/// The documents of files with their origins, in the order of creation, and an error for those that are left out.
pub async fn resolve(ctx: &Context, files: Vec<(String, Vec<Value>)>) -> (Vec<Document>, Vec<anyhow::Error>) {
    let all: Vec<&Value> = files.iter().flat_map(|(_, values)| values).collect();
    let kinds = match Kinds::for_documents(ctx, &all).await {
        Ok(kinds) => kinds,
        Err(error) => return (Vec::new(), vec![error]),
    };
    let mut documents = Vec::new();
    let mut errors = Vec::new();
    for (origin, values) in files {
        let mut unknown = Vec::new();
        for mut value in values {
            autoscaler_v1::upgrade(&mut value);
            match kinds.of(&value) {
                Some(kind) => match Document::new(&origin, kind, value, ctx) {
                    Ok(document) => documents.push(document),
                    Err(error) => errors.push(error),
                },
                None => unknown.push(value),
            }
        }
        errors.extend(foreign::errors(&origin, &unknown));
    }
    sort_for_creation(&mut documents);
    (documents, errors)
}

/// Sorts by kind. Mutating policies move ahead of the pods that they are to change, unless their parameters come after those.
fn sort_for_creation(documents: &mut [Document]) {
    let is_late = |kind: &Value| {
        documents
            .iter()
            .any(|one| one.id.kind >= Kind::Pod && one.value["kind"] == *kind)
    };
    let has_late_parameters = documents
        .iter()
        .filter(|document| document.id.kind == Kind::MutatingAdmissionPolicy)
        .any(|policy| is_late(&policy.value["spec"]["paramKind"]["kind"]));
    documents.sort_by_key(|document| match document.id.kind {
        Kind::MutatingAdmissionPolicy if !has_late_parameters => (Kind::Pod, -2),
        Kind::MutatingAdmissionPolicyBinding if !has_late_parameters => (Kind::Pod, -1),
        // A pod keeps the network as it was when the pod was created.
        kind if kind.group() == "k8s.cni.cncf.io" => (Kind::Pod, -3),
        kind => (kind, 0),
    });
}

/// Explains a document whose kind is unknown, or that belongs to another program.
pub fn explain_foreign(origin: &str, document: &Value) -> Option<anyhow::Error> {
    foreign::errors(origin, std::slice::from_ref(document)).pop()
}

/// # Errors
/// If the name or namespace is no string, as YAML reads `no` and `2024`. It must not count as absent.
pub fn check_names(origin: &str, kind: Kind, document: &Value) -> anyhow::Result<()> {
    for field in ["name", "generateName", "namespace"] {
        let value = &document["metadata"][field];
        if !value.is_string() && !value.is_null() {
            bail!(
                "{origin}: metadata.{field} of a {kind} is read as {value}, not as a string: put it in quotes"
            );
        }
    }
    Ok(())
}

impl Document {
    fn new(origin: &str, kind: Kind, value: Value, ctx: &Context) -> anyhow::Result<Self> {
        let requested = ctx.namespace_is_given().then(|| ctx.namespace());
        Self::in_namespace(origin, kind, value, ctx.namespace(), requested)
    }

    /// Determines the name, and sets the default namespace.
    fn in_namespace(
        origin: &str,
        kind: Kind,
        mut value: Value,
        default: &str,
        requested: Option<&str>,
    ) -> anyhow::Result<Self> {
        check_names(origin, kind, &value)?;
        if kind.namespaced() {
            fill_namespace(&mut value, default, requested).with_context(|| origin.to_owned())?;
        } else if kind.is_custom()
            && let Some(Value::Object(metadata)) = value.get_mut("metadata")
        {
            // A kustomization cannot know the scope of a custom kind, and gives every such object its namespace.
            metadata.remove("namespace");
        }
        let text = |field: &str| value["metadata"][field].as_str().unwrap_or_default();
        let id = ResourceId::new(kind, text("namespace"), text("name"));
        if id.name.is_empty() && text("generateName").is_empty() {
            bail!("{origin}: a {kind} lacks metadata.name");
        }
        Ok(Self {
            origin: origin.to_owned(),
            id,
            value,
        })
    }
}

fn fill_namespace(value: &mut Value, default: &str, requested: Option<&str>) -> anyhow::Result<()> {
    let fields = value.as_object_mut().expect("only a mapping has a kind");
    let metadata = fields
        .entry("metadata")
        .or_insert_with(|| Value::Object(Map::new()));
    // The server refuses other types, with the field's path.
    let Some(metadata) = metadata.as_object_mut() else {
        return Ok(());
    };
    let given = metadata
        .get("namespace")
        .and_then(Value::as_str)
        .unwrap_or_default();
    match requested {
        Some(requested) if !given.is_empty() && given != requested => bail!(
            "the namespace from the provided object \"{given}\" does not match the namespace \"{requested}\": \
             pass --namespace={given} to perform this operation"
        ),
        _ if given.is_empty() => {
            metadata.insert("namespace".to_owned(), default.into());
        }
        _ => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(namespace: &str) -> Value {
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "a", "namespace": namespace } })
    }

    fn namespace_of(value: Value, requested: Option<&str>) -> Result<String, String> {
        let kind = skep_api::Object::kind_of(&value).unwrap();
        let document = Document::in_namespace("a.yaml", kind, value, requested.unwrap_or("shop"), requested);
        document
            .map(|document| document.id.namespace)
            .map_err(|error| format!("{error:#}"))
    }

    #[test]
    fn a_mutating_policy_comes_after_its_parameters_and_else_before_pods() {
        let policy = Kind::MutatingAdmissionPolicy;
        let binding = Kind::MutatingAdmissionPolicyBinding;
        let sorted = |parameters: Kind| {
            let mut documents = [Kind::Pod, binding, policy, parameters].map(|kind| Document {
                origin: String::new(),
                id: ResourceId::new(kind, "", "a"),
                value: json!({ "kind": kind.as_str(), "spec": { "paramKind": { "kind": parameters.as_str() } } }),
            });
            sort_for_creation(&mut documents);
            documents.map(|document| document.id.kind)
        };
        assert_eq!(
            sorted(Kind::ConfigMap),
            [Kind::ConfigMap, policy, binding, Kind::Pod]
        );
        assert_eq!(sorted(Kind::Ingress), [Kind::Pod, Kind::Ingress, policy, binding]);
    }

    #[test]
    fn a_document_without_namespace_goes_to_the_one_worked_in() {
        assert_eq!(namespace_of(pod(""), None), Ok("shop".into()));
        assert_eq!(namespace_of(pod("other"), None), Ok("other".into()));
        assert_eq!(namespace_of(pod(""), Some("asked")), Ok("asked".into()));
    }

    #[test]
    fn an_explicit_namespace_must_match() {
        let error = namespace_of(pod("other"), Some("asked")).unwrap_err();
        assert!(
            error.contains("\"other\" does not match the namespace \"asked\""),
            "{error}"
        );
    }

    #[test]
    fn a_name_or_namespace_that_is_no_string_is_refused() {
        for (field, value) in [
            ("namespace", json!(2024)),
            ("namespace", json!(false)),
            ("name", json!(true)),
        ] {
            let mut document = pod("shop");
            document["metadata"][field] = value.clone();
            let why = format!(
                "a.yaml: metadata.{field} of a Pod is read as {value}, not as a string: put it in quotes"
            );
            assert_eq!(namespace_of(document, None), Err(why));
        }
    }

    #[test]
    fn kinds_of_the_cluster_as_a_whole_get_no_namespace() {
        let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "shop" } });
        assert_eq!(namespace_of(namespace, Some("asked")), Ok(String::new()));
    }
}
