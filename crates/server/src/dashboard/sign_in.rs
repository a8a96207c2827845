//! Sign-in links. A link carries a one-time code instead of the token, since links end up in the browser's history.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use http::HeaderMap;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use skep_api::Time;
use skep_grpc::dashboard_server;
use skep_proto::{CreateLinkRequest, CreateLinkResponse};
use skep_sys::Locked;
use tonic::{Request, Response, Status};

use super::{Dashboard, ROOT};
use crate::{
    authorize::{caller, session_token},
    clock::now,
    failure::Failure,
};

const CODE_HEADER: &str = "skep-sign-in-code";
const LINK_LIFETIME: Duration = Duration::from_secs(300);
const SESSION_SECONDS: std::ops::RangeInclusive<u64> = 60..=12 * 3600;

/// Beyond this many unused links, the oldest stops working.
const LINKS_MAX: usize = 1024;

/// `skep.v1.Dashboard`. Any user may sign in: a session has the user's rights and no others.
pub(crate) struct DashboardService(pub Arc<Dashboard>);

/// The unused links of this server.
#[derive(Default)]
pub(crate) struct Links(Mutex<VecDeque<Link>>);

struct Link {
    /// Comparing digests reveals nothing about a code by its timing.
    digest: [u8; 32],
    expires: Time,
    token: String,
}

#[tonic::async_trait]
impl dashboard_server::Dashboard for DashboardService {
    async fn create_link(
        &self,
        request: Request<CreateLinkRequest>,
    ) -> Result<Response<CreateLinkResponse>, Status> {
        let dashboard = &self.0;
        let caller = caller(request.extensions());
        let seconds = request.get_ref().session_seconds;
        if !SESSION_SECONDS.contains(&seconds) {
            return Err(Failure::BadRequest(format!(
                "duration: a session lasts from 1m to 12h, not {seconds}s"
            ))
            .into());
        }
        let origin = dashboard
            .membership
            .addresses
            .iter()
            .find(|address| address.starts_with("http"))
            .ok_or_else(|| {
                Failure::BadRequest(
                    "this server has no port that a browser can reach: start it with --listen".to_owned(),
                )
            })?;
        let session = session_token(&dashboard.replica, &caller, Duration::from_secs(seconds))?;
        Ok(Response::new(CreateLinkResponse {
            origin: origin.clone(),
            path: format!("{ROOT}#code={}", dashboard.links.create(session.token, now())),
            valid_seconds: LINK_LIFETIME.as_secs().min(seconds),
            user: caller.user.name.clone(),
        }))
    }
}

/// Exchanges a link's code for the session's token.
pub(super) fn redeem(dashboard: &Dashboard, headers: &HeaderMap) -> Result<Value, Failure> {
    let token = headers
        .get(CODE_HEADER)
        .and_then(|code| dashboard.links.take(code.as_bytes(), now()));
    let refusal = "this link was used already, has expired, or is for another server";
    token
        .map(|token| json!({ "token": token }))
        .ok_or_else(|| Failure::Unauthenticated(refusal.to_owned()))
}

impl Links {
    /// Returns the code.
    fn create(&self, token: String, now: Time) -> String {
        let code = BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 18]>());
        let mut links = self.valid(now);
        if links.len() == LINKS_MAX {
            links.pop_front();
        }
        links.push_back(Link {
            digest: Sha256::digest(&code).into(),
            expires: now.plus(LINK_LIFETIME),
            token,
        });
        code
    }

    fn take(&self, code: &[u8], now: Time) -> Option<String> {
        let digest: [u8; 32] = Sha256::digest(code).into();
        let mut links = self.valid(now);
        let index = links.iter().position(|link| link.digest == digest)?;
        links.remove(index).map(|link| link.token)
    }

    fn valid(&self, now: Time) -> MutexGuard<'_, VecDeque<Link>> {
        let mut links = self.0.locked();
        links.retain(|link| now < link.expires);
        links
    }
}

#[cfg(test)]
mod tests {
    use skep_test_kit::at;

    use super::*;

    #[test]
    fn a_link_works_once_and_for_five_minutes() {
        let links = Links::default();
        let [first, second] = ["a", "b"].map(|token| links.create(token.to_owned(), at(0)));
        assert_eq!(links.take(b"wrong", at(1)), None);
        assert_eq!(links.take(first.as_bytes(), at(299)).as_deref(), Some("a"));
        assert_eq!(links.take(first.as_bytes(), at(299)), None);
        assert_eq!(links.take(second.as_bytes(), at(300)), None);
    }
}
