//! The service `skep.v1.History`. The past is authorized by the present roles.

use std::{collections::HashMap, sync::Arc};

use skep_access::{Attributes, Caller};
use skep_api::{Kind, Object, Time, convert};
use skep_grpc::history_server;
use skep_observe_history::{Query, Scope};
use skep_proto::{
    ChangesRequest, ChangesResponse, DescribeResponse, GetResponse, ListRequest, ListResponse, ObjectRef,
    PastGetRequest, PastListRequest, TableResponse,
};
use skep_server_rest::Page;
use skep_state::State;
use tonic::{Request, Response, Status};

use crate::{
    authorize::{Authorizer, caller, restricted_description},
    blocking::long,
    clock::now,
    failure::Failure,
    history::History,
    read::{self, Filter, Pages},
    replica::Replica,
};

const CHANGES_DEFAULT: u32 = 200;
const CHANGES_MAX: u32 = 2000;

#[derive(Clone)]
pub(crate) struct HistoryService {
    pub replica: Arc<Replica>,
    pub authorizer: Arc<Authorizer>,
    pub history: Arc<History>,
}

type RpcResult<T> = Result<Response<T>, Status>;

/// The result of a read, with the state that it was found in.
struct Past<T> {
    at: Time,
    state: State,
    found: T,
}

#[tonic::async_trait]
impl history_server::History for HistoryService {
    async fn get(&self, request: Request<PastGetRequest>) -> RpcResult<GetResponse> {
        let past = object(self, request).await?;
        Ok(Response::new(GetResponse {
            object: Some(convert::to_struct(&past.found)),
            ..GetResponse::default()
        }))
    }

    async fn describe(&self, request: Request<PastGetRequest>) -> RpcResult<DescribeResponse> {
        let caller = caller(request.extensions());
        let Past { at, state, found } = object(self, request).await?;
        let text = restricted_description(&self.replica.view(), &caller, &found).unwrap_or_else(|| {
            skep_observe_render::describe(&self.replica.settings, &state, &found, &[], at)
        });
        Ok(Response::new(DescribeResponse {
            text,
            ..DescribeResponse::default()
        }))
    }

    async fn list(&self, request: Request<PastListRequest>) -> RpcResult<ListResponse> {
        let (_, mut page, list) = page(self, request).await?.found;
        Ok(Response::new(read::list_response(&mut page, &list)))
    }

    async fn table(&self, request: Request<PastListRequest>) -> RpcResult<TableResponse> {
        let Past {
            at,
            state,
            found: (kind, mut page, list),
        } = page(self, request).await?;
        Ok(Response::new(read::table_response(
            &state, kind, &mut page, &list, at,
        )))
    }

    async fn changes(&self, request: Request<ChangesRequest>) -> RpcResult<ChangesResponse> {
        let caller = caller(request.extensions());
        Ok(Response::new(changes(self, &caller, request.into_inner()).await?))
    }
}

/// The changes of the objects that the caller may list.
pub(crate) async fn changes(
    service: &HistoryService,
    caller: &Caller,
    request: ChangesRequest,
) -> Result<ChangesResponse, Failure> {
    let present = service.replica.read(false).await?;
    let query = Query {
        since: Time::from_millis(request.since_millis),
        until: request.until_millis.map_or_else(now, Time::from_millis),
        of: authorized_selection(
            &service.authorizer,
            caller,
            &present,
            request.of.unwrap_or_default(),
        )?,
        limit: match request.limit {
            0 => CHANGES_DEFAULT,
            limit @ 1..=CHANGES_MAX => limit,
            limit => {
                return Err(Failure::BadRequest(format!(
                    "limit: {limit} is more than {CHANGES_MAX}"
                )));
            }
        } as usize,
    };
    let mut decisions = HashMap::new();
    let may_list = |Scope {
                        group,
                        resource,
                        namespace,
                    }: Scope<'_>| {
        *decisions
            .entry(format!("{group}/{resource}/{namespace}"))
            .or_insert_with(|| {
                let list = Attributes::resource("list", group, resource).in_namespace(namespace);
                skep_access::allows(&present, &caller.user, &list)
            })
    };
    let _guard = service.history.read_lock(&caller.user).await?;
    let archive = service.history.archive().await?;
    Ok(long(|| archive.changes(&query, may_list))?)
}

/// Resolves the kind, which the caller must be allowed to list. Without a kind, the right to list events is required.
fn authorized_selection(
    authorizer: &Authorizer,
    caller: &Caller,
    present: &State,
    mut of: ObjectRef,
) -> Result<ObjectRef, Failure> {
    let mut kind = Kind::Event;
    if !of.kind.is_empty() {
        kind = read::kind_named(present, &of.kind)?;
        kind.as_str().clone_into(&mut of.kind);
    }
    if !kind.namespaced() {
        of.namespace.clear();
    }
    authorizer.authorize(caller, &Attributes::collection("list", kind, &of.namespace))?;
    Ok(of)
}

async fn object(
    service: &HistoryService,
    request: Request<PastGetRequest>,
) -> Result<Past<Arc<Object>>, Failure> {
    let caller = caller(request.extensions());
    let request = request.into_inner();
    let (kind, key) = read::resolve(&service.replica.read(false).await?, request.r#ref.as_ref())?;
    service
        .authorizer
        .authorize(&caller, &Attributes::object("get", kind, &key))?;
    let at = Time::from_millis(request.at_millis).min(now());
    let state = service.history.state_at(&caller.user, at).await?;
    let found = state
        .object(kind, &key)
        .cloned()
        .ok_or(Failure::NotFound(kind, key))?;
    Ok(Past { at, state, found })
}

async fn page(
    service: &HistoryService,
    request: Request<PastListRequest>,
) -> Result<Past<(Kind, Page, ListRequest)>, Failure> {
    let caller = caller(request.extensions());
    let PastListRequest { at_millis, list } = request.into_inner();
    let list = list.unwrap_or_default();
    let present = service.replica.read(list.stale_ok).await?;
    let filter = Filter::parse(
        &present,
        &list.kind,
        &list.namespace,
        &list.label_selector,
        &list.field_selector,
    )?;
    service.authorizer.authorize(
        &caller,
        &Attributes::collection(
            "list",
            filter.kind,
            filter.namespace.as_deref().unwrap_or_default(),
        ),
    )?;
    let at = Time::from_millis(at_millis).min(now());
    let state = service.history.state_at(&caller.user, at).await?;
    // Not the pages of `Reader`: a state without the values of Secrets must not continue a list of the present.
    let page = read::page(&Pages::default(), &state, &filter, read::paging(&list))?;
    Ok(Past {
        at,
        state,
        found: (filter.kind, page, list),
    })
}
