//! Finds the machines whose clocks differ from most others.

use std::{collections::BTreeMap, time::Duration};

use skep_api::{Kind, ObjectKey, duration::human};

use super::Findings;
use crate::{Code, Observed, Subject};

/// Well above the time that evidence may take to reach the judging server.
const SKEW_MAX: Duration = Duration::from_mins(2);

pub(super) fn judge(findings: &mut Findings, observed: &Observed) {
    let mut clocks = BTreeMap::new();
    for (name, sighting) in observed.nodes.iter().filter(|(_, sighting)| sighting.is_fresh()) {
        let subject = Subject::Object(Kind::Node, ObjectKey::cluster(name));
        clocks.extend(sighting.clock_ahead_millis.map(|ahead| (name, (ahead, subject))));
    }
    for server in &observed.servers {
        let ahead = server.fresh().and_then(|sighting| sighting.clock_ahead_millis);
        clocks.extend(ahead.map(|ahead| (&server.name, (ahead, Subject::Server(&server.name)))));
    }
    let Some(usual) = median(clocks.values().map(|(ahead, _)| *ahead).collect()) else {
        return;
    };
    let others = match clocks.len() {
        ..=2 => format!("that of {}", observed.server),
        _ => "those of most machines".to_owned(),
    };
    for (name, (ahead, subject)) in clocks {
        let skew = Duration::from_millis(ahead.abs_diff(usual));
        if skew > SKEW_MAX {
            let direction = if ahead > usual { "ahead of" } else { "behind" };
            let problem = format!("the clock of {name} is {} {direction} {others}", human(skew));
            findings.add(
                Code::ClockSkew,
                subject,
                problem,
                "compare `date` on the machines, and set the wrong clock",
            );
        }
    }
}

/// Of two middle values, the one nearer to the judging server's clock.
fn median(mut offsets: Vec<i64>) -> Option<i64> {
    offsets.sort_unstable();
    let middle = offsets.get(offsets.len().checked_sub(1)? / 2..=offsets.len() / 2)?;
    middle.iter().copied().min_by_key(|offset| offset.unsigned_abs())
}
