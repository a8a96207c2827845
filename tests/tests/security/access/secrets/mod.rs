//! Secrets from sources and from sealed manifests, their age, and who has read them.

mod external;
mod sealed;
mod usage;
mod vault;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_tests::{eventually, words};

use super::{SOON, Site};

impl Site {
    /// Waits until a command of the administrator prints the text.
    fn shows(&self, line: &str, text: &str) {
        eventually(&format!("`{line}` shows {text:?}"), SOON, || {
            let outcome = self.0.skep(&words(line));
            (outcome.stdout + &outcome.stderr).contains(text).then_some(())
        });
    }

    fn has_password(&self, secret: &str, password: &str) {
        self.shows(
            &format!("get secret {secret} -n shop -o jsonpath={{.data.password}}"),
            &STANDARD.encode(password),
        );
    }
}

fn source(spec: &str) -> String {
    format!(
        "apiVersion: skep.io/v1\nkind: SecretSource\nmetadata: {{name: main}}\nspec: {{namespaces: ['*'], {spec}}}"
    )
}

fn external(name: &str, interval: &str, entry: &str) -> String {
    format!(
        "apiVersion: skep.io/v1\nkind: ExternalSecret\nmetadata: {{name: {name}, namespace: shop}}\n\
         spec: {{source: main, refreshInterval: {interval}, data: [{{{entry}}}]}}"
    )
}
