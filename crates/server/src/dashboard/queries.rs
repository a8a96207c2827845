//! `GET /dashboard/api/NAME`: JSON for the page of the same release, not a stable API. Each query authorizes itself.

use std::{collections::HashMap, sync::Arc, time::Duration};

use http::request::Parts;
use serde_json::{Value, json};
use skep_access::{Attributes, Caller};
use skep_api::{Kind, Node, Pod, Resource, convert};
use skep_grpc::{cluster_server::Cluster, metrics_server::Metrics};
use skep_observe_verdict::Status;
use skep_proto::{ChangesRequest, GetRequest, ObjectRef, SummaryRequest};
use skep_server_rest::ApiError;

use super::{
    account,
    nodes::{METRICS_GROUP, nodes},
    not_found, overview, receivers,
    scope::Scope,
    storage,
};
use crate::{
    authorize::caller, blocking::long, clock::now, dashboard::Dashboard, failure::Failure, grpc, read::Filter,
};

/// The page refreshes at least this often, for usage and ages.
const LONG_POLL: Duration = Duration::from_secs(10);

struct Query<'a> {
    dashboard: &'a Arc<Dashboard>,
    caller: Caller,
    parameters: HashMap<String, String>,
}

pub(super) async fn answer(
    dashboard: &Arc<Dashboard>,
    name: &str,
    request: &Parts,
) -> Result<Value, ApiError> {
    let caller = caller(&request.extensions);
    if caller.user.is_anonymous() {
        return Err(Failure::Unauthenticated("sign in first".to_owned()).into());
    }
    let parameters = form_urlencoded::parse(request.uri.query().unwrap_or_default().as_bytes())
        .into_owned()
        .collect();
    let query = Query {
        dashboard,
        caller,
        parameters,
    };
    let search = query.text("search");
    Ok(match name {
        "account" => query.scoped(|scope| account::account(dashboard, scope, &query.caller)),
        "disks" => query.scoped(|scope| storage::disks(scope, &dashboard.usage, search)),
        "fleet" => query.fleet().await?,
        "images" => query.scoped(|scope| storage::images(scope, search)),
        "obstacles" => query.scoped(overview::obstacles),
        "overview" => {
            query.audit();
            overview::overview(dashboard, &query.caller, query.text("namespace"), search).await
        }
        "sessions" => query.scoped(|scope| account::sessions(scope, &query.caller)),
        "volumes" => query.scoped(|scope| storage::volumes(scope, &dashboard.usage, search)),
        "changes" => query.changes().await?,
        "describe" => query.describe().await?,
        "nodes" => long(|| nodes(dashboard, &query.caller, search))?,
        "receivers" => receivers::list(dashboard, &query.caller)?,
        "revision" => query.revision().await?,
        "summary" => query.summary().await?,
        "usage" => long(|| query.usage())?,
        _ => return Err(not_found()),
    })
}

impl Query<'_> {
    /// An answer that leaves out what the caller may not list, instead of refusing.
    fn scoped(&self, answer: impl FnOnce(&Scope<'_>) -> Value) -> Value {
        self.audit();
        let state = self.dashboard.replica.view();
        long(|| answer(&Scope::new(&state, &self.caller.user, self.text("namespace"))))
    }

    fn audit(&self) {
        if let (Some(audit), Some(trail)) = (&self.dashboard.authorizer.audit, &self.caller.trail) {
            let reason = "limited to what the user may list".to_owned();
            audit.record(
                &self.caller,
                &Attributes::path("get", &trail.origin.path),
                Ok(reason),
            );
        }
    }

    /// A long poll: the revision, once it differs from `after`. Browsers allow too few connections for a watch per kind.
    async fn revision(&self) -> Result<Value, Failure> {
        let after = self.number("after")?;
        let mut revisions = self.dashboard.replica.revisions();
        let changed = async { revisions.wait_for(|revision| *revision != after).await.is_ok() };
        self.dashboard
            .replica
            .shutdown
            .run_until_cancelled(tokio::time::timeout(LONG_POLL, changed))
            .await;
        Ok(self.dashboard.replica.view().revision().into())
    }

    async fn fleet(&self) -> Result<Value, ApiError> {
        self.dashboard
            .authorizer
            .authorize(&self.caller, &account::read_fleet())?;
        let index = usize::try_from(self.number("channel")?).unwrap_or(usize::MAX);
        let directory = self.dashboard.config.channels.get(index);
        let directory = directory.ok_or_else(|| {
            ApiError::not_found("this server has no such channel: start it with --dashboard-channel")
        })?;
        self.dashboard.operations.channel(&self.caller, directory).await
    }

    async fn describe(&self) -> Result<Value, ApiError> {
        let request = self.rpc(GetRequest {
            r#ref: Some(self.object()),
            stale_ok: true,
            ..GetRequest::default()
        });
        Ok(self
            .dashboard
            .cluster
            .describe(request)
            .await?
            .into_inner()
            .text
            .into())
    }

    async fn summary(&self) -> Result<Value, ApiError> {
        let answer = self
            .dashboard
            .metrics
            .summary(self.rpc(SummaryRequest::default()))
            .await?;
        let document = convert::value_from_struct(answer.into_inner().summary.unwrap_or_default());
        let summary: Status =
            serde_json::from_value(document).map_err(|error| Failure::Internal(error.to_string()))?;
        Ok(summary.to_string().into())
    }

    /// The summed usage of the selected nodes or pods over time.
    fn usage(&self) -> Result<Value, Failure> {
        let kind = if self.text("kind") == "nodes" {
            Kind::Node
        } else {
            Kind::Pod
        };
        let namespace = if kind.namespaced() {
            self.text("namespace")
        } else {
            ""
        };
        let list = Attributes::resource("list", METRICS_GROUP, kind.plural()).in_namespace(namespace);
        self.dashboard.authorizer.authorize(&self.caller, &list)?;
        let state = self.dashboard.replica.view();
        let filter = Filter::parse(
            &state,
            kind.plural(),
            namespace,
            self.text("labelSelector"),
            self.text("fieldSelector"),
        )?;
        let objects = filter.select(&state, None);
        let window = self.dashboard.usage.window();
        let points = if kind == Node::KIND {
            window.node_series(objects.map(|node| node.meta().name.as_str()), now())
        } else {
            window.pod_series(objects.filter_map(|pod| Pod::from_object(pod)), now())
        };
        Ok(json!(points))
    }

    async fn changes(&self) -> Result<Value, Failure> {
        let period = i64::try_from(self.number("seconds")?.saturating_mul(1000)).unwrap_or(i64::MAX);
        let request = ChangesRequest {
            since_millis: now().as_millis().saturating_sub(period),
            of: Some(self.object()),
            ..ChangesRequest::default()
        };
        Ok(grpc::changes(&self.dashboard.history, &self.caller, request)
            .await?
            .to_value())
    }

    fn text(&self, name: &str) -> &str {
        self.parameters.get(name).map_or("", String::as_str)
    }

    fn number(&self, name: &str) -> Result<u64, Failure> {
        self.text(name)
            .parse()
            .map_err(|_| Failure::BadRequest(format!("{name}: must be a whole number")))
    }

    fn object(&self) -> ObjectRef {
        let [kind, namespace, name] = ["kind", "namespace", "name"].map(|name| self.text(name).to_owned());
        ObjectRef {
            kind,
            namespace,
            name,
        }
    }

    /// A gRPC request by the same caller.
    fn rpc<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        request.extensions_mut().insert(self.caller.clone());
        request
    }
}
