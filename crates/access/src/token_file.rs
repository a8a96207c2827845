//! Static bearer tokens, in the format of Kubernetes' `--token-auth-file`: `token,user,uid,"group1,group2"`.

use std::{collections::BTreeMap, str::FromStr, sync::Arc};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use ring::digest::{SHA256, digest};

use crate::User;

const TOKEN_CHARS_MIN: usize = 16;

/// Users by the [`fingerprint`] of their token.
#[derive(Clone, Debug, Default)]
pub struct TokenFile(BTreeMap<String, Arc<User>>);

/// An invalid line. The message never quotes it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {why}")]
pub struct TokenFileError {
    line: usize,
    why: String,
}

/// A hash of a token: comparing hashes reveals nothing through timing.
pub fn fingerprint(token: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, token.as_bytes()))
}

impl TokenFile {
    /// The user of the token with this fingerprint.
    pub fn user(&self, fingerprint: &str) -> Option<&Arc<User>> {
        self.0.get(fingerprint)
    }

    fn add(&mut self, line: &str) -> Result<(), String> {
        let fields = fields(line).ok_or("a quote is not closed")?;
        let field = |index: usize| fields.get(index).copied().unwrap_or_default();
        if fields.len() > 4 || field(1).is_empty() {
            return Err(r#"write TOKEN,USER,UID,"GROUP1,GROUP2""#.to_owned());
        }
        if field(0).len() < TOKEN_CHARS_MIN {
            return Err(format!(
                "a token needs at least {TOKEN_CHARS_MIN} characters: `openssl rand -hex 24` makes one"
            ));
        }
        let groups = field(3)
            .split(',')
            .map(str::trim)
            .filter(|group| !group.is_empty());
        let user = User {
            uid: field(2).to_owned(),
            ..User::new(field(1), groups.map(str::to_owned))
        };
        match self.0.insert(fingerprint(field(0)), Arc::new(user)) {
            Some(_) => Err("an earlier line has the same token".to_owned()),
            None => Ok(()),
        }
    }
}

impl FromStr for TokenFile {
    type Err = TokenFileError;

    fn from_str(text: &str) -> Result<Self, TokenFileError> {
        let mut file = Self::default();
        for (line, text) in (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim)) {
            if !text.is_empty() && !text.starts_with('#') {
                file.add(text).map_err(|why| TokenFileError { line, why })?;
            }
        }
        Ok(file)
    }
}

/// Splits at the commas outside quotes; `None` if a quote is open at the end.
fn fields(line: &str) -> Option<Vec<&str>> {
    let mut is_quoted = false;
    let fields = line.split(|letter| {
        is_quoted ^= letter == '"';
        letter == ',' && !is_quoted
    });
    let fields = fields.map(|field| field.trim().trim_matches('"')).collect();
    (!is_quoted).then_some(fields)
}
