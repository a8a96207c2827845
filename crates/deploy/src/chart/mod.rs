//! Helm charts: running Helm, its records of releases, and values.

pub mod claims;
pub mod helm;
pub mod packaged;
mod post_renderer;
pub(crate) mod revision;
pub mod unpacked;

use anyhow::{Context as _, bail, ensure};
use serde_json::Value;
use skep_api::{Kind, names, yaml};
use skep_client::{Context, reads::Listing, text::read_text};
use skep_deploy_render::refuse_bare_ciphertext;
pub use skep_deploy_render::scratch::private_directory;

pub use self::post_renderer::POST_RENDER_ERROR;

/// Helm's limit.
const RELEASE_CHARS_MAX: usize = 53;

/// The Secrets in which Helm records the revisions of a release.
pub(crate) async fn records(ctx: &Context, namespace: &str, release: &str) -> anyhow::Result<Vec<Value>> {
    let listing = Listing {
        label_selector: format!("owner=helm,name={release}"),
        ..Listing::new(Kind::Secret, namespace)
    };
    listing.objects(ctx).await
}

/// The arguments of Helm's `--api-versions` for these kinds.
pub fn api_versions(kinds: &[Kind]) -> Vec<String> {
    kinds
        .iter()
        .map(|kind| format!("{0},{0}/{kind}", kind.api_version()))
        .collect()
}

/// The name goes into file names, selectors and Helm's arguments.
fn check_release(name: &str) -> anyhow::Result<()> {
    if let Some(problem) = names::dns_subdomain(name) {
        bail!("the release name {name:?}: {problem}");
    }
    ensure!(
        name.len() <= RELEASE_CHARS_MAX,
        "the release name {name:?} has more than {RELEASE_CHARS_MAX} characters"
    );
    Ok(())
}

/// An unencrypted values file in UTF-8. Its syntax is checked here, because Helm's error would name a temporary copy.
pub fn read_values(file: &str) -> anyhow::Result<Vec<u8>> {
    let text = read_text(file.as_ref())?;
    for values in yaml::chart_documents(&text).with_context(|| file.to_owned())? {
        refuse_bare_ciphertext(file, &values)?;
    }
    Ok(text.into())
}

/// Sorts arguments `[RELEASE:]TEXT` by release. The prefix is optional if there is only one.
pub fn by_release<'a>(
    flag: &str,
    arguments: &'a [String],
    releases: &[&str],
) -> anyhow::Result<Vec<Vec<&'a str>>> {
    let mut sorted = vec![Vec::new(); releases.len()];
    for argument in arguments {
        let position = |name| releases.iter().position(|release| *release == name);
        match (
            argument
                .split_once(':')
                .and_then(|(name, text)| Some((position(name)?, text))),
            releases,
        ) {
            (Some((index, text)), _) => sorted[index].push(text),
            (None, [_]) => sorted[0].push(argument),
            (None, []) => bail!("{flag} is for charts, and there is none"),
            (None, _) => bail!(
                "with several charts, {flag} must begin with the release and a colon: {}",
                releases.join(" or ")
            ),
        }
    }
    Ok(sorted)
}
