//! [`Envelope`]: a signature of Notation in either encoding, JWS (RFC 7515) or COSE_Sign1 (RFC 9052).

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use serde_json::{Map, Value};
use skep_api::Time;

use super::{
    NotationError,
    cbor::{Item, byte_string},
};

const PAYLOAD_TYPE: &str = "application/vnd.cncf.notary.payload.v1+json";
const SCHEME: &str = "io.cncf.notary.signingScheme";
const EXPIRY: &str = "io.cncf.notary.expiry";

/// An array of four items, and the first of them: the beginning of the bytes that COSE_Sign1 signs.
const COSE_CONTEXT: &[u8] = b"\x84\x6aSignature1";
const COSE_X5CHAIN: i64 = 33;
const COSE_ALGORITHMS: [(i64, &str); 6] = [
    (-7, "ES256"),
    (-35, "ES384"),
    (-36, "ES512"),
    (-37, "PS256"),
    (-38, "PS384"),
    (-39, "PS512"),
];

/// Nothing in it is verified.
pub(super) struct Envelope {
    /// The protected headers, under the names of JWS.
    pub headers: Value,
    pub payload: Vec<u8>,
    /// Headers and payload in the encoding that the signature covers.
    pub signed: Vec<u8>,
    pub signature: Vec<u8>,
    /// Certificates in DER, the signer's first.
    pub chain: Vec<Vec<u8>>,
}

impl Envelope {
    pub(super) fn parse(bytes: &[u8]) -> Option<Self> {
        Self::from_jws(bytes).or_else(|| Self::from_cose(bytes))
    }

    /// Refuses other payloads and schemes, and critical headers such as that of a verification plug-in.
    pub(super) fn check_headers(&self) -> Result<(), NotationError> {
        let critical = self.headers["crit"].as_array().ok_or(NotationError::Damaged)?;
        let unknown = [("cty", PAYLOAD_TYPE), (SCHEME, "notary.x509")]
            .into_iter()
            .find_map(|(name, known)| Some(&self.headers[name]).filter(|value| **value != known))
            .or_else(|| critical.iter().find(|name| **name != SCHEME && **name != EXPIRY));
        match unknown {
            None => Ok(()),
            Some(Value::String(name)) => Err(NotationError::Unsupported(name.chars().take(80).collect())),
            Some(_) => Err(NotationError::Damaged),
        }
    }

    pub(super) fn expiry(&self) -> Result<Option<Time>, NotationError> {
        let time = match self.headers.get(EXPIRY) {
            None => return Ok(None),
            Some(Value::String(text)) => text.parse().ok(),
            Some(other) => other.as_i64().map(Time::from_secs),
        };
        time.map(Some).ok_or(NotationError::Damaged)
    }

    fn from_jws(bytes: &[u8]) -> Option<Self> {
        let jws: Value = serde_json::from_slice(bytes).ok()?;
        let decoded = |name: &str| URL_SAFE_NO_PAD.decode(jws[name].as_str()?).ok();
        let certificates = jws["header"]["x5c"].as_array()?.iter();
        Some(Self {
            headers: serde_json::from_slice(&decoded("protected")?).ok()?,
            payload: decoded("payload")?,
            signed: format!("{}.{}", jws["protected"].as_str()?, jws["payload"].as_str()?).into_bytes(),
            signature: decoded("signature")?,
            chain: certificates
                .map(|one| STANDARD.decode(one.as_str()?).ok())
                .collect::<Option<_>>()?,
        })
    }

    fn from_cose(bytes: &[u8]) -> Option<Self> {
        let Item::Array(parts) = Item::parse(bytes)? else {
            return None;
        };
        let [
            Item::Bytes(protected),
            Item::Map(unprotected),
            Item::Bytes(payload),
            signature,
        ] = parts.as_slice()
        else {
            return None;
        };
        let (_, certificates) = unprotected
            .iter()
            .find(|(label, _)| *label == Item::Integer(COSE_X5CHAIN))?;
        Some(Self {
            headers: cose_headers(protected)?,
            payload: payload.to_vec(),
            signed: [
                COSE_CONTEXT.to_vec(),
                byte_string(protected)?,
                byte_string(&[])?,
                byte_string(payload)?,
            ]
            .concat(),
            signature: signature.bytes()?,
            chain: match certificates {
                Item::Array(list) => list.iter().map(Item::bytes).collect::<Option<_>>()?,
                single => vec![single.bytes()?],
            },
        })
    }
}

fn cose_headers(protected: &[u8]) -> Option<Value> {
    let Item::Map(entries) = Item::parse(protected)? else {
        return None;
    };
    let mut headers = Map::new();
    for (label, item) in entries {
        let (name, value) = match label {
            Item::Integer(1) => {
                let (_, name) = COSE_ALGORITHMS
                    .into_iter()
                    .find(|(number, _)| item == Item::Integer(*number))?;
                ("alg", Value::from(name))
            }
            Item::Integer(2) => ("crit", to_json(&item)),
            Item::Integer(3) => ("cty", to_json(&item)),
            Item::Text(name) => (name, to_json(&item)),
            _ => continue,
        };
        if headers.insert(name.to_owned(), value).is_some() {
            return None;
        }
    }
    Some(headers.into())
}

fn to_json(item: &Item<'_>) -> Value {
    match item {
        Item::Integer(number) => Value::from(*number),
        Item::Text(text) => Value::from(*text),
        Item::Array(items) => items.iter().map(to_json).collect(),
        _ => Value::Null,
    }
}
