//! JSON Web Tokens (RFC 7519) with asymmetric signatures.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD as BASE64};
use ring::{
    digest,
    signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm},
};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use skep_api::Time;

/// The longest token; those of OpenID Connect list groups.
const TOKEN_BYTES_MAX: usize = 64 * 1024;

/// How far the clock of an issuer may be ahead.
const CLOCK_SKEW: Duration = Duration::from_secs(300);

/// Why a token is not accepted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The token is neither listed nor a JWT of a trusted issuer.
    #[error("the bearer token is not this server's")]
    Unknown,
    /// No trusted key has signed it.
    #[error("the token is not signed by a current key of its issuer")]
    Signature,
    /// The token expired at this time.
    #[error("the token expired at {0}: get a new one")]
    Expired(Time),
    /// The token is valid from this time.
    #[error("the token is not valid before {0}: check the clocks")]
    Early(Time),
    /// The token is meant for another audience than this.
    #[error("the token is not for the audience {0}")]
    Audience(String),
    /// This claim is unusable.
    #[error("the token's claim `{0}` is missing or not acceptable")]
    Claim(String),
    /// The user's name is the claim `email`, which the provider does not vouch for.
    #[error(
        "the token's claim `email_verified` is not true: verify the address at the identity provider, have the provider send \
         that claim as true, or start the servers with another --oidc-username-claim, such as sub"
    )]
    UnverifiedEmail,
    /// The object that it is bound to is gone.
    #[error("the token's {0} no longer exists")]
    Unbound(String),
}

/// A key that verifies signatures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PublicKey {
    /// An uncompressed point of P-256 or P-384.
    Ecdsa(Vec<u8>),
    /// Modulus and exponent, big-endian.
    Rsa(Vec<u8>, Vec<u8>),
}

/// A token whose signature has not been verified.
pub struct Jwt<'a> {
    algorithm: String,
    claims: Value,
    signed: &'a str,
    signature: Vec<u8>,
}

/// The claims of a token whose signature has been verified.
#[derive(Clone, Debug)]
pub struct Claims(pub(crate) Value);

#[derive(Deserialize)]
struct Header {
    alg: String,
    /// Extensions that a recipient must understand; none is supported.
    crit: Option<Value>,
}

impl<'a> Jwt<'a> {
    /// Decodes the compact form; `None` if the text is no JWT.
    pub fn parse(token: &'a str) -> Option<Self> {
        let (signed, signature) = token
            .rsplit_once('.')
            .filter(|_| token.len() <= TOKEN_BYTES_MAX)?;
        let (header, claims) = signed.split_once('.')?;
        Some(Self {
            algorithm: decode::<Header>(header)
                .filter(|header| header.crit.is_none())?
                .alg,
            claims: decode(claims)?,
            signed,
            signature: BASE64.decode(signature).ok()?,
        })
    }

    /// The alleged issuer, whose keys have to verify the token.
    pub fn issuer(&self) -> &str {
        self.claims["iss"].as_str().unwrap_or_default()
    }

    /// Verifies the signature.
    ///
    /// # Errors
    /// If none of the keys has made it.
    pub fn verify(&self, keys: &[PublicKey]) -> Result<Claims, TokenError> {
        let is_signed = keys.iter().any(|key| self.is_signed_by(key));
        is_signed
            .then(|| Claims(self.claims.clone()))
            .ok_or(TokenError::Signature)
    }

    fn is_signed_by(&self, key: &PublicKey) -> bool {
        let message = self.signed.as_bytes();
        let signature = &self.signature;
        match key {
            PublicKey::Ecdsa(point) => ecdsa(&self.algorithm).is_some_and(|algorithm| {
                UnparsedPublicKey::new(algorithm, point)
                    .verify(message, signature)
                    .is_ok()
            }),
            PublicKey::Rsa(n, e) => rsa(&self.algorithm).is_some_and(|algorithm| {
                RsaPublicKeyComponents { n, e }
                    .verify(algorithm, message, signature)
                    .is_ok()
            }),
        }
    }
}

impl Claims {
    /// The value by which a client has tied an ID token to one sign-in.
    pub fn nonce(&self) -> &str {
        self.0["nonce"].as_str().unwrap_or_default()
    }

    /// The recipients that the token is meant for.
    pub fn audiences(&self) -> Vec<&str> {
        self.strings("aud")
    }

    /// Checks that the period of validity has begun.
    pub(crate) fn check_start(&self, now: Time) -> Result<(), TokenError> {
        let start = self.time("nbf").filter(|start| *start > now.plus(CLOCK_SKEW));
        start.map_or(Ok(()), |start| Err(TokenError::Early(start)))
    }

    /// Checks the expiry, and that the token is for one of the audiences.
    pub(crate) fn check(&self, audiences: &[&str], now: Time) -> Result<(), TokenError> {
        if let Some(expiry) = self.time("exp").filter(|expiry| *expiry <= now) {
            return Err(TokenError::Expired(expiry));
        }
        if !self
            .audiences()
            .iter()
            .any(|audience| audiences.contains(audience))
        {
            return Err(TokenError::Audience(audiences.join(" or ")));
        }
        Ok(())
    }

    pub(crate) fn time(&self, claim: &str) -> Option<Time> {
        self.0[claim]
            .as_f64()
            .map(|seconds| Time::from_secs(seconds as i64))
    }

    /// A claim that is one string or a list of them.
    pub(crate) fn strings(&self, claim: &str) -> Vec<&str> {
        match &self.0[claim] {
            Value::Array(items) => items.iter().filter_map(Value::as_str).collect(),
            one => one.as_str().into_iter().collect(),
        }
    }
}

impl PublicKey {
    /// Reads a JSON Web Key (RFC 7517); `None` if it is not for signatures, or of an unsupported type.
    pub fn from_jwk(jwk: &Value) -> Option<Self> {
        let bytes = |name: &str| BASE64.decode(jwk[name].as_str()?.trim_end_matches('=')).ok();
        let integer = |name: &str| {
            Some(
                bytes(name)?
                    .into_iter()
                    .skip_while(|byte| *byte == 0)
                    .collect::<Vec<u8>>(),
            )
        };
        match jwk["kty"].as_str().filter(|_| jwk["use"] != "enc")? {
            "RSA" => Some(Self::Rsa(integer("n")?, integer("e")?)),
            "EC" => Some(Self::Ecdsa([vec![4], bytes("x")?, bytes("y")?].concat())),
            _ => None,
        }
    }
}

/// The JSON Web Key of an uncompressed point of P-256.
pub fn to_jwk(point: &[u8]) -> Value {
    let coordinates = point.get(1..).unwrap_or_default();
    let (x, y) = coordinates.split_at(coordinates.len() / 2);
    json!({
        "kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig",
        "kid": key_id(point), "x": BASE64.encode(x), "y": BASE64.encode(y),
    })
}

fn key_id(point: &[u8]) -> String {
    BASE64.encode(digest::digest(&digest::SHA256, point))
}

/// Encodes a token; `sign` makes an ES256 signature that the key `point` verifies.
pub fn encode(claims: &Value, point: &[u8], sign: impl FnOnce(&[u8]) -> Vec<u8>) -> String {
    let header = json!({ "alg": "ES256", "typ": "JWT", "kid": key_id(point) });
    let signed = [&header, claims]
        .map(|part| BASE64.encode(part.to_string()))
        .join(".");
    format!("{signed}.{}", BASE64.encode(sign(signed.as_bytes())))
}

fn decode<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&BASE64.decode(part).ok()?).ok()
}

fn ecdsa(algorithm: &str) -> Option<&'static dyn VerificationAlgorithm> {
    match algorithm {
        "ES256" => Some(&signature::ECDSA_P256_SHA256_FIXED),
        "ES384" => Some(&signature::ECDSA_P384_SHA384_FIXED),
        _ => None,
    }
}

fn rsa(algorithm: &str) -> Option<&'static RsaParameters> {
    match algorithm {
        "RS256" => Some(&signature::RSA_PKCS1_2048_8192_SHA256),
        "RS384" => Some(&signature::RSA_PKCS1_2048_8192_SHA384),
        "RS512" => Some(&signature::RSA_PKCS1_2048_8192_SHA512),
        "PS256" => Some(&signature::RSA_PSS_2048_8192_SHA256),
        _ => None,
    }
}
