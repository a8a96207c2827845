//! A [`Summary`] as text for people.

use std::{
    cmp::Reverse,
    fmt::{self, Display, Formatter},
    time::Duration,
};

use skep_api::duration::human;

use super::{
    Backups, Cost, Counts, Expiry, ForeignBackup, Health, Security, StoreHealth, Summary, Utilization,
    plural::counted,
};

impl Display for Summary {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(f, "Nodes: {}", self.nodes_line())?;
        self.engines.iter().try_for_each(|group| group.fmt(f))?;
        writeln!(f, "Pods: {}", self.pods_line())?;
        writeln!(
            f,
            "Namespaces: {}",
            groups(&self.namespaces, |name, count| format!("{name}: {count}"))
        )?;
        write!(f, "\nResource utilization:")?;
        if self.nodes_measured < self.node_health.total {
            write!(
                f,
                " {} of {} nodes measured",
                self.nodes_measured, self.node_health.total
            )?;
        }
        writeln!(f, "\n  CPU: {}\n  Memory: {}", self.cpu, self.memory)?;
        writeln!(
            f,
            "\nDeployments: {}",
            self.deployments.line("healthy", "unhealthy")
        )?;
        for (kind, health) in [
            ("StatefulSets", &self.stateful_sets),
            ("DaemonSets", &self.daemon_sets),
        ] {
            if health.total > 0 {
                writeln!(f, "{kind}: {}", health.line("healthy", "unhealthy"))?;
            }
        }
        if self.replicated_volumes.total > 0 {
            let line = self
                .replicated_volumes
                .line("with two current copies", "with one current copy");
            writeln!(f, "Replicated volumes: {line}")?;
        }
        if self.claims.failing > 0 {
            let moving = self.claims.failures("in an unfinished `skep volume move`");
            writeln!(f, "Claims: {moving}")?;
        }
        writeln!(
            f,
            "Services: {}",
            groups(&self.services, |name, count| format!("{count} {name}"))
        )?;
        writeln!(f, "Ingress: {}", self.ingresses.line("with TLS", "without TLS"))?;
        self.write_security(f)?;
        writeln!(f, "\nStore: {}", or(self.store.as_ref(), "not checked"))?;
        if let Some(tolerance) = self.store.as_ref().and_then(StoreHealth::tolerance) {
            writeln!(f, "Fault tolerance: {tolerance}")?;
        }
        if !self.sole_copies.is_empty() {
            let volumes = groups(&self.sole_copies, |node, count| format!("{count} on {node}"));
            writeln!(f, "  Volumes that the loss of their node takes along: {volumes}")?;
            if self.backups.is_empty() {
                writeln!(
                    f,
                    "Backups: NONE of that data; `skep stack backup --nightly DIRECTORY` sets them up, or see `skep explain backupschedule`"
                )?;
            }
        }
        for backups in &self.backups {
            writeln!(f, "Backups: {backups}")?;
        }
        for incident in &self.incidents {
            writeln!(f, "Controllers: {incident}")?;
        }
        writeln!(
            f,
            "Cost: {}",
            or(
                self.cost.as_ref(),
                "unknown (no node is in a NodePool with spec.pricePerHour)"
            )
        )
    }
}

impl Summary {
    fn write_security(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let scans = self.security.as_ref().map(Security::scans_line);
        writeln!(f, "\nSecurity:\n  Image scans: {}", or(scans, "not checked"))?;
        writeln!(f, "  Network policies: {}", self.policies_line())?;
        for (label, line) in self.security.iter().flat_map(Security::lines) {
            writeln!(f, "  {label}: {line}")?;
        }
        writeln!(f, "  Certificates: {}", or(self.next_expiry.as_ref(), "none"))?;
        self.write_security_warnings(f)
    }

    fn write_security_warnings(&self, f: &mut Formatter<'_>) -> fmt::Result {
        const SHOWN_MAX: usize = 20;
        for warning in self.security_warnings.iter().take(SHOWN_MAX) {
            writeln!(f, "  Warning: {warning}")?;
        }
        match self.security_warnings.len().saturating_sub(SHOWN_MAX) {
            0 => Ok(()),
            more => writeln!(f, "  {more} more in skep status -o json"),
        }
    }

    fn nodes_line(&self) -> String {
        let mut line = groups(&self.nodes, |name, count| format!("{count} {name}"));
        let asleep = self
            .nodes
            .values()
            .sum::<u64>()
            .saturating_sub(self.node_health.total);
        if asleep > 0 {
            line += &format!(", {asleep} powered off");
        }
        if self.node_health.failing > 0 {
            line += &format!(", {}", self.node_health.failures("not ready"));
        }
        line
    }

    fn pods_line(&self) -> String {
        let count = |phase: &str| self.pods.get(phase).copied().unwrap_or(0);
        let mut line = format!("{} running", count("Running"));
        if self.pods_not_ready > 0 {
            line += &format!(" ({} not ready)", self.pods_not_ready);
        }
        let suspended = count(skep_api::Node::SHUTDOWN);
        if suspended > 0 {
            line += &format!(", {suspended} stopped by a shutdown");
        }
        line += &format!(", {} pending", count("Pending"));
        for (scheduler, count) in self.pods_of_other_schedulers.iter().take(3) {
            line += &format!(" ({count} for the scheduler {scheduler:?})");
        }
        line += &format!(", {} failed", count("Failed"));
        for phase in ["Succeeded", "Unknown"]
            .into_iter()
            .filter(|phase| count(phase) > 0)
        {
            line += &format!(", {} {}", count(phase), phase.to_lowercase());
        }
        line
    }

    fn policies_line(&self) -> String {
        let policies = &self.policies;
        if policies.total == 0 {
            return "none".to_owned();
        }
        if policies.unenforcing_nodes > 0 {
            return format!(
                "{}, NOT enforced on {} with --pod-network engine",
                policies.total,
                counted(policies.unenforcing_nodes, "node")
            );
        }
        if policies.default_deny_namespaces == self.namespaces.values().sum::<u64>() {
            return format!(
                "Enforced (default-deny + {})",
                counted(policies.allow_rules, "allow rule")
            );
        }
        format!(
            "{} (default-deny in {} of {} + {})",
            policies.total,
            policies.default_deny_namespaces,
            counted(self.namespaces.values().sum(), "namespace"),
            counted(policies.allow_rules, "allow rule"),
        )
    }
}

impl Health {
    fn line(&self, good: &str, bad: &str) -> String {
        match (self.total, self.failing) {
            (0, _) => "0".to_owned(),
            (total, 0) => format!("{total} (all {good})"),
            (total, _) => format!("{total} ({})", self.failures(bad)),
        }
    }

    pub(super) fn failures(&self, bad: &str) -> String {
        let more = if self.failing > self.examples.len() as u64 {
            ", …"
        } else {
            ""
        };
        format!("{} {bad}: {}{more}", self.failing, self.examples.join(", "))
    }
}

impl Display for Utilization {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.used {
            Some(used) => write!(f, "{used}% of cluster capacity")?,
            None => write!(f, "not measured")?,
        }
        self.requested
            .map_or(Ok(()), |requested| write!(f, " ({requested}% requested)"))
    }
}

impl StoreHealth {
    /// How many more servers may fail, or what would let one; `None` if the voters are not known.
    pub fn tolerance(&self) -> Option<String> {
        let spare = self.spare()?;
        Some(match (self.voters.total, spare) {
            (1, _) => "none with one server; `skep invite --role server` adds two".to_owned(),
            (2, _) => {
                "none, as both servers are needed; `skep invite --role witness` adds a third vote".to_owned()
            }
            (_, 0) => "none until an unreachable server is back or replaced".to_owned(),
            _ => format!("{} may fail", counted(spare, "server")),
        })
    }
}

impl Display for StoreHealth {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let servers = counted(self.servers.total, "server");
        match (self.read_millis, self.servers.failing) {
            (None, _) => write!(
                f,
                "NO QUORUM among {servers}; the figures above may be out of date"
            ),
            (Some(millis), 0) => write!(f, "healthy ({servers}, quorum read in {millis:.1} ms)"),
            (Some(_), _) => write!(
                f,
                "degraded ({servers}, {})",
                self.servers.failures("unreachable")
            ),
        }
    }
}

impl Display for Backups {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let foreign = ForeignBackup::in_error(&self.error);
        match self.age_seconds.map(Duration::from_secs) {
            Some(age) if self.damaged => write!(
                f,
                "the last complete one of {} is {} old, and SUSPECT",
                self.schedule,
                human(age)
            )?,
            _ if let Some(ForeignBackup(name)) = foreign => {
                write!(f, "the last good one of {} is {name}", self.schedule)?;
            }
            Some(age) => write!(f, "the last good one of {} is {} old", self.schedule, human(age))?,
            None => write!(f, "{} has NO good one yet", self.schedule)?,
        }
        if foreign.is_some() {
            write!(f, "; it WAITS for a restore or a take-over")?;
        } else if !self.error.is_empty() {
            write!(f, "; its last attempt FAILED: {}", self.error)?;
        }
        if self.suspended {
            write!(f, "; it is suspended")?;
        }
        self.left_out
            .iter()
            .try_for_each(|line| write!(f, "\n  Not saved: {line}"))?;
        self.dropped
            .iter()
            .try_for_each(|line| write!(f, "\n  No longer covered: {line}"))
    }
}

impl Display for Expiry {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let span = human(Duration::from_secs(self.seconds_left.unsigned_abs()));
        if self.seconds_left < 0 {
            write!(f, "EXPIRED {span} ago: {}", self.subject)
        } else {
            write!(f, "the first expires in {span}: {}", self.subject)
        }
    }
}

impl Display for Cost {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}/month", money(self.monthly))?;
        if self.spot_savings > 0.0 {
            write!(f, " (spot savings: {}/month)", money(self.spot_savings))?;
        }
        if self.unpriced_nodes > 0 {
            write!(
                f,
                ", plus {} without a price",
                counted(self.unpriced_nodes, "node")
            )?;
        }
        Ok(())
    }
}

/// The total, and the groups by size.
fn groups(counts: &Counts, group: fn(&str, u64) -> String) -> String {
    let total: u64 = counts.values().sum();
    if counts.keys().all(String::is_empty) {
        return total.to_string();
    }
    let mut sorted: Vec<_> = counts.iter().collect();
    sorted.sort_by_key(|(name, count)| (name.is_empty(), Reverse(**count)));
    let parts = sorted
        .into_iter()
        .map(|(name, count)| group(if name.is_empty() { "other" } else { name }, *count));
    format!("{total} ({})", parts.collect::<Vec<_>>().join(", "))
}

fn money(amount: f64) -> String {
    let mut digits = format!("{amount:.0}");
    for position in (1..digits.len()).rev().skip(2).step_by(3) {
        digits.insert(position, ',');
    }
    digits
}

fn or(value: Option<impl Display>, otherwise: &str) -> String {
    value.map_or_else(|| otherwise.to_owned(), |value| value.to_string())
}
