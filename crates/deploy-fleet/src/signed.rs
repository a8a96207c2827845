//! JSON objects whose last field is a signature of the rest. A reader that knows nothing of it still reads the object, and the
//! signature also covers the fields that a reader does not know.

use base64::{Engine, prelude::BASE64_STANDARD};
use serde::Serialize;
use skep_api::PublicKey;
use skep_deploy_bundle::SigningKey;
use skep_image_policy::verify_blob;

const FIELD: &str = r#","signature":""#;

const LISTED_KEYS_MAX: usize = 4;

/// Keeps the signature of one kind of message from passing for that of another, or of a bundle.
#[derive(Clone, Copy, Debug)]
pub enum Purpose {
    /// A site's report.
    Report,
    /// The head of a site's copy.
    Copy,
    /// A request to a site.
    Request,
}

impl Purpose {
    /// The JSON of an object with at least one field; signed if there is a key.
    ///
    /// # Errors
    /// If the machine has no random numbers.
    pub fn sign(self, object: &impl Serialize, key: Option<&SigningKey>) -> anyhow::Result<String> {
        let mut json = serde_json::to_string(object)?;
        let Some(key) = key else {
            return Ok(json);
        };
        json.pop();
        let signature = key.sign(&self.message(&json))?;
        Ok(format!("{json}{FIELD}{signature}\"}}"))
    }

    /// True if one of the keys has signed this very text.
    pub fn is_signed(self, json: &str, keys: &[PublicKey]) -> bool {
        let parts = json
            .trim_end()
            .strip_suffix("\"}")
            .and_then(|rest| rest.rsplit_once(FIELD));
        parts.is_some_and(|(fields, signature)| {
            let signature = BASE64_STANDARD.decode(signature).unwrap_or_default();
            keys.iter()
                .any(|key| verify_blob(key, &self.message(fields), &signature))
        })
    }

    /// As [`Self::is_signed`], for a key in the form of [`short_key`].
    pub fn is_signed_by(self, json: &str, key: &str) -> bool {
        self.is_signed(json, &[long_key(key)])
    }

    fn message(self, fields: &str) -> Vec<u8> {
        let purpose = match self {
            Self::Report => "report",
            Self::Copy => "copy",
            Self::Request => "request",
        };
        format!("skep fleet {purpose}\n{fields}").into_bytes()
    }
}

/// The public half of a site's key as reports carry it: the point in Base64.
pub fn short_key(key: &SigningKey) -> String {
    match key.public_pem().parse() {
        Ok(PublicKey::EcdsaP256(point)) => BASE64_STANDARD.encode(point),
        _ => unreachable!("a signing key is on P-256"),
    }
}

/// All these keys in the form of [`short_key`]; none if one has another form, or they would bloat each report.
pub fn short_keys(keys: &[PublicKey]) -> Vec<String> {
    let short = |key: &PublicKey| match key {
        PublicKey::EcdsaP256(point) if keys.len() <= LISTED_KEYS_MAX => Some(BASE64_STANDARD.encode(point)),
        _ => None,
    };
    Option::from_iter(keys.iter().map(short)).unwrap_or_default()
}

/// The reverse of [`short_key`]. A damaged text gives a key that verifies nothing.
pub(crate) fn long_key(key: &str) -> PublicKey {
    PublicKey::EcdsaP256(BASE64_STANDARD.decode(key).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_signature_holds_for_one_text_key_and_purpose() {
        let [own, other] = [(); 2].map(|()| SigningKey::generate().unwrap());
        let text = Purpose::Report
            .sign(&json!({"health": "Degraded"}), Some(&own))
            .unwrap();
        assert_eq!(
            serde_json::from_str::<Value>(&text).unwrap()["health"],
            "Degraded"
        );
        assert!(Purpose::Report.is_signed_by(&text, &short_key(&own)));
        assert!(!Purpose::Report.is_signed_by(&text, &short_key(&other)));
        assert!(!Purpose::Request.is_signed_by(&text, &short_key(&own)));
        for changed in [
            text.replace("Degraded", "Healthy"),
            text.replace("\"}", r#"","health":"Healthy"}"#),
            String::new(),
        ] {
            assert!(
                !Purpose::Report.is_signed_by(&changed, &short_key(&own)),
                "{changed}"
            );
        }
    }
}
