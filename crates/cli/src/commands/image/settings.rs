//! `skep image settings`.

use std::collections::BTreeMap;

use clap::Args;
use skep_image_transfer::Cluster;
use skep_proto::ImageSettings;

use crate::output::{self, Table};

const ALL_ZONES: &str = "*";

/// In bytes per second, largest first.
const UNITS: [(&str, f64); 3] = [("Gbit", 125e6), ("Mbit", 125e3), ("kbit", 125.0)];

#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep image settings --offline
  skep image settings --limit 20Mbit --limit harbour=512kbit
  skep image settings --offline=false --limit harbour=none")]
pub(super) struct Settings {
    /// Never contact a registry outside the cluster
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    offline: Option<bool>,
    /// How many connected nodes hold each pushed or pinned image, 1 to 16
    #[arg(long, value_name = "N")]
    copies: Option<u32>,
    /// Bandwidth for images into each zone, or into the named one; `none` removes the limit
    #[arg(long, value_name = "[ZONE=]RATE", value_parser = parse_limit)]
    limit: Vec<(String, u64)>,
}

impl Settings {
    pub(super) async fn run(self, cluster: &Cluster) -> anyhow::Result<()> {
        let site_bytes_per_second = self.limit.into_iter().collect();
        let settings = cluster
            .configure(ImageSettings {
                offline: self.offline,
                copies: self.copies,
                site_bytes_per_second,
            })
            .await?;
        let mut table = Table::new(["SETTING", "VALUE"]);
        table.push(["offline".to_owned(), settings.offline().to_string()]);
        table.push(["copies".to_owned(), settings.copies().to_string()]);
        let mut limits = BTreeMap::from_iter(settings.site_bytes_per_second);
        table.push(["limit".to_owned(), rate(limits.remove(ALL_ZONES).unwrap_or(0))]);
        for (zone, limit) in limits {
            table.push([format!("limit {zone}"), rate(limit)]);
        }
        output::write(&table.render())
    }
}

fn parse_limit(text: &str) -> Result<(String, u64), &'static str> {
    let (zone, rate) = text.split_once('=').unwrap_or((ALL_ZONES, text));
    let rate = rate.trim_end_matches("/s").to_lowercase();
    let in_unit = |(unit, bytes): &(&str, f64)| {
        let number: f64 = rate.strip_suffix(&unit.to_lowercase())?.trim().parse().ok()?;
        (number.is_finite() && number > 0.0).then_some((number * bytes).ceil() as u64)
    };
    let bytes = if rate == "none" {
        Some(0)
    } else {
        UNITS.iter().find_map(in_unit)
    };
    Ok((
        zone.to_owned(),
        bytes.ok_or("write a rate such as 512kbit or 20Mbit, or none")?,
    ))
}

fn rate(bytes_per_second: u64) -> String {
    let rate = bytes_per_second as f64;
    let unit = UNITS.iter().find(|(_, bytes)| rate >= *bytes);
    unit.map_or("none".to_owned(), |(unit, bytes)| {
        format!("{}{unit}", rate / bytes)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_need_a_unit() {
        assert_eq!(parse_limit("1.5 mbit/s"), Ok(("*".to_owned(), 187_500)));
        assert_eq!(rate(187_500), "1.5Mbit");
        assert_eq!(parse_limit("harbour=none"), Ok(("harbour".to_owned(), 0)));
        for wrong in ["20", "20MB", "-1Mbit", "0kbit", "infMbit", "harbour="] {
            assert!(parse_limit(wrong).is_err(), "{wrong}");
        }
    }
}
