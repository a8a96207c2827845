//! Get and list, with Kubernetes' rules for `resourceVersion`.

use std::sync::Arc;

use http::StatusCode;
use skep_api::{Kind, Object};
use skep_proto::UsageQuery;
use skep_state::State;

use super::converted;
use crate::{
    ApiError, Paging, Response, Result,
    call::Call,
    present::Presenter,
    query::{Query, refuse},
};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Match {
    Exact,
    NotOlderThan,
}

impl Match {
    pub(super) fn parse(query: &Query) -> Result<Option<Self>> {
        query.choice(
            "resourceVersionMatch",
            &[("Exact", Self::Exact), ("NotOlderThan", Self::NotOlderThan)],
        )
    }
}

pub(crate) async fn get(call: &Call) -> Result<Response> {
    let presenter = Presenter::negotiate(call)?;
    let object = stored(call, call.query.number("resourceVersion")?).await?;
    let mut object = call.backend.current(object);
    converted::object(call, &mut object).await?;
    presenter.object(StatusCode::OK, &object)
}

pub(crate) async fn list(call: &Call) -> Result<Response> {
    let presenter = Presenter::negotiate(call)?;
    let revision = call.query.number("resourceVersion")?;
    let paging = paging(&call.query, revision)?;
    let state = state_from(call, revision.filter(|_| paging.token.is_empty())).await?;
    let mut page = call.backend.list(&state, call.selection(), paging)?;
    converted::objects(call, &mut page.objects).await?;
    presenter.list(state, page).await
}

pub(crate) fn usage(call: &Call, kind: Kind) -> Result<Response> {
    let query = UsageQuery {
        namespace: call.key.namespace.clone(),
        name: call.key.name.clone(),
        label_selector: call.query.text("labelSelector").to_owned(),
        field_selector: call.fields.clone(),
        ..UsageQuery::default()
    };
    Presenter::negotiate(call)?.value(StatusCode::OK, call.backend.usage(kind, &query)?)
}

/// The object that the URL names.
pub(super) async fn stored(call: &Call, not_before: Option<u64>) -> Result<Arc<Object>> {
    let state = state_from(call, not_before).await?;
    let object = call
        .resource
        .stored_kind()
        .and_then(|kind| state.object(kind, &call.key));
    let object = object
        .filter(|object| call.backend.caller().sees(object))
        .cloned();
    object.ok_or_else(|| call.resource.missing(&call.key.name))
}

/// A state that is at least as new as the revision; the newest if there is none.
pub(super) async fn state_from(call: &Call, revision: Option<u64>) -> Result<Arc<State>> {
    let Some(revision) = revision else {
        return call.backend.read().await;
    };
    let mut state = call.backend.view();
    if state.revision() < revision {
        state = call.backend.read().await?;
    }
    if state.revision() < revision {
        let message = format!(
            "Too large resource version: {revision}, current: {}",
            state.revision()
        );
        let error = ApiError::new(StatusCode::GATEWAY_TIMEOUT, message);
        return Err(error.because(
            "ResourceVersionTooLarge",
            "resourceVersion",
            "Too large resource version",
        ));
    }
    Ok(state)
}

pub(super) fn paging(query: &Query, revision: Option<u64>) -> Result<Paging<'_>> {
    // A negative limit is none.
    let limit = query.parsed::<i64>("limit", "a whole number")?;
    let limit = limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(0);
    let token = query.text("continue");
    if query.boolean("sendInitialEvents").is_some() {
        return Err(refuse("sendInitialEvents", "needs watch=true"));
    }
    let exact = match (revision, Match::parse(query)?) {
        (Some(1..), _) | (_, Some(_)) if !token.is_empty() => {
            return Err(refuse(
                "continue",
                "determines the revision: remove resourceVersion and resourceVersionMatch",
            ));
        }
        (None, Some(_)) => return Err(refuse("resourceVersionMatch", "needs a resourceVersion")),
        (Some(0), Some(Match::Exact)) => {
            return Err(refuse(
                "resourceVersionMatch",
                "Exact needs a resourceVersion above 0",
            ));
        }
        (_, Some(Match::Exact)) => true,
        (Some(1..), None) => limit > 0,
        _ => false,
    };
    Ok(Paging {
        limit,
        token,
        revision: revision.filter(|_| exact),
    })
}
