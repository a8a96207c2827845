//! Keeps the condition `Available` of APIServices, and the config map by which their servers recognize the front proxy.

use std::{sync::Arc, time::Duration};

use serde_json::json;
use skep_api::{
    APIService, Condition, ConditionStatus, ConfigMap, EndpointSlice, Kind, Object, ObjectKey, Resource,
    Service,
};
use skep_controllers::{SYSTEM_NAMESPACE, ready_pods};
use skep_pki::Ca;
use skep_server_rest::extension::{self, AVAILABLE, EXTRA_HEADERS, GROUP_HEADER, UID_HEADER, USER_HEADER};
use skep_state::{Change, Precondition, State, StateEvent, Verb};

use crate::{
    clock::now,
    failure::Failure,
    outbound::extension::{address, connect},
    streams::Streams,
    tasks::{
        queue::{KeyedQueue, Requeue, WakeFilter},
        runner::Task,
    },
};

const AUTHENTICATION: &str = "extension-apiserver-authentication";

const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// Between the checks of a server that answers, and of one that has ready pods but does not.
const INTERVAL: Duration = Duration::from_secs(30);
const INTERVAL_AFTER_FAILURE: Duration = Duration::from_secs(3);

const FAILED_CHECK: &str = "FailedDiscoveryCheck";

pub(super) struct Extensions(pub Arc<Streams>);

/// Wakes an APIService by its name when it, its Service or the Service's endpoints change.
pub(super) struct Wakes;

/// The reason and message of a condition.
type Finding = (&'static str, String);

impl Task for Extensions {
    const NAME: &'static str = "api-services";
    const CONCURRENCY: usize = 8;

    type Queue = KeyedQueue<Wakes>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(Wakes)
    }

    async fn reconcile(&self, name: String) -> Result<Requeue, Failure> {
        let Some(service) = self
            .0
            .replica
            .view()
            .get::<APIService>(&ObjectKey::cluster(name))
            .cloned()
        else {
            return Ok(Requeue::OnChange);
        };
        let checked = self.check(&service).await;
        let again = match &checked {
            Ok(_) if service.spec.service.is_some() => Requeue::After(INTERVAL),
            Err((FAILED_CHECK, _)) => Requeue::After(INTERVAL_AFTER_FAILURE),
            _ => Requeue::OnChange,
        };
        // A refused change has lost against another write, which wakes the task.
        if let Some(change) = with_condition(service, checked) {
            self.0.replica.propose("", vec![change]).await?;
        }
        Ok(again)
    }
}

impl Extensions {
    async fn check(&self, service: &APIService) -> Result<Finding, Finding> {
        let Some((to, port)) = address(service) else {
            return Ok(("Local", extension::LOCAL_MESSAGE.to_owned()));
        };
        let group = &service.spec.group;
        if extension::is_reserved(group) {
            return Err((
                "BuiltIn",
                format!("skep serves the group {group:?} itself: delete this APIService"),
            ));
        }
        has_endpoints(&self.0.replica.view(), &to, port)?;
        let discovery = async { extension::resources(connect(&self.0, service).await?, service).await };
        match tokio::time::timeout(ANSWER_WITHIN, discovery).await {
            Ok(Ok(_)) => Ok(("Passed", "all checks passed".to_owned())),
            Ok(Err(why)) => Err((FAILED_CHECK, why)),
            Err(_) => Err((
                FAILED_CHECK,
                format!("service {to}: no answer within {ANSWER_WITHIN:?}"),
            )),
        }
    }
}

fn has_endpoints(state: &State, service: &ObjectKey, port: u16) -> Result<(), Finding> {
    match ready_pods(state, service, port) {
        Ok(pods) if pods.is_empty() => {
            Err(("MissingEndpoints", format!("service {service} has no ready pod")))
        }
        Ok(_) => Ok(()),
        Err(why) if state.get::<Service>(service).is_none() => Err(("ServiceNotFound", why)),
        Err(why) => Err(("ServicePortError", why)),
    }
}

/// `None` if the condition is up to date.
fn with_condition(mut service: APIService, checked: Result<Finding, Finding>) -> Option<Change> {
    let (status, (reason, message)) = match checked {
        Ok(finding) => (ConditionStatus::True, finding),
        Err(finding) => (ConditionStatus::False, finding),
    };
    let conditions = &mut service.status.conditions;
    let before = conditions
        .extract_if(.., |condition| condition.r#type == AVAILABLE)
        .last();
    let before = before.filter(|before| before.status == status);
    if before
        .as_ref()
        .is_some_and(|before| before.reason == reason && before.message == message)
    {
        return None;
    }
    conditions.insert(
        0,
        Condition {
            r#type: AVAILABLE.to_owned(),
            status,
            last_transition_time: before
                .and_then(|before| before.last_transition_time)
                .or(Some(now().whole_secs())),
            reason: reason.to_owned(),
            message,
            ..Condition::default()
        },
    );
    let object = Object::from(service);
    Some(Change {
        only_if: Precondition::of(&object),
        verb: Verb::UpdateStatus(Box::new(object.only_status())),
    })
}

impl WakeFilter for Wakes {
    type Key = String;

    fn all(&self, state: &State) -> Vec<String> {
        state
            .list::<APIService>(None)
            .map(|service| service.metadata.name.clone())
            .collect()
    }

    fn woken_by(&self, state: &State, event: &StateEvent) -> Vec<String> {
        let name = match event.after.as_deref().or(event.before.as_deref()) {
            Some(Object::APIService(_)) if is_relevant(event) => return vec![event.key.name.clone()],
            Some(Object::Service(_)) => Some(event.key.name.as_str()),
            Some(object) => EndpointSlice::from_object(object).and_then(EndpointSlice::service),
            None => None,
        };
        let Some(changed) = name.map(|name| ObjectKey::new(&event.key.namespace, name)) else {
            return Vec::new();
        };
        let services = state.list::<APIService>(None);
        let concerned = services.filter(|service| address(service).is_some_and(|(to, _)| to == changed));
        concerned.map(|service| service.metadata.name.clone()).collect()
    }
}

/// False for the task's own record of a failed check, whose message may differ each time.
fn is_relevant(event: &StateEvent) -> bool {
    let [before, after] =
        [&event.before, &event.after].map(|object| APIService::from_object(object.as_ref()?));
    before.zip(after).is_none_or(|(before, after)| {
        before.spec != after.spec
            || !after
                .status
                .conditions
                .iter()
                .any(|condition| condition.reason == FAILED_CHECK)
    })
}

/// Creates or updates the config map that extension servers read when they start.
pub(super) fn authentication(state: &State, ca_bundle: &str) -> Option<Change> {
    if state.format() < Kind::APIService.since() {
        return None;
    }
    let lists = [
        ("allowed-names", Ca::FRONT_PROXY),
        ("username-headers", USER_HEADER),
        ("uid-headers", UID_HEADER),
        ("group-headers", GROUP_HEADER),
        ("extra-headers-prefix", EXTRA_HEADERS),
    ];
    let mut data = skep_api::StringMap::from(
        lists.map(|(key, one)| (format!("requestheader-{key}"), json!([one]).to_string())),
    );
    data.extend(
        ["client-ca-file", "requestheader-client-ca-file"].map(|key| (key.to_owned(), ca_bundle.to_owned())),
    );
    match state.get::<ConfigMap>(&ObjectKey::new(SYSTEM_NAMESPACE, AUTHENTICATION)) {
        Some(map) if map.data == data => None,
        Some(map) => Some(Change::update(ConfigMap { data, ..map.clone() })),
        None => {
            let mut map = ConfigMap {
                data,
                ..ConfigMap::default()
            };
            (map.metadata.namespace, map.metadata.name) =
                (SYSTEM_NAMESPACE.to_owned(), AUTHENTICATION.to_owned());
            Some(Change::create(map))
        }
    }
}
