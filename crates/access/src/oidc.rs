//! Maps the ID tokens of an OpenID Connect provider to users.

use std::sync::Arc;

use skep_api::Time;

use crate::{
    Caller, Credential, Source, User,
    jwt::{Claims, TokenError},
    user::GROUPS_OMITTED,
};

/// Names and groups that only the cluster assigns.
const RESERVED: [&str; 2] = ["system:", "skep:"];

/// The trusted provider, and the meaning of its claims.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OidcConfig {
    /// The provider's URL, exactly as in the claim `iss`.
    pub issuer: String,
    /// The audience of acceptable tokens.
    pub client_id: String,
    /// The CAs of the provider in PEM; empty for those of the system.
    pub ca_bundle: Vec<u8>,
    /// The claim with the user's name.
    pub username_claim: String,
    /// Prefix of names, `-` for none. By default `ISSUER#`, and none for the claim `email`.
    pub username_prefix: Option<String>,
    /// The claim with the user's groups.
    pub groups_claim: Option<String>,
    /// Prefix of groups.
    pub groups_prefix: String,
    /// Claims that must have these values.
    pub required_claims: Vec<(String, String)>,
}

impl OidcConfig {
    /// The caller that a token of the provider stands for. Reserved groups are left out.
    ///
    /// # Errors
    /// If the token has expired, is for another client, or a claim is missing or unacceptable.
    pub fn caller(&self, claims: &Claims, now: Time) -> Result<Caller, TokenError> {
        claims.check(&[&self.client_id], now)?;
        claims.check_start(now)?;
        let expires = Some(claims.time("exp").ok_or_else(|| refused("exp"))?);
        if let Some((claim, _)) = self
            .required_claims
            .iter()
            .find(|(claim, value)| claims.0[claim] != *value)
        {
            return Err(refused(claim));
        }
        let groups = self.groups_claim.iter().flat_map(|claim| claims.strings(claim));
        let groups = groups.map(|group| format!("{}{group}", self.groups_prefix));
        let mut user = User::new(self.name(claims)?, groups.filter(|group| !is_reserved(group)));
        if let Some(claim) = self
            .groups_claim
            .as_ref()
            .filter(|claim| is_omitted(claims, claim))
        {
            user.extra.insert(GROUPS_OMITTED.to_owned(), vec![claim.clone()]);
        }
        Ok(Caller {
            credential: Arc::new(Credential {
                source: Source::External,
                expires,
            }),
            ..Caller::new(user)
        })
    }

    fn name(&self, claims: &Claims) -> Result<String, TokenError> {
        let is_email = self.username_claim == "email";
        if is_email
            && claims
                .0
                .get("email_verified")
                .is_some_and(|verified| verified.as_bool() != Some(true))
        {
            return Err(TokenError::UnverifiedEmail);
        }
        let prefix = match self.username_prefix.as_deref() {
            None if !is_email => format!("{}#", self.issuer),
            None | Some("-") => String::new(),
            Some(prefix) => prefix.to_owned(),
        };
        let name = claims.0[&self.username_claim]
            .as_str()
            .filter(|name| !name.is_empty());
        name.map(|name| prefix + name)
            .filter(|name| !is_reserved(name))
            .ok_or_else(|| refused(&self.username_claim))
    }
}

/// True if the token refers to the claim instead of stating it: as a distributed claim (OpenID Connect Core, 5.6.2), or by
/// Entra ID's `hasgroups`.
fn is_omitted(claims: &Claims, claim: &str) -> bool {
    claims.0[claim].is_null() && (!claims.0["_claim_names"][claim].is_null() || claims.0["hasgroups"] == true)
}

fn is_reserved(name: &str) -> bool {
    RESERVED.iter().any(|prefix| name.starts_with(prefix))
}

fn refused(claim: &str) -> TokenError {
    TokenError::Claim(claim.to_owned())
}
