//! The services `skep.v1.Access` and `skep.v1.PodTokens`.

use std::{sync::Arc, time::Duration};

use serde_json::json;
use skep_api::{Kind, ObjectKey, Pod, ServiceAccount, convert};
use skep_grpc::{access_server, pod_tokens_server::PodTokens};
use skep_pki::{Certificate, Identity};
use skep_proto::{AccessReview, IssueTokenRequest, IssuedToken, PodTokenRequest};
use tonic::{Request, Response, Status};

use crate::{
    authorize::{Authorizer, caller, check_own_node, issue_token, issue_token_to, review},
    failure::Failure,
    join,
    replica::Replica,
    write::{RECORD_REVIEW, Writer, review_records},
};

/// How long a pod's request waits for the service account of a new namespace.
const ACCOUNT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub(crate) struct AccessService(pub Arc<Authorizer>, pub Arc<Writer>);

#[tonic::async_trait]
impl access_server::Access for AccessService {
    async fn review(&self, request: Request<AccessReview>) -> Result<Response<AccessReview>, Status> {
        let caller = caller(request.extensions());
        let mut document = convert::value_from_struct(request.into_inner().object.unwrap_or_default());
        let answer = if document["kind"] == RECORD_REVIEW {
            let status = Box::pin(review_records(&self.1, &caller, document["spec"].take())).await?;
            json!({ "kind": RECORD_REVIEW, "status": status })
        } else {
            review(&self.0, &caller, document).await?
        };
        let object = convert::struct_from_value(answer);
        Ok(Response::new(AccessReview { object }))
    }

    async fn issue_token(
        &self,
        request: Request<IssueTokenRequest>,
    ) -> Result<Response<IssuedToken>, Status> {
        let caller = caller(request.extensions());
        Ok(Response::new(
            issue_token_to(&self.0, &caller, request.get_ref()).await?,
        ))
    }
}

#[tonic::async_trait]
impl PodTokens for AccessService {
    async fn issue(&self, request: Request<PodTokenRequest>) -> Result<Response<IssuedToken>, Status> {
        let (_, extensions, request) = request.into_parts();
        let key = ObjectKey::new(&request.namespace, &request.pod);
        let pod = self
            .0
            .replica
            .view()
            .get::<Pod>(&key)
            .filter(|pod| pod.metadata.uid == request.pod_uid)
            .cloned();
        let pod = pod.ok_or(Failure::NotFound(Kind::Pod, key))?;
        check_own_node(extensions.get::<Identity>(), &pod.spec.node_name)?;
        if let Some(certificate) = extensions.get::<Arc<Certificate>>() {
            join::check_own(&self.0.replica.view(), &pod.spec.node_name, certificate)?;
        }
        let account = ObjectKey::new(request.namespace, pod.spec.account_name());
        wait_for_account(&self.0.replica, &account).await;
        let request = IssueTokenRequest {
            namespace: account.namespace,
            service_account: account.name,
            audiences: vec![request.audience],
            expiration_seconds: request.expiration_seconds,
            bound_kind: Kind::Pod.to_string(),
            bound_name: request.pod,
            bound_uid: request.pod_uid,
        };
        Ok(Response::new(issue_token(&self.0.replica.view(), &request)?))
    }
}

async fn wait_for_account(replica: &Replica, account: &ObjectKey) {
    let mut revisions = replica.revisions();
    let exists = async {
        while replica.view().get::<ServiceAccount>(account).is_none() && revisions.changed().await.is_ok() {}
    };
    tokio::time::timeout(ACCOUNT_TIMEOUT, exists)
        .await
        .unwrap_or_default();
}
