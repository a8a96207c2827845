//! `skep.v1.WhatIf`: hands a copy of the live state to the simulator.

use std::{sync::Arc, time::Duration};

use skep_access::Attributes;
use skep_api::{Kind, convert};
use skep_grpc::what_if_server;
use skep_proto::{PredictRequest, PredictResponse, Resize};
use skep_simulator::{Live, Named, Prediction, Scale, WhatIf};
use skep_state::State;
use skep_store::Role;
use tonic::{Request, Response, Status};

use crate::{
    authorize::{self, Authorizer},
    clock::now,
    failure::Failure,
    read,
    replica::Replica,
};

const DURATION_DEFAULT: Duration = Duration::from_secs(30 * 60);

/// A prediction that computes for longer is cancelled.
const COMPUTED_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone)]
pub(crate) struct WhatIfService {
    pub replica: Arc<Replica>,
    pub authorizer: Arc<Authorizer>,
    /// Held during a prediction, so that predictions take one core at most.
    pub predicting: Arc<tokio::sync::Mutex<()>>,
}

#[tonic::async_trait]
impl what_if_server::WhatIf for WhatIfService {
    async fn predict(&self, request: Request<PredictRequest>) -> Result<Response<PredictResponse>, Status> {
        let caller = authorize::caller(request.extensions());
        for kind in [Kind::Node, Kind::Pod] {
            self.authorizer
                .authorize(&caller, &Attributes::collection("list", kind, ""))?;
        }
        let prediction = predict(self, question(&self.replica.state(), request.into_inner())?).await?;
        Ok(Response::new(PredictResponse {
            text: prediction.to_string(),
            harmless: prediction.is_harmless(),
            prediction: convert::struct_from_value(serde_json::json!(prediction)),
        }))
    }
}

fn question(state: &State, request: PredictRequest) -> Result<WhatIf, Failure> {
    let scale = |resize: &Resize| {
        let (kind, key) = read::resolve(state, resize.r#ref.as_ref())?;
        Ok(Scale {
            target: Named { kind, key },
            replicas: resize.replicas,
        })
    };
    Ok(WhatIf {
        scale: request.scale.iter().map(scale).collect::<Result<_, Failure>>()?,
        lose: request.lose,
        drain: request.drain,
        duration: match request.seconds {
            0 => DURATION_DEFAULT,
            seconds => Duration::from_secs(seconds),
        },
    })
}

async fn predict(service: &WhatIfService, question: WhatIf) -> Result<Prediction, Failure> {
    let guard = service.predicting.clone().lock_owned().await;
    let members = service.replica.store.members().await.into_iter();
    let live = Live {
        voters: members
            .filter(|status| status.role == Role::Voter)
            .map(|status| status.member.name)
            .collect(),
        state: service.replica.read(false).await?,
        settings: service.replica.settings.clone(),
        now: now(),
    };
    let cancel = service.replica.shutdown.child_token();
    let _cancel_when_the_call_ends = cancel.clone().drop_guard();
    let computing = tokio::task::spawn_blocking(move || {
        let _guard = guard;
        question.predict(live, || cancel.is_cancelled())
    });
    tokio::time::timeout(COMPUTED_TIMEOUT, computing)
        .await
        .map_err(|_| {
            Failure::TooLarge(format!(
                "the prediction takes longer than {COMPUTED_TIMEOUT:?}: simulate less time with --for"
            ))
        })?
        .map_err(|error| Failure::Internal(error.to_string()))?
        .map_err(|error| Failure::BadRequest(error.to_string()))
}
