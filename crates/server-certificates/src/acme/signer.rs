//! [`Signer`]: signs the requests of an account (JWS, RFC 8555, 6.2).
//!
//! `instant_acme` knows only P-256 keys, and binds only keys that it has generated to an external account. So it is given a
//! throwaway key, and each of its requests is signed anew here on its way out.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use ring::{
    digest::{SHA256, digest},
    hmac,
    rand::SystemRandom,
    rsa::PublicKeyComponents,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair, RSA_PKCS1_SHA256, RsaKeyPair},
};
use serde_json::{Value, json};

use super::AcmeError;
use crate::PrivateKey;

/// Ties a new account to one that the server knows already.
#[derive(Clone, Debug)]
pub struct Binding {
    /// The id of the key.
    pub key_id: String,
    /// The key.
    pub key: Vec<u8>,
}

/// The key of an account, and the content of its registration.
pub(super) struct Signer {
    key: Key,
    /// The public key, with its members in the order that its thumbprint needs (RFC 7638).
    jwk: Value,
    contact: Vec<String>,
    binding: Option<Binding>,
}

enum Key {
    P256(EcdsaKeyPair),
    Rsa(RsaKeyPair),
}

impl Signer {
    pub(super) fn new(pem: &str, contact: Vec<String>, binding: Option<Binding>) -> Result<Self, AcmeError> {
        let pkcs8 = PrivateKey::from_pem(pem)
            .map_err(|_| AcmeError::AccountKey)?
            .pkcs8();
        let der = pkcs8.secret_pkcs8_der();
        let p256 = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, der, &SystemRandom::new());
        let key = p256
            .map(Key::P256)
            .or_else(|_| RsaKeyPair::from_pkcs8(der).map(Key::Rsa));
        let key = key.map_err(|_| AcmeError::AccountKey)?;
        Ok(Self {
            jwk: key.jwk(),
            key,
            contact,
            binding,
        })
    }

    /// The second half of each key authorization (RFC 8555, 8.1).
    pub(super) fn thumbprint(&self) -> String {
        sha256(&self.jwk.to_string())
    }

    /// The same request with this key's signature; `None` if `body` is no JWS.
    pub(super) fn sign(&self, body: &[u8]) -> Option<Vec<u8>> {
        let request: Value = serde_json::from_slice(body).ok()?;
        let mut header = decode(&request["protected"])?;
        let mut payload = request["payload"].as_str()?.to_owned();
        header["alg"] = self.key.algorithm().into();
        // Only newAccount names the key itself, and not the account's URL.
        if header.get("jwk").is_some() {
            header["jwk"] = self.jwk.clone();
            payload = encode(
                self.new_account(decode(&request["payload"])?, &header["url"])
                    .to_string(),
            );
        }
        let protected = encode(header.to_string());
        let signature = encode(self.key.sign(format!("{protected}.{payload}").as_bytes())?);
        let signed = json!({ "protected": protected, "payload": payload, "signature": signature });
        Some(signed.to_string().into_bytes())
    }

    fn new_account(&self, mut payload: Value, url: &Value) -> Value {
        if payload["onlyReturnExisting"] == true {
            return json!({ "onlyReturnExisting": true });
        }
        payload["contact"] = self.contact.clone().into();
        if let Some(binding) = &self.binding {
            payload["externalAccountBinding"] = self.bound(binding, url);
        }
        payload
    }

    /// The public key, signed with the external account's key (RFC 8555, 7.3.4).
    fn bound(&self, binding: &Binding, url: &Value) -> Value {
        let protected = encode(json!({ "alg": "HS256", "kid": binding.key_id, "url": url }).to_string());
        let payload = encode(self.jwk.to_string());
        let key = hmac::Key::new(hmac::HMAC_SHA256, &binding.key);
        let signature = encode(hmac::sign(&key, format!("{protected}.{payload}").as_bytes()));
        json!({ "protected": protected, "payload": payload, "signature": signature })
    }
}

impl Key {
    fn algorithm(&self) -> &'static str {
        match self {
            Self::P256(_) => "ES256",
            Self::Rsa(_) => "RS256",
        }
    }

    fn jwk(&self) -> Value {
        match self {
            Self::P256(key) => {
                // An uncompressed point: the byte 4, then both coordinates.
                let (x, y) = key.public_key().as_ref()[1..].split_at(32);
                json!({ "crv": "P-256", "kty": "EC", "x": encode(x), "y": encode(y) })
            }
            Self::Rsa(key) => {
                let public = PublicKeyComponents::<Vec<u8>>::from(key.public());
                json!({ "e": encode(public.e), "kty": "RSA", "n": encode(public.n) })
            }
        }
    }

    fn sign(&self, text: &[u8]) -> Option<Vec<u8>> {
        let random = SystemRandom::new();
        match self {
            Self::P256(key) => Some(key.sign(&random, text).ok()?.as_ref().to_vec()),
            Self::Rsa(key) => {
                let mut signature = vec![0; key.public().modulus_len()];
                key.sign(&RSA_PKCS1_SHA256, &random, text, &mut signature).ok()?;
                Some(signature)
            }
        }
    }
}

/// The digest in base64url.
pub(super) fn sha256(text: &str) -> String {
    encode(digest(&SHA256, text.as_bytes()))
}

fn encode(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

fn decode(part: &Value) -> Option<Value> {
    serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(part.as_str()?).ok()?).ok()
}
