//! [`Ledger`]: the requests that a site has taken, by which each runs at most once.

use serde::{Deserialize, Serialize};
use skep_api::Time;

use super::{Request, RequestOutcome, RequestState, SiteReport};

const ENTRIES_MAX: usize = 100;

/// A request is entered before its work begins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Ledger {
    entries: Vec<(Time, RequestOutcome)>,
    /// The latest expiry of the entries that were dropped. No request up to it is taken, whatever the clock says.
    forgotten: Option<Time>,
}

impl Ledger {
    /// The site's word on a request; `None` if it is due. `is_signed` says whether a trusted key has signed it.
    pub fn judge(
        &self,
        request: &Request,
        is_signed: bool,
        report: &SiteReport,
        now: Time,
    ) -> Option<RequestOutcome> {
        if let Some((_, known)) = self.entries.iter().find(|(_, known)| known.id == request.id) {
            return Some(known.clone());
        }
        let why = if !is_signed {
            "no key that the site trusts has signed it".to_owned()
        } else if (&request.site, &request.cluster) != (&report.site, &report.cluster) {
            "it is for another cluster".to_owned()
        } else if !request.lineage.is_empty() && request.lineage != report.lineage {
            "the site has been restored since, and may have run it before: ask again".to_owned()
        } else if request.expires < now || Some(request.expires) <= self.forgotten {
            "it has expired by the site's clock".to_owned()
        } else if !request.errand.is_among(&report.details.accepts) {
            format!("the site does not accept the request {}", request.errand.kind())
        } else {
            return None;
        };
        Some(RequestOutcome::new(&request.id, RequestState::Refused, why))
    }

    /// Adds or replaces the outcome of a request.
    pub fn enter(&mut self, request: &Request, outcome: RequestOutcome) {
        self.entries.retain(|(_, known)| known.id != request.id);
        self.entries.push((request.expires, outcome));
        self.entries.sort_by_key(|(expires, _)| *expires);
        if self.entries.len() > ENTRIES_MAX {
            self.forgotten = self.forgotten.max(Some(self.entries.remove(0).0));
        }
    }
}
