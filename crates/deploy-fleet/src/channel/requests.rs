//! Signs requests to sites, and keeps them with their outcomes.

use std::{fs, path::PathBuf, time::Duration};

use anyhow::{bail, ensure};
use skep_api::PublicKey;
use skep_deploy_bundle::SigningKey;
use skep_deploy_pull_plan::site::{Errand, Request};

use super::{Channel, now};
use crate::{
    gate::Asked,
    signed::{Purpose, short_key},
};

/// The limits for the requests of one site.
const OPEN_MAX: usize = 10;
const KEPT_MAX: usize = 20;

/// The part of a request that is the same for every site.
pub struct Asking<'a> {
    /// The work.
    pub errand: Errand,
    /// A key that the sites trust for releases.
    pub key: &'a SigningKey,
    /// The login of the person.
    pub author: String,
    /// How long a site may begin it.
    pub lifetime: Duration,
}

impl Channel {
    /// Has the site get a request with the next answer.
    ///
    /// # Errors
    /// If its last report shows that it would refuse, or that the request would cut it off from its releases.
    pub fn ask(&self, name: &str, asking: &Asking<'_>) -> anyhow::Result<Request> {
        let errand = &asking.errand;
        self.update(name, |site| {
            let report = &site.report;
            ensure!(site.received.is_some(), "it has never reported");
            ensure!(report.made.is_some(), "its skep takes no requests: upgrade it");
            ensure!(
                errand.is_among(&report.details.accepts),
                "it does not accept this request: there, add {} to the application's annotation skep.io/accept",
                errand.kind()
            );
            let trusted = &report.details.keys;
            ensure!(
                trusted.is_empty() || trusted.contains(&short_key(asking.key)),
                "it trusts another key, by its last report: pass that one with --key"
            );
            if let Errand::Trust { keys } = errand {
                let keys = keys.iter().map(|key| key.parse()).collect::<Result<Vec<PublicKey>, _>>()?;
                if let Some(release) = self.view(|plan, _| self.release_without_key(plan, site, &keys))? {
                    bail!("it needs {release}, which none of these keys has signed: list the old key too, until it runs a complete bundle of the new one");
                }
            }
            let open = site.requests.iter().filter(|asked| asked.is_open(now())).count();
            ensure!(open < OPEN_MAX, "it has {OPEN_MAX} open requests: wait for these, or for their expiry");
            let request = Request {
                id: skep_image_registry::digest_of(skep_sys::random_token().as_bytes()).hex()[..16].to_owned(),
                site: name.to_owned(),
                cluster: report.cluster.clone(),
                lineage: report.lineage.clone(),
                expires: now().plus(asking.lifetime),
                author: asking.author.clone(),
                errand: errand.clone(),
            };
            if site.requests.len() >= KEPT_MAX
                && let Some(oldest) = site.requests.iter().position(|asked| !asked.is_open(now()))
            {
                fs::remove_file(self.result_file(name, &site.requests.remove(oldest).request)).ok();
            }
            site.requests.push(Asked {
                signed: Purpose::Request.sign(&request, Some(asking.key))?,
                request: request.clone(),
                time: now(),
                outcome: None,
                has_file: false,
            });
            Ok(request)
        })
    }

    /// Where the file of a request is, once it has arrived.
    pub fn result_file(&self, name: &str, request: &Request) -> PathBuf {
        let extension = if request.errand == Errand::SupportBundle {
            "tar.gz"
        } else {
            "txt"
        };
        self.directory.join(format!(
            "results/{name}/{}-{}.{extension}",
            request.errand.kind(),
            request.id
        ))
    }
}
