//! Tables in kubectl's style: upper-case headings, columns separated by three spaces.

/// A table.
#[derive(Clone, Debug)]
pub struct Table {
    /// False omits the headings.
    pub show_headers: bool,
    /// True colours words that describe an object's state.
    pub color: bool,
    headers: Vec<String>,
    rows: Vec<Vec<String>>,
}

impl Table {
    /// An empty table.
    pub fn new<H: Into<String>>(headers: impl IntoIterator<Item = H>) -> Self {
        let headers = headers
            .into_iter()
            .map(|header| one_line(header.into()))
            .collect();
        Self {
            show_headers: true,
            color: false,
            headers,
            rows: Vec::new(),
        }
    }

    /// Adds a row, one cell for each heading.
    pub fn push(&mut self, row: impl Into<Vec<String>>) {
        self.rows.push(row.into().into_iter().map(one_line).collect());
    }

    /// The width of each column, not less than `at_least`.
    pub fn widths(&self, at_least: &[usize]) -> Vec<usize> {
        let mut widths: Vec<usize> = at_least.to_vec();
        widths.resize(self.headers.len().max(widths.len()), 0);
        let shown = self.show_headers.then_some(&self.headers);
        for row in shown.into_iter().chain(&self.rows) {
            for (cell, width) in row.iter().zip(&mut widths) {
                *width = (*width).max(cell.chars().count());
            }
        }
        widths
    }

    /// Formats the table.
    pub fn render(&self) -> String {
        self.render_with(&self.widths(&[]))
    }

    /// Formats the table with these column widths.
    pub fn render_with(&self, widths: &[usize]) -> String {
        let mut text = String::new();
        if self.show_headers && !self.headers.is_empty() {
            line(&mut text, &self.headers, widths, |_| None);
        }
        for row in &self.rows {
            let paint = |cell: &str| if self.color { state_color(cell) } else { None };
            line(&mut text, row, widths, paint);
        }
        text
    }
}

/// A cell can neither control the terminal nor pose as another row.
fn one_line(cell: String) -> String {
    if !cell.contains(char::is_control) {
        return cell;
    }
    skep_sys::terminal::escape(&cell).replace(['\n', '\t'], " ")
}

fn line(text: &mut String, cells: &[String], widths: &[usize], paint: impl Fn(&str) -> Option<&'static str>) {
    for (index, cell) in cells.iter().enumerate() {
        match paint(cell) {
            Some(color) => text.extend([color, cell, "\x1b[0m"]),
            None => text.push_str(cell),
        }
        if index + 1 < cells.len() {
            let width = widths.get(index).copied().unwrap_or(0);
            let padding = width.saturating_sub(cell.chars().count()) + 3;
            text.extend(std::iter::repeat_n(' ', padding));
        }
    }
    text.push('\n');
}

/// The colour of a word that describes an object's state; `None` for others.
fn state_color(cell: &str) -> Option<&'static str> {
    const GREEN: &str = "\x1b[32m";
    const YELLOW: &str = "\x1b[33m";
    const RED: &str = "\x1b[31m";
    Some(match cell {
        "Running" | "Ready" | "Active" | "Completed" | "Succeeded" | "Bound" | "Available" => GREEN,
        "Pending" | "ContainerCreating" | "PodInitializing" | "Terminating" | "Unknown" | "Warning" => YELLOW,
        "Failed"
        | "Error"
        | "CrashLoopBackOff"
        | "ImagePullBackOff"
        | "ErrImagePull"
        | "OOMKilled"
        | "Evicted"
        | "NotReady"
        | "ErrImageNeverPull"
        | "ErrImagePolicy"
        | "CreateContainerConfigError"
        | "CreateContainerError"
        | "RunContainerError"
        | "InvalidImageName"
        | "ContainerCannotRun"
        | "StartError"
        | "DeadlineExceeded" => RED,
        _ if cell.starts_with("Init:") => YELLOW,
        _ if cell.starts_with("Ready,") => YELLOW,
        _ if cell.starts_with("NotReady,") => RED,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn pods() -> Table {
        let mut table = Table::new(["NAME", "READY", "STATUS"]);
        table.push(["web-0", "1/1", "Running"].map(str::to_owned));
        table.push(["a-much-longer-name", "0/1", "CrashLoopBackOff"].map(str::to_owned));
        table
    }

    #[test]
    fn columns_stand_three_spaces_apart() {
        expect![[r#"
            NAME                 READY   STATUS
            web-0                1/1     Running
            a-much-longer-name   0/1     CrashLoopBackOff
        "#]]
        .assert_eq(&pods().render());
    }

    #[test]
    fn without_headings_columns_are_as_wide_as_their_cells() {
        let mut table = pods();
        table.show_headers = false;
        expect![[r#"
            web-0                1/1   Running
            a-much-longer-name   0/1   CrashLoopBackOff
        "#]]
        .assert_eq(&table.render());
    }

    #[test]
    fn a_cell_stays_text_on_one_line() {
        let mut table = Table::new(["MESSAGE", "AGE"]);
        table.push(["\x1b[2Ja\nb", "1s"].map(str::to_owned));
        assert_eq!(table.render(), "MESSAGE    AGE\n^[[2Ja b   1s\n");
    }

    #[test]
    fn colour_changes_no_alignment() {
        let mut table = pods();
        table.color = true;
        let text = table.render();
        assert!(text.contains("\x1b[32mRunning\x1b[0m"));
        assert!(text.contains("\x1b[31mCrashLoopBackOff\x1b[0m"));
        let plain = text
            .replace("\x1b[32m", "")
            .replace("\x1b[31m", "")
            .replace("\x1b[0m", "");
        assert_eq!(plain, pods().render());
    }
}
