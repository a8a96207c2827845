//! The parsers behind the dashboard: its editor, its operations, uploaded bundles, and the answers of an identity provider.

#[path = "../../crates/server/src/dashboard/draft.rs"]
mod draft;

use serde_json::{Value, json};
use skep_access::jwt::{Jwt, PublicKey};
use skep_deploy_bundle::{Bundle, Trust};
use skep_deploy_operation::{Action, Operation, Query};
use skep_image_registry::digest_of;

/// The live object in JSON, then after NUL bytes the YAML that an edit began with, and its result. Each answer is in
/// proportion, and a draft that nobody has changed is no conflict.
pub fn editor(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let mut parts = text.split('\0');
    let [live, base, edited] = [(); 3].map(|()| parts.next().unwrap_or_default());
    let answers = [draft::begin(live), draft::finish(live, base, edited)];
    for answer in answers.into_iter().flatten() {
        assert!(answer.to_string().len() <= 100 * text.len() + (1 << 20));
    }
    if let Ok(answer) = draft::finish(live, base, base) {
        assert_eq!(answer["conflicts"], json!([]));
    }
}

/// A query or an action. The process reads the same operation that the server has authorized.
pub fn operation(bytes: &[u8]) {
    let query = serde_json::from_slice::<Query>(bytes).map(Operation::Query);
    let action = serde_json::from_slice::<Box<Action>>(bytes).map(Operation::Action);
    for operation in [query, action].into_iter().flatten() {
        let line = json!(operation).to_string();
        let read: Operation = serde_json::from_str(&line).expect("the process reads what the server writes");
        assert_eq!(json!(read), json!(operation));
    }
}

/// An uploaded file; and, with NUL bytes between, the tables of a bundle whose checksums are right.
pub fn bundle(bytes: &[u8]) {
    let names = ["bundle.json", "patches.json", "index.json"];
    let tables = Vec::from_iter(names.into_iter().zip(bytes.split(|byte| *byte == 0)));
    let sums = tables
        .iter()
        .map(|(name, content)| format!("{}  {name}\n", digest_of(content).hex()));
    let sums = String::from_iter(sums);
    let mut archive = tar::Builder::new(Vec::new());
    for (name, content) in tables.into_iter().chain([("SHA256SUMS", sums.as_bytes())]) {
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        archive
            .append_data(&mut header, name, content)
            .expect("a vector takes it");
    }
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("bundle");
    for file in [bytes, &archive.into_inner().expect("a vector takes it")] {
        std::fs::write(&path, file).expect("a file");
        if let Ok(bundle) = Bundle::open(&path, Trust::Anyone) {
            assert_eq!(bundle.size(), file.len() as u64);
            drop((bundle.architectures(), bundle.program_artifact()));
        }
        assert!(
            Bundle::open(&path, Trust::Keys(&[])).is_err(),
            "nobody has signed it"
        );
    }
}

/// An ID token, then after a NUL byte a JSON Web Key. No token passes without a key.
pub fn id_token(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (token, key) = text.split_once('\0').unwrap_or((&text, ""));
    let key = serde_json::from_str::<Value>(key).ok();
    let key = key.as_ref().and_then(PublicKey::from_jwk);
    if let Some(token) = Jwt::parse(token) {
        assert!(token.issuer().len() <= text.len());
        assert!(token.verify(&[]).is_err());
        drop(token.verify(key.as_slice()));
    }
}
