//! The reviews of `authorization.k8s.io/v1` and `authentication.k8s.io/v1`: documents that are answered, not stored.

use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use skep_access::{
    Attributes, Caller,
    jwt::{Jwt, TokenError},
    review::{self, AccessSpec},
    token::{API_AUDIENCES, ISSUER},
};

use super::bearer;
use crate::{authorize::Authorizer, failure::Failure, replica::Replica};

const AUDIENCES_MAX: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
enum Review {
    #[serde(rename = "SelfSubjectAccessReview")]
    OwnAccess,
    #[serde(rename = "SelfSubjectRulesReview")]
    OwnRules,
    #[serde(rename = "SelfSubjectReview")]
    OwnUser,
    #[serde(rename = "SubjectAccessReview")]
    Access,
    #[serde(rename = "LocalSubjectAccessReview")]
    LocalAccess,
    #[serde(rename = "TokenReview")]
    Token,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct TokenSpec {
    token: String,
    audiences: Option<Vec<String>>,
}

/// Authorizes a review, and returns it with its status.
pub(crate) async fn review(
    authorizer: &Authorizer,
    caller: &Caller,
    mut document: Value,
) -> Result<Value, Failure> {
    let text = |pointer| {
        document
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };
    let kind = Review::deserialize(json!(text("/kind"))).map_err(|error| bad(format!("kind: {error}")))?;
    let group = match kind {
        Review::OwnUser | Review::Token => "authentication.k8s.io",
        _ => "authorization.k8s.io",
    };
    let namespace = if kind == Review::LocalAccess {
        text("/metadata/namespace")
    } else {
        ""
    };
    let resource = format!("{}s", text("/kind").to_ascii_lowercase());
    authorizer.authorize(
        caller,
        &Attributes::resource("create", group, &resource).in_namespace(namespace),
    )?;
    let status = match kind {
        Review::OwnUser => json!({ "userInfo": caller.user }),
        Review::OwnRules => review::rules(&authorizer.replica.view(), &caller.user, text("/spec/namespace")),
        Review::Token => token_status(authorizer, spec(&document)?).await?,
        Review::OwnAccess | Review::Access | Review::LocalAccess => {
            access_status(&authorizer.replica, caller, kind, namespace, &spec(&document)?)?
        }
    };
    document["apiVersion"] = format!("{group}/v1").into();
    document["status"] = status;
    Ok(document)
}

/// Decodes the `spec` of a document.
pub(super) fn spec<T: DeserializeOwned + Default>(document: &Value) -> Result<T, Failure> {
    let spec = Option::<T>::deserialize(&document["spec"]);
    spec.map(Option::unwrap_or_default)
        .map_err(|error| bad(format!("spec: {error}")))
}

fn access_status(
    replica: &Replica,
    caller: &Caller,
    kind: Review,
    namespace: &str,
    spec: &AccessSpec,
) -> Result<Value, Failure> {
    let request = spec.request().map_err(bad)?;
    if kind == Review::OwnAccess {
        return Ok(review::access(&replica.view(), &caller.user, &request));
    }
    if kind == Review::LocalAccess && (namespace.is_empty() || request.namespace != namespace) {
        return Err(bad(
            "spec.resourceAttributes.namespace: must be the namespace of the review",
        ));
    }
    Ok(review::access(
        &replica.view(),
        &spec.user().map_err(bad)?,
        &request,
    ))
}

async fn token_status(authorizer: &Authorizer, spec: TokenSpec) -> Result<Value, Failure> {
    let requested = spec
        .audiences
        .filter(|requested| !requested.is_empty())
        .unwrap_or_else(|| vec![ISSUER.to_owned()]);
    if requested.len() > AUDIENCES_MAX {
        return Err(bad(format!("spec.audiences: may have {AUDIENCES_MAX} entries")));
    }
    let mut user = None;
    let mut audiences = Vec::new();
    let mut error = String::new();
    for audience in requested {
        match holder(authorizer, &spec.token, &audience).await {
            Ok(caller) => {
                user = Some(caller.user);
                audiences.push(audience);
            }
            Err(Failure::Unauthenticated(why)) => error = why,
            Err(failure) => return Err(failure),
        }
    }
    Ok(match user {
        Some(user) => json!({ "authenticated": true, "user": user, "audiences": audiences }),
        None => json!({ "authenticated": false, "user": {}, "error": error }),
    })
}

async fn holder(authorizer: &Authorizer, token: &str, audience: &str) -> Result<Caller, Failure> {
    if API_AUDIENCES.contains(&audience) {
        if authorizer.is_own_token(token) {
            return Ok(super::local_caller());
        }
        return bearer::authenticate(authorizer, token).await;
    }
    bearer::of_cluster(
        authorizer,
        &Jwt::parse(token).ok_or(TokenError::Unknown)?,
        &[audience],
    )
    .await
}

fn bad(why: impl Into<String>) -> Failure {
    Failure::BadRequest(why.into())
}
