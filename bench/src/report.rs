//! Prints results: a table for people, JSON lines for programs, and Markdown for the manual.

use serde_json::json;

/// Collects rows.
#[derive(Default)]
pub(crate) struct Report {
    /// Print JSON lines.
    pub(crate) json: bool,
    rows: Vec<(Row, Aim)>,
}

/// Whether a ratio has to be at most or at least the aim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Aim {
    AtMost,
    AtLeast,
    /// No other program is measured: the peer's figure is an upper limit.
    Limit,
}

/// A result and the figure that it is compared with.
pub(crate) struct Row {
    /// The benchmark.
    pub(crate) bench: &'static str,
    /// The measured quantity and its baseline.
    pub(crate) row: String,
    /// skep's figure.
    pub(crate) ours: f64,
    /// The other program's figure, or the limit.
    pub(crate) peer: f64,
    /// The unit of both.
    pub(crate) unit: &'static str,
    /// Limit for `ours / peer`: an upper one, or a lower one with [`Report::add_at_least`].
    pub(crate) aim: f64,
}

impl Row {
    pub(crate) fn new(
        bench: &'static str,
        row: String,
        [ours, peer]: [f64; 2],
        unit: &'static str,
        aim: f64,
    ) -> Self {
        Self {
            bench,
            row,
            ours,
            peer,
            unit,
            aim,
        }
    }

    fn ratio(&self) -> f64 {
        self.ours / self.peer
    }

    fn met(&self, aim: Aim) -> bool {
        match aim {
            Aim::AtMost | Aim::Limit => self.ratio() <= self.aim,
            Aim::AtLeast => self.ratio() >= self.aim,
        }
    }

    fn markdown(&self, aim: Aim) -> String {
        let [ours, peer] = [self.ours, self.peer].map(|figure| with_unit(figure, self.unit));
        let ratio = self.ratio();
        let comparison = match aim {
            Aim::AtMost => format!("{peer} | {ratio:.2} | {}", self.aim),
            Aim::AtLeast => format!("{peer} | {ratio:.2} | at least {}", self.aim),
            Aim::Limit => format!("| | {peer}"),
        };
        let verdict = if self.met(aim) { "" } else { ", missed" };
        format!("| {} | {ours} | {comparison}{verdict} |\n", self.row)
    }
}

impl Report {
    /// Adds a result for which less is better; printed at once in JSON.
    pub(crate) fn add(&mut self, row: Row) {
        self.add_with(row, Aim::AtMost);
    }

    /// Adds a result for which more is better.
    pub(crate) fn add_at_least(&mut self, row: Row) {
        self.add_with(row, Aim::AtLeast);
    }

    /// Adds skep's figure and its upper limit, where no other program is measured.
    pub(crate) fn add_limited(
        &mut self,
        bench: &'static str,
        row: &str,
        figures: [f64; 2],
        unit: &'static str,
    ) {
        self.add_with(Row::new(bench, row.to_owned(), figures, unit, 1.0), Aim::Limit);
    }

    /// The benchmarks that have results, in their order.
    pub(crate) fn benchmarks(&self) -> Vec<&'static str> {
        let mut names = Vec::from_iter(self.rows.iter().map(|(row, _)| row.bench));
        names.dedup();
        names
    }

    /// The results of one benchmark as a table.
    pub(crate) fn markdown(&self, bench: &str) -> String {
        let rows = self.rows.iter().filter(|(row, _)| row.bench == bench);
        "| figure | skep | peer | ratio | aim |\n|---|---:|---:|---:|---|\n".to_owned()
            + &String::from_iter(rows.map(|(row, aim)| row.markdown(*aim)))
    }

    fn add_with(&mut self, row: Row, aim: Aim) {
        if self.json {
            println!(
                "{}",
                json!({
                    "bench": row.bench, "row": row.row, "ours": row.ours, "peer": row.peer, "unit": row.unit,
                    "ratio": row.ratio(), "aim": row.aim,
                    "more_is_better": aim == Aim::AtLeast, "met": row.met(aim),
                })
            );
        }
        self.rows.push((row, aim));
    }

    /// Prints the table.
    pub(crate) fn finish(&self) {
        if self.json {
            return;
        }
        let width = self
            .rows
            .iter()
            .map(|(row, _)| row.row.len())
            .max()
            .unwrap_or(0)
            .max(3);
        println!(
            "{:13} {:width$} {:>10} {:>10} {:5} {:>7} {:>9}  met",
            "bench", "row", "ours", "peer", "unit", "ratio", "aim"
        );
        for (row, wanted) in &self.rows {
            let ratio = row.ratio();
            let met = if row.met(*wanted) { "yes" } else { "no" };
            let sign = if *wanted == Aim::AtLeast { ">=" } else { "<=" };
            let Row {
                bench,
                row: name,
                ours,
                peer,
                unit,
                aim,
            } = row;
            println!(
                "{bench:13} {name:width$} {ours:>10.2} {peer:>10.2} {unit:5} {ratio:>7.4} {sign}{aim:>7.2}  {met}"
            );
        }
    }
}

/// At least two significant digits, and a comma for thousands.
fn with_unit(figure: f64, unit: &str) -> String {
    let number = match figure {
        ..1.0 => format!("{figure:.2}"),
        1.0..10.0 => format!("{figure:.1}"),
        _ => {
            let mut digits = format!("{figure:.0}");
            if digits.len() > 3 {
                digits.insert(digits.len() - 3, ',');
            }
            digits
        }
    };
    match unit {
        "/s" | "1/s" => format!("{number}/s"),
        "us" => format!("{number} µs"),
        _ => format!("{number} {unit}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_has_the_rows_of_its_benchmark_and_marks_missed_aims() {
        let mut report = Report::default();
        report.add(Row::new("a", "time".to_owned(), [2.54, 12.4], "us", 0.2));
        report.add_at_least(Row::new("a", "rate".to_owned(), [5809.6, 999.7], "/s", 2.0));
        report.add_limited("a", "load", [0.031, 0.5], "%");
        report.add_limited("b", "file", [64.0, 54.0], "MiB");
        assert_eq!(report.benchmarks(), ["a", "b"]);
        assert_eq!(
            Vec::from_iter(report.markdown("a").lines().skip(2)),
            [
                "| time | 2.5 µs | 12 µs | 0.20 | 0.2, missed |",
                "| rate | 5,810/s | 1,000/s | 5.81 | at least 2 |",
                "| load | 0.03 % | | | 0.50 % |",
            ]
        );
        assert!(
            report
                .markdown("b")
                .ends_with("| file | 64 MiB | | | 54 MiB, missed |\n")
        );
    }
}
