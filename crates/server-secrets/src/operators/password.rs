//! [`Password`]: the generator of random passwords.

use std::collections::BTreeSet;

use base64::{
    Engine as _,
    engine::general_purpose::{STANDARD, URL_SAFE},
};
use rand::seq::SliceRandom as _;
use skep_api::CustomObject;

use super::field::Field;
use crate::{Data, hex};

const LENGTH: usize = 24;
/// For all keys together.
const CHARACTERS_MAX: usize = 8192;
const SYMBOLS: &str = "!\"#$%&()*+,-./:<=>?@[\\]^_`{|}~";

pub(super) struct Password<'a> {
    /// Letters, digits and symbols, each with the number to draw.
    classes: [(Vec<char>, usize); 3],
    allows_repeat: bool,
    encoding: &'static str,
    keys: Vec<&'a str>,
}

impl<'a> Password<'a> {
    pub(super) fn parse(object: &'a CustomObject) -> Result<Self, String> {
        let spec = Field::spec(object);
        let mut keys = spec.get("secretKeys").each(|key| key.required())?;
        if keys.is_empty() {
            keys.push("password");
        }
        let length = spec
            .get("length")
            .count()?
            .filter(|length| *length > 0)
            .unwrap_or(LENGTH);
        if length * keys.len() > CHARACTERS_MAX {
            return Err(format!(
                "spec.length: the passwords may have {CHARACTERS_MAX} characters in total"
            ));
        }
        let classes = classes(&spec, length)?;
        let allows_repeat = spec.get("allowRepeat").flag()?;
        if !allows_repeat
            && classes
                .iter()
                .any(|(characters, count)| *count > characters.len())
        {
            return Err("spec.allowRepeat: there are too few different characters for such a password: set it to true".to_owned());
        }
        let encoding = spec
            .get("encoding")
            .choice(&["raw", "base64", "base64url", "hex"])?;
        Ok(Self {
            classes,
            allows_repeat,
            encoding,
            keys,
        })
    }

    /// A new password for each key.
    pub(super) fn generate(&self) -> Data {
        let encoded = |password: String| match self.encoding {
            "base64" => STANDARD.encode(password),
            "base64url" => URL_SAFE.encode(password),
            "hex" => hex::encode(password.as_bytes()),
            _ => password,
        };
        self.keys
            .iter()
            .map(|&key| (key.to_owned(), encoded(self.draw()).into_bytes()))
            .collect()
    }

    /// The thread's generator is a cryptographic one, which the system seeds.
    fn draw(&self) -> String {
        let mut password = Vec::new();
        for (mut characters, count) in self.classes.clone() {
            for _ in 0..count {
                let index = rand::random_range(0..characters.len());
                password.push(if self.allows_repeat {
                    characters[index]
                } else {
                    characters.swap_remove(index)
                });
            }
        }
        password.shuffle(&mut rand::rng());
        password.into_iter().collect()
    }
}

fn classes(spec: &Field<'_>, length: usize) -> Result<[(Vec<char>, usize); 3], String> {
    let digits = spec.get("digits").count()?.unwrap_or(length / 4);
    let symbols = spec.get("symbols").count()?.unwrap_or(length / 4);
    let letters = length
        .checked_sub(digits + symbols)
        .ok_or("spec.length: is less than digits and symbols together")?;
    let has_upper = !spec.get("noUpper").flag()?;
    let stated = spec.get("symbolCharacters").text()?;
    let distinct = BTreeSet::from_iter(
        if stated.is_empty() { SYMBOLS } else { stated }
            .chars()
            .take(CHARACTERS_MAX),
    );
    Ok([
        (
            ('a'..='z').chain(('A'..='Z').filter(|_| has_upper)).collect(),
            letters,
        ),
        (('0'..='9').collect(), digits),
        (distinct.into_iter().collect(), symbols),
    ])
}
