//! Splits the clusters of a rollout into waves.

use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The size of one wave.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum WaveSize {
    /// A number of clusters.
    Clusters(usize),
    /// Of all clusters, rounded up.
    Percent(usize),
}

impl FromStr for WaveSize {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let percent = text.strip_suffix('%');
        match (percent.unwrap_or(text).parse(), percent) {
            (Ok(count @ 1..), None) => Ok(Self::Clusters(count)),
            (Ok(percent @ 1..=100), Some(_)) => Ok(Self::Percent(percent)),
            _ => Err("write a number of clusters from 1, or a share from 1% to 100%"),
        }
    }
}

/// The last size repeats until every cluster is in a wave.
pub fn split<'a, T>(clusters: &'a [T], sizes: &[WaveSize]) -> Vec<&'a [T]> {
    let mut rest = clusters;
    let sizes = sizes.iter().chain(sizes.last().into_iter().cycle());
    let waves = sizes.map_while(|size| {
        let count = match *size {
            WaveSize::Clusters(count) => count,
            WaveSize::Percent(percent) => (clusters.len() * percent).div_ceil(100),
        };
        rest.split_off(..count.min(rest.len()))
            .filter(|wave| !wave.is_empty())
    });
    waves.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lengths(clusters: usize, sizes: &str) -> Vec<usize> {
        let sizes: Vec<WaveSize> = sizes.split(',').map(|size| size.parse().unwrap()).collect();
        split(&vec![(); clusters], &sizes)
            .into_iter()
            .map(<[()]>::len)
            .collect()
    }

    #[test]
    fn the_last_size_repeats_and_shares_round_up() {
        assert_eq!(lengths(10, "1,25%"), [1, 3, 3, 3]);
        assert_eq!(lengths(10, "1,25%,100%"), [1, 3, 6]);
        assert_eq!(lengths(2, "1%,50,3"), [1, 1]);
        assert!(lengths(0, "100%").is_empty());
    }

    #[test]
    fn a_wave_has_at_least_one_cluster() {
        for size in ["0", "0%", "101%", "-1", "", "%"] {
            assert!(size.parse::<WaveSize>().is_err(), "{size}");
        }
    }
}
