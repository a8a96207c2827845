//! Deletes the objects that extension servers have in a namespace that is being deleted. The namespace controller waits for that.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use http::{Method, StatusCode};
use serde_json::Value;
use skep_api::{APIService, Condition, ConditionStatus, Kind, Namespace, Object, ObjectKey};
use skep_controllers::{EXTENSIONS_EMPTIED, awaited_extensions};
use skep_server_rest::extension::{self, RequestError};
use skep_state::{Change, Precondition, State, StateEvent, Verb};

use crate::{
    clock::now,
    failure::Failure,
    outbound::extension::{connect, path_segment},
    streams::Streams,
    tasks::{
        queue::{KeyedQueue, Requeue, WakeFilter},
        runner::Task,
    },
};

const USER: &str = "system:serviceaccount:kube-system:namespace-controller";

/// The time of one attempt at one server. The next one continues.
const ATTEMPT: Duration = Duration::from_secs(30);
const INTERVAL: Duration = Duration::from_secs(3);

pub(super) struct ExtensionContents(pub Arc<Streams>);

/// Wakes a namespace by its name when its deletion begins, or an APIService changes.
pub(super) struct Wakes;

impl Task for ExtensionContents {
    const NAME: &'static str = "extension-contents";
    const CONCURRENCY: usize = 4;

    type Queue = KeyedQueue<Wakes>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(Wakes)
    }

    async fn reconcile(&self, name: String) -> Result<Requeue, Failure> {
        let key = ObjectKey::cluster(&name);
        let services = {
            let state = self.0.replica.view();
            let namespace = state.get::<Namespace>(&key).into_iter();
            Vec::from_iter(namespace.flat_map(|one| awaited_extensions(&state, one)).cloned())
        };
        if services.is_empty() {
            return Ok(Requeue::OnChange);
        }
        // All at once, so that a server that hangs does not keep the objects of the others.
        let problems = join_all(services.iter().map(|service| self.problem(service, &name))).await;
        let problem = problems.into_iter().flatten().next();
        let namespace = self.0.replica.view().get::<Namespace>(&key).cloned();
        let namespace = namespace.filter(|namespace| namespace.metadata.is_deleting());
        if let Some(change) = namespace.and_then(|namespace| with_condition(namespace, problem)) {
            self.0.replica.propose("", vec![change]).await?;
        }
        // The change may have lost against another write.
        Ok(Requeue::After(INTERVAL))
    }
}

impl ExtensionContents {
    /// Why a server may still have objects of the namespace.
    async fn problem(&self, service: &APIService, namespace: &str) -> Option<String> {
        let problem = match tokio::time::timeout(ATTEMPT, self.empty(service, namespace)).await {
            Ok(Ok(remaining)) if remaining.is_empty() => return None,
            Ok(Ok(remaining)) => format!("some {} remain", remaining.join(", ")),
            Ok(Err(error)) => error.message,
            Err(_) => format!("not finished within {ATTEMPT:?}"),
        };
        Some(format!("APIService {}: {problem}", service.metadata.name))
    }

    /// Returns the resources that still have objects.
    async fn empty(&self, service: &APIService, namespace: &str) -> Result<Vec<String>, RequestError> {
        let discovery = self.send(service, Method::GET, "").await?;
        let resources = discovery["resources"].as_array().ok_or_else(|| RequestError {
            code: None,
            message: "its server has not listed its resources".to_owned(),
        })?;
        let mut remaining = Vec::new();
        for resource in resources {
            let has = |verb: &str| {
                resource["verbs"]
                    .as_array()
                    .is_some_and(|all| all.iter().any(|one| one == verb))
            };
            let Some(plural) = segment(&resource["name"]) else {
                continue;
            };
            if resource["namespaced"] != true || !has("delete") {
                continue;
            }
            let path = format!("/namespaces/{namespace}/{plural}");
            if has("deletecollection") {
                self.send(service, Method::DELETE, &path).await?;
            } else if has("list") {
                let list = self.send(service, Method::GET, &path).await?;
                for name in items(&list).filter_map(|item| segment(&item["metadata"]["name"])) {
                    self.send(service, Method::DELETE, &format!("{path}/{name}"))
                        .await?;
                }
            }
            let first = format!("{path}?limit=1");
            if has("list")
                && items(&self.send(service, Method::GET, &first).await?)
                    .next()
                    .is_some()
            {
                remaining.push(plural);
            }
        }
        Ok(remaining)
    }

    /// A request below the APIService's group and version; `null` if there is no such thing.
    async fn send(&self, service: &APIService, method: Method, path: &str) -> Result<Value, RequestError> {
        let connection = connect(&self.0, service).await;
        let connection = connection.map_err(|message| RequestError { code: None, message })?;
        let path = format!("/apis/{}/{}{path}", service.spec.group, service.spec.version);
        match extension::request(connection, service, USER, method, &path).await {
            Err(RequestError {
                code: Some(StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED),
                ..
            }) => Ok(Value::Null),
            answer => answer,
        }
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list["items"].as_array().into_iter().flatten()
}

/// `None` also for a subresource, whose name has a slash.
fn segment(name: &Value) -> Option<String> {
    path_segment(name.as_str()?)
}

/// `None` if the condition is up to date.
fn with_condition(mut namespace: Namespace, problem: Option<String>) -> Option<Change> {
    let (status, reason) = match problem {
        None => (ConditionStatus::True, "ContentDeleted"),
        Some(_) => (ConditionStatus::False, "ContentRemains"),
    };
    let before = namespace.status.conditions.clone();
    let condition = Condition {
        last_transition_time: Some(now().whole_secs()),
        ..Condition::new(EXTENSIONS_EMPTIED, status, reason, problem.unwrap_or_default())
    };
    Condition::set(&mut namespace.status.conditions, condition);
    (namespace.status.conditions != before).then(|| {
        let object = Object::from(namespace);
        Change {
            only_if: Precondition::of(&object),
            verb: Verb::UpdateStatus(Box::new(object.only_status())),
        }
    })
}

impl WakeFilter for Wakes {
    type Key = String;

    fn all(&self, state: &State) -> Vec<String> {
        let namespaces = state.list::<Namespace>(None).map(|namespace| &namespace.metadata);
        Vec::from_iter(
            namespaces
                .filter(|meta| meta.is_deleting())
                .map(|meta| meta.name.clone()),
        )
    }

    fn woken_by(&self, state: &State, event: &StateEvent) -> Vec<String> {
        let is_deleting = |object: Option<&Object>| object.is_some_and(|one| one.meta().is_deleting());
        match event.kind {
            Kind::APIService => self.all(state),
            Kind::Namespace
                if is_deleting(event.after.as_deref()) && !is_deleting(event.before.as_deref()) =>
            {
                vec![event.key.name.clone()]
            }
            _ => Vec::new(),
        }
    }
}
