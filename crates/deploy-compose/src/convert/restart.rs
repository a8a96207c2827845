//! When a service's container is started again.

use skep_api::stack::Restart;

use super::{Converter, Service};
use crate::node::Node;

impl Converter<'_> {
    /// The stated policy, or else that of the program which the service was written for. A service without `deploy` in a file that
    /// has some may be Swarm's or Compose's: a task then runs once, and a server that fails comes back.
    pub(super) fn restart(&mut self, service: &Service<'_>) -> Restart {
        if let Some(stated) = self
            .report
            .keep(&service.node["restart"].at, stated(service.node))
            .flatten()
        {
            return stated;
        }
        if service.is_swarms() || self.runs_to_completion(service) {
            return Restart::Always;
        }
        if self.services.iter().any(|other| other.node["deploy"].is_set()) {
            return Restart::OnFailure(None);
        }
        let known = self.options.site.services.get(&service.name);
        if known.is_some_and(|known| known.always_restarts) {
            let message = "from now on it is not restarted when it ends, as under Compose: write `restart: unless-stopped` to keep that";
            self.report.warn(&service.node.at, message);
        }
        Restart::Never
    }
}

/// The policy in the file, if there is one.
pub(super) fn stated(service: &Node) -> Result<Option<Restart>, String> {
    let policy = &service["deploy"]["restart_policy"];
    Ok(Some(match policy["condition"].or(&service["restart"]).str() {
        "" => return Ok(None),
        "any" | "always" | "unless-stopped" => Restart::Always,
        "no" | "none" | "false" => Restart::Never,
        "on-failure" => Restart::OnFailure(policy["max_attempts"].number().filter(|most| *most > 0)),
        other => match other.strip_prefix("on-failure:").map(str::parse) {
            // As in Docker, 0 is no limit.
            Some(Ok(attempts)) => Restart::OnFailure(Some(attempts).filter(|most| *most > 0)),
            _ => {
                return Err(format!(
                    "unknown value `{other}`: write always, unless-stopped, on-failure or no"
                ));
            }
        },
    }))
}
