//! `POST /dashboard/api/session/…`: signs in with a link, a password or OpenID Connect, changes a password, and signs out.

use std::{net::IpAddr, time::Duration};

use http::{StatusCode, header, request::Parts};
use hyper::body::Incoming;
use serde::Deserialize;
use serde_json::{Value, json};
use skep_access::{Attributes, Caller, Source, User};
use skep_server_rest::ApiError;
use tokio::time::timeout;

use super::{
    Dashboard,
    attempts::{Charge, Known},
    body::read_json,
    code_flow::CodeFlow,
    not_found,
};
use crate::{
    authorize::{authenticate, caller, no_credentials, session_token},
    clock::now,
    failure::Failure,
    login::{Method, Password, Session, password, session},
    shares::network,
};

const CODE_HEADER: &str = "skep-sign-in-code";
const BODY_BYTES_MAX: usize = 8192;
const USER_AGENT_CHARS_MAX: usize = 200;

/// How long a link waits for its session to be stored.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

/// The client's address, in a request's extensions.
#[derive(Clone, Copy)]
pub(crate) struct Peer(pub IpAddr);

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Form {
    user: String,
    password: String,
    new_password: String,
    /// From the browser's last sign-in with a password.
    browser: String,
    redirect_uri: String,
    code: String,
    verifier: String,
    session: String,
}

struct SignIn<'a> {
    dashboard: &'a Dashboard,
    request: &'a Parts,
    caller: Caller,
    form: Form,
}

/// `step` is the rest of the path.
pub(super) async fn answer(
    dashboard: &Dashboard,
    step: &str,
    request: &Parts,
    body: Incoming,
) -> Result<Value, ApiError> {
    let form = match step {
        "" => Form::default(),
        _ => read_json(request, body, BODY_BYTES_MAX, None).await?,
    };
    let call = SignIn {
        dashboard,
        request,
        caller: caller(&request.extensions),
        form,
    };
    let answer = match step {
        "" => call.with_link().await,
        "/password" => call.with_password().await,
        "/provider" => Ok(call.provider().await),
        "/oidc-begin" => call.begin_oidc().await,
        "/oidc" => call.with_oidc().await,
        "/new-password" => call.change_password().await,
        "/revoke" => call.revoke().await,
        _ => return Err(not_found()),
    };
    answer.inspect_err(|error| call.audit_refusal(error))
}

impl SignIn<'_> {
    async fn with_link(&self) -> Result<Value, ApiError> {
        let refusal = "this link was used already, has expired, or is for another server";
        let code = self.request.headers.get(CODE_HEADER);
        let token = code
            .and_then(|code| self.dashboard.links.take(code.as_bytes(), now()))
            .ok_or_else(|| Failure::Unauthenticated(refusal.to_owned()))?;
        let author = authenticate(&self.dashboard.authorizer, &token).await?;
        // A link works without a quorum too, when the dashboard is needed most.
        if let Ok(Some(revocable)) = timeout(STORE_TIMEOUT, self.store_link(&author)).await {
            return Ok(json!({ "token": revocable }));
        }
        self.audit(
            author,
            Ok("signed in by link, without a session of its own".to_owned()),
        );
        Ok(json!({ "token": token }))
    }

    /// Returns a signed token, which ends with its CA as the author's certificate does.
    async fn store_link(&self, author: &Caller) -> Option<String> {
        let source = author.credential.source.clone();
        if matches!(source, Source::Session(_)) {
            return None;
        }
        let (_, id) = session::new_token();
        let mut session = self.session(id, author.authenticated().clone(), Method::Link { source });
        session.expires = author.credential.expires?;
        self.store(&session).await.ok()?;
        let caller = Caller {
            credential: session.caller().credential,
            ..author.clone()
        };
        Some(
            session_token(&self.dashboard.replica, &caller, Duration::MAX)
                .ok()?
                .token,
        )
    }

    async fn with_password(&self) -> Result<Value, ApiError> {
        let verified = self.verify_password(&self.form.user).await?;
        let password = verified
            .ok_or_else(|| Failure::Unauthenticated("the name or the password is wrong".to_owned()))?;
        self.begin_with(password).await
    }

    /// Ends all sessions of the user, and begins a new one for this browser.
    async fn change_password(&self) -> Result<Value, ApiError> {
        let verified = self.verify_password(&self.user()?.name).await?;
        let old = verified.ok_or_else(|| Failure::Denied("the current password is wrong".to_owned()))?;
        let new = Password::new(old.user.clone(), &self.form.new_password).await?;
        new.store(&self.dashboard.replica, Some(&old)).await?;
        self.audit(self.caller.clone(), Ok("changed the password".to_owned()));
        self.begin_with(new).await
    }

    async fn begin_with(&self, password: Password) -> Result<Value, ApiError> {
        let browser = password.browser_token();
        let Password { user, salt, .. } = password;
        let mut answer = self.begin(user, Method::Password { salt }).await?;
        answer["browser"] = browser.into();
        Ok(answer)
    }

    async fn verify_password(&self, user: &str) -> Result<Option<Password>, ApiError> {
        let attempts = &self.dashboard.attempts;
        let known = self.known(user);
        let charge = match known {
            Some(client) => attempts.charge_known(client, user).map_err(too_many)?,
            None => self.charge(Some(user))?,
        };
        let stored = Password::of(&self.dashboard.replica.read(false).await?, user);
        let _turn = match known {
            Some(_) => None,
            None => Some(attempts.turn_of_stranger().await.ok_or_else(password::busy)?),
        };
        let verified = password::verify(stored, &self.form.password).await?;
        if verified.is_some() {
            attempts.refund(charge);
        }
        Ok(verified)
    }

    /// The browser comes first, since strangers may share its address.
    fn known(&self, user: &str) -> Option<Known<'_>> {
        let state = self.dashboard.replica.view();
        let browser = self.form.browser.as_str();
        if Password::of(&state, user).is_some_and(|password| password.knows_browser(browser)) {
            return Some(Known::Browser(browser));
        }
        let address = self.address()?;
        self.dashboard
            .known_networks
            .contains(user, address, now(), || Session::all(&state))
            .then(|| Known::Network(network(address)))
    }

    /// The issuer's URL; `null` without a provider, or if that only issues tokens to programs.
    async fn provider(&self) -> Value {
        let Some(provider) = &self.dashboard.authorizer.oidc else {
            return Value::Null;
        };
        match provider.discovery().await {
            Ok(discovery) if discovery["authorization_endpoint"].is_null() => Value::Null,
            _ => json!(provider.config.issuer),
        }
    }

    async fn begin_oidc(&self) -> Result<Value, ApiError> {
        Ok(self.code_flow()?.begin().await?)
    }

    async fn with_oidc(&self) -> Result<Value, ApiError> {
        let flow = self.code_flow()?;
        let charge = self.charge(None)?;
        let user = flow.finish(&self.form.code, &self.form.verifier).await?;
        self.dashboard.attempts.refund(charge);
        let issuer = flow.provider.config.issuer.clone();
        self.begin(user, Method::Oidc { issuer }).await
    }

    fn code_flow(&self) -> Result<CodeFlow<'_>, ApiError> {
        let provider = self.dashboard.authorizer.oidc.as_ref();
        Ok(CodeFlow {
            provider: provider.ok_or_else(|| {
                ApiError::bad_request("this server has no identity provider: start it with --oidc-issuer-url")
            })?,
            config: &self.dashboard.config,
            redirect_uri: &self.form.redirect_uri,
        })
    }

    /// Revokes the named session, or else the caller's own.
    async fn revoke(&self) -> Result<Value, ApiError> {
        self.user()?;
        let id = match (self.form.session.as_str(), &self.caller.credential.source) {
            ("", Source::Session(own)) => own.as_str(),
            ("", _) => return Ok(json!(false)),
            (named, _) => named,
        };
        let replica = &self.dashboard.replica;
        let Some(session) = Session::find(replica, id).await? else {
            return Ok(json!(true));
        };
        if !is_own(&self.caller, &session) {
            let revoke_any = Attributes::path("post", "/skep.v1.Dashboard/RevokeSessions");
            self.dashboard.authorizer.authorize(&self.caller, &revoke_any)?;
        }
        session::revoke(replica, |one| one.id == id).await?;
        self.audit(
            self.caller.clone(),
            Ok(format!("revoked session {id} of {}", session.user.name)),
        );
        Ok(json!(true))
    }

    async fn begin(&self, user: User, method: Method) -> Result<Value, ApiError> {
        let (token, id) = session::new_token();
        self.store(&self.session(id, user, method)).await?;
        Ok(json!({ "token": token }))
    }

    async fn store(&self, session: &Session) -> Result<(), Failure> {
        session.store(&self.dashboard.replica).await?;
        self.dashboard.known_networks.add(session);
        let method = session.method.name();
        tracing::info!(
            user = session.user.name,
            method,
            address = session.address,
            "signed in to the dashboard"
        );
        self.audit(
            session.caller(),
            Ok(format!("began session {} by {method}", session.id)),
        );
        Ok(())
    }

    fn session(&self, id: String, user: User, method: Method) -> Session {
        let user_agent = self.request.headers.get(header::USER_AGENT);
        let user_agent = user_agent
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default();
        Session {
            id,
            user,
            method,
            created: now(),
            expires: now().plus(self.dashboard.config.session_lifetime),
            address: String::from_iter(self.address().map(|address| address.to_canonical().to_string())),
            user_agent: user_agent.chars().take(USER_AGENT_CHARS_MAX).collect(),
        }
    }

    fn charge(&self, user: Option<&str>) -> Result<Charge, ApiError> {
        let network = self.address().map(network);
        self.dashboard.attempts.charge(network, user).map_err(too_many)
    }

    fn address(&self) -> Option<IpAddr> {
        self.request.extensions.get().map(|Peer(address)| *address)
    }

    fn user(&self) -> Result<&User, Failure> {
        let user = &*self.caller.user;
        (!user.is_anonymous()).then_some(user).ok_or_else(no_credentials)
    }

    fn audit_refusal(&self, error: &ApiError) {
        let why = error.to_value()["message"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        self.audit(self.caller.clone(), Err(why));
        // An unknown name may be a password in the wrong field.
        if let Some(trail) = &self.caller.trail
            && Password::of(&self.dashboard.replica.view(), &self.form.user).is_some()
        {
            trail.annotate("skep.io/subject", &self.form.user);
        }
    }

    fn audit(&self, mut author: Caller, decision: Result<String, String>) {
        if let Some(audit) = &self.dashboard.authorizer.audit {
            author.trail.clone_from(&self.caller.trail);
            audit.record(
                &author,
                &Attributes::path("post", self.request.uri.path()),
                decision,
            );
        }
    }
}

fn too_many(wait: Duration) -> ApiError {
    let message = format!("too many failed attempts: try again in {} s", wait.as_secs() + 1);
    ApiError::new(StatusCode::TOO_MANY_REQUESTS, message)
}

/// True for the session of this request.
pub(super) fn is_current(caller: &Caller, session: &Session) -> bool {
    matches!(&caller.credential.source, Source::Session(id) if *id == session.id)
}

/// True if the caller needs no role to see and revoke the session.
pub(super) fn is_own(caller: &Caller, session: &Session) -> bool {
    is_current(caller, session) || session.belongs_to(&caller.user.name)
}
