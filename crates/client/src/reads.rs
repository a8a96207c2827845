//! Reads objects, lists and tables from the server, page by page.

use serde_json::{Value, json};
use skep_api::{
    Kind, Resource, Time,
    convert::{struct_from_value, value_from_struct},
};
use skep_grpc::{access_client::AccessClient, history_client::HistoryClient};
use skep_proto::{
    AccessReview, GetRequest, ListRequest, ListResponse, PastGetRequest, PastListRequest, TableResponse,
    WatchRequest,
};

use crate::{Context, Header, ResourceId, connection::Connection, context::MESSAGE_BYTES_MAX};

/// Page size: keeps messages small, however large the cluster is.
const PAGE_OBJECTS_MAX: u32 = 500;

/// Selects objects of one kind. Empty texts match everything.
#[derive(Clone, Debug)]
pub struct Listing {
    /// The kind.
    pub kind: Kind,
    /// The namespace; empty for all.
    pub namespace: String,
    /// Such as `app=web`.
    pub label_selector: String,
    /// Such as `metadata.name=web`.
    pub field_selector: String,
    /// A past time; `None` for the present.
    pub at: Option<Time>,
}

impl Listing {
    /// All objects of a kind in a namespace (empty: all namespaces).
    pub fn new(kind: Kind, namespace: &str) -> Self {
        let namespace = if kind.namespaced() {
            namespace.to_owned()
        } else {
            String::new()
        };
        Self {
            kind,
            namespace,
            label_selector: String::new(),
            field_selector: String::new(),
            at: None,
        }
    }

    /// Only this object, if it exists.
    pub fn one(id: &ResourceId) -> Self {
        Self {
            field_selector: format!("metadata.name={}", id.name),
            ..Self::new(id.kind, &id.namespace)
        }
    }

    fn request(&self, next: String) -> ListRequest {
        ListRequest {
            kind: self.kind.alias(),
            namespace: self.namespace.clone(),
            label_selector: self.label_selector.clone(),
            field_selector: self.field_selector.clone(),
            limit: PAGE_OBJECTS_MAX,
            r#continue: next,
            ..ListRequest::default()
        }
    }

    async fn object_page(&self, ctx: &Context, next: String) -> anyhow::Result<ListResponse> {
        let page = match self.at {
            Some(at) => history(ctx).await?.list(self.past_request(at, next)).await,
            None => ctx.client().await?.list(self.request(next)).await,
        };
        Ok(page?.into_inner())
    }

    async fn table_page(&self, ctx: &Context, next: String) -> anyhow::Result<TableResponse> {
        let page = match self.at {
            Some(at) => history(ctx).await?.table(self.past_request(at, next)).await,
            None => ctx.client().await?.table(self.request(next)).await,
        };
        Ok(page?.into_inner())
    }

    fn past_request(&self, at: Time, next: String) -> PastListRequest {
        PastListRequest {
            at_millis: at.as_millis(),
            list: Some(self.request(next)),
        }
    }

    /// The request for a watch that begins with the existing objects.
    pub fn watch_request(&self) -> WatchRequest {
        WatchRequest {
            kind: self.kind.alias(),
            namespace: self.namespace.clone(),
            label_selector: self.label_selector.clone(),
            field_selector: self.field_selector.clone(),
            ..WatchRequest::default()
        }
    }

    /// The current revision, to watch from.
    ///
    /// # Errors
    /// As [`Self::objects`].
    pub async fn revision(&self, ctx: &Context) -> anyhow::Result<String> {
        let request = ListRequest {
            limit: 1,
            ..self.request(String::new())
        };
        Ok(ctx
            .client()
            .await?
            .list(request)
            .await?
            .into_inner()
            .resource_version)
    }

    /// Lists the objects.
    ///
    /// # Errors
    /// If the server cannot be reached or refuses a selector.
    pub async fn objects(&self, ctx: &Context) -> anyhow::Result<Vec<Value>> {
        let mut objects = Vec::new();
        let mut next = String::new();
        loop {
            let page = self.object_page(ctx, next).await?;
            objects.extend(page.items.into_iter().map(value_from_struct));
            next = page.r#continue;
            if next.is_empty() {
                return Ok(objects);
            }
        }
    }

    /// Lists the objects as table rows. The revision is that of the first page, so that a watch from there misses nothing.
    ///
    /// # Errors
    /// As [`Self::objects`].
    pub async fn table(&self, ctx: &Context) -> anyhow::Result<TableResponse> {
        let mut table = self.table_page(ctx, String::new()).await?;
        while !table.r#continue.is_empty() {
            let next = std::mem::take(&mut table.r#continue);
            let page = self.table_page(ctx, next).await?;
            table.rows.extend(page.rows);
            table.r#continue = page.r#continue;
        }
        Ok(table)
    }
}

/// Lists and decodes all objects of a kind, in all namespaces.
///
/// # Errors
/// As [`Listing::objects`].
pub async fn list<R: Resource>(ctx: &Context) -> anyhow::Result<Vec<R>> {
    let objects = Listing::new(R::KIND, "").objects(ctx).await?;
    Ok(objects.into_iter().map(R::from_value).collect::<Result<_, _>>()?)
}

/// Reads an object.
///
/// # Errors
/// `NotFound` if it does not exist, and other errors of the server.
pub async fn get(ctx: &Context, id: &ResourceId) -> anyhow::Result<Value> {
    let request = GetRequest {
        r#ref: Some(id.to_ref()),
        ..GetRequest::default()
    };
    let answer = ctx.client().await?.get(request).await?.into_inner();
    Ok(value_from_struct(answer.object.unwrap_or_default()))
}

/// Reads an object as it was at a time; as it is for `None`.
///
/// # Errors
/// As [`get`], and if the history does not cover the time.
pub async fn get_at(ctx: &Context, id: &ResourceId, at: Option<Time>) -> anyhow::Result<Value> {
    let Some(at) = at else { return get(ctx, id).await };
    let request = PastGetRequest {
        at_millis: at.as_millis(),
        r#ref: Some(id.to_ref()),
    };
    let answer = history(ctx).await?.get(request).await?.into_inner();
    Ok(value_from_struct(answer.object.unwrap_or_default()))
}

/// A client of the service `History`.
///
/// # Errors
/// If the server cannot be reached.
pub async fn history(ctx: &Context) -> anyhow::Result<HistoryClient<Connection>> {
    Ok(HistoryClient::new(ctx.connection().await?).max_decoding_message_size(MESSAGE_BYTES_MAX))
}

/// Reads an object; `None` if it does not exist.
///
/// # Errors
/// Other errors of the server.
pub async fn find(ctx: &Context, id: &ResourceId) -> anyhow::Result<Option<Value>> {
    match get(ctx, id).await {
        Ok(object) => Ok(Some(object)),
        Err(error) if crate::errors::is_not_found(&error) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Reads an object again, with its `managedFields`.
///
/// # Errors
/// As [`get`].
pub async fn with_managed_fields(ctx: &Context, kind: Kind, object: &Value) -> anyhow::Result<Value> {
    let header = Header::of(object);
    let request = GetRequest {
        r#ref: Some(ResourceId::new(kind, header.namespace(), header.name()).to_ref()),
        managed_fields: true,
        ..GetRequest::default()
    };
    let answer = ctx.client().await?.get(request).await?.into_inner();
    Ok(value_from_struct(answer.object.unwrap_or_default()))
}

/// The server's description of an object.
///
/// # Errors
/// If the object does not exist, or the server cannot be reached.
pub async fn describe(ctx: &Context, id: &ResourceId) -> anyhow::Result<String> {
    let request = GetRequest {
        r#ref: Some(id.to_ref()),
        ..GetRequest::default()
    };
    Ok(ctx.client().await?.describe(request).await?.into_inner().text)
}

/// The status of a review of the caller, such as a `SelfSubjectAccessReview`.
///
/// # Errors
/// If the server refuses.
pub async fn review(ctx: &Context, kind: &str, spec: Value) -> anyhow::Result<Value> {
    let object = struct_from_value(json!({ "kind": kind, "spec": spec }));
    let answer = AccessClient::new(ctx.connection().await?)
        .review(AccessReview { object })
        .await?;
    Ok(value_from_struct(answer.into_inner().object.unwrap_or_default())["status"].take())
}
