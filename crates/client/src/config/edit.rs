//! Edits a YAML document in place: unchanged lines keep their format and comments.

use serde_json::{Map, Value};
use skep_api::yaml;

/// The text with the content `wanted`. Documents that cannot be edited in place (flow style, JSON, anchors) are rewritten
/// below their leading comments.
pub(super) fn updated(text: &str, wanted: &Value) -> String {
    let changed = read(text).map(|was| block(text, &was, wanted));
    changed
        .filter(|changed| read(changed).as_ref() == Some(wanted))
        .unwrap_or_else(|| {
            let begins = text.lines().take_while(|line| is_comment(line));
            let begins: String = begins.map(|line| format!("{line}\n")).collect();
            begins + &yaml::to_string(wanted)
        })
}

/// Parses the only document of a text.
fn read(text: &str) -> Option<Value> {
    <[Value; 1]>::try_from(yaml::documents(text).ok()?)
        .ok()
        .map(|[value]| value)
}

/// Edits a mapping or list in block style.
fn block(text: &str, was: &Value, wanted: &Value) -> String {
    match (was, wanted) {
        _ if was == wanted => text.to_owned(),
        (Value::Object(_), Value::Object(wanted)) => mapping(text, wanted),
        (Value::Array(_), Value::Array(wanted)) => list(text, wanted),
        _ => indented(&yaml::to_string(wanted), indent_of(text)),
    }
}

fn mapping(text: &str, wanted: &Map<String, Value>) -> String {
    let indent = indent_of(text);
    let mut left = wanted.clone();
    let mut changed = String::new();
    for part in parts(text, |line| !is_item(line)) {
        let Some(Value::Object(was)) = read(part) else {
            // The line that begins a document.
            changed.push_str(part);
            continue;
        };
        let Some((key, was)) = was.into_iter().next() else {
            continue;
        };
        let Some(value) = left.remove(&key) else {
            continue;
        };
        let (comments, entry) = split_comments(part);
        let (head, below) = entry.split_once('\n').unwrap_or((entry, ""));
        let is_block = matches!(was, Value::Object(_) | Value::Array(_)) && !below.trim().is_empty();
        changed.push_str(comments);
        if was == value {
            changed.push_str(entry);
        } else if is_block
            && ends_with_colon(head)
            && was.is_object() == value.is_object()
            && !is_empty(&value)
        {
            changed.push_str(head);
            changed.push('\n');
            changed.push_str(&block(below, &was, &value));
        } else {
            changed.push_str(&entry_of(key, value, indent));
        }
    }
    for (key, value) in left {
        changed = with_newline(changed);
        changed.push_str(&entry_of(key, value, indent));
    }
    changed
}

fn is_empty(value: &Value) -> bool {
    value.as_array().is_some_and(Vec::is_empty) || value.as_object().is_some_and(Map::is_empty)
}

/// Edits a list whose items are identified by their `name`.
fn list(text: &str, wanted: &[Value]) -> String {
    let indent = indent_of(text);
    let there: Vec<(&str, Value)> = parts(text, is_item)
        .into_iter()
        .filter_map(|part| match read(part) {
            Some(Value::Array(mut items)) => items.pop().map(|item| (part, item)),
            _ => None,
        })
        .collect();
    let mut changed = String::new();
    for value in wanted {
        changed = with_newline(changed);
        let same = there
            .iter()
            .find(|(_, item)| !item["name"].is_null() && item["name"] == value["name"]);
        match same {
            Some((part, item)) => {
                let (comments, entry) = split_comments(part);
                // With a blank in place of the dash, the item is a normal block.
                let inner = block(&entry.replacen('-', " ", 1), item, value);
                changed.push_str(comments);
                match inner.split_at_checked(indent) {
                    Some((blanks, rest)) if blanks.trim().is_empty() && rest.starts_with(' ') => {
                        changed.push_str(blanks);
                        changed.push('-');
                        changed.push_str(&rest[1..]);
                    }
                    _ => changed.push_str(&item_of(value, indent)),
                }
            }
            None => changed.push_str(&item_of(value, indent)),
        }
    }
    changed
}

/// The entries of a block, each with the comments above it. `begins` tells whether a line may begin an entry.
fn parts(text: &str, begins: impl Fn(&str) -> bool) -> Vec<&str> {
    let indent = indent_of(text);
    let mut parts = Vec::new();
    let mut start = 0;
    let mut comments = 0;
    let mut at = 0;
    let mut filled = false;
    for line in text.split_inclusive('\n') {
        if is_comment(line) {
            at += line.len();
            continue;
        }
        if line.len() - line.trim_start().len() == indent && begins(line.trim_start()) {
            if filled {
                parts.push(&text[start..comments]);
                start = comments;
            }
            filled = true;
        }
        at += line.len();
        comments = at;
    }
    parts.push(&text[start..]);
    parts
}

/// Separates the comments above an entry from the entry.
fn split_comments(part: &str) -> (&str, &str) {
    let lines = part.split_inclusive('\n');
    let length = lines.take_while(|line| is_comment(line)).map(str::len).sum();
    part.split_at(length)
}

fn is_comment(line: &str) -> bool {
    let line = line.trim();
    line.is_empty() || line.starts_with('#')
}

fn is_item(line: &str) -> bool {
    line.starts_with("- ") || line.trim_end() == "-"
}

/// True for `key:` followed by nothing but a comment.
fn ends_with_colon(head: &str) -> bool {
    let head = head.split(" #").next().unwrap_or(head);
    head.trim_end().ends_with(':')
}

/// The indentation of the first line that is not a comment.
fn indent_of(text: &str) -> usize {
    let line = text.lines().find(|line| !is_comment(line)).unwrap_or_default();
    line.len() - line.trim_start().len()
}

fn entry_of(key: String, value: Value, indent: usize) -> String {
    indented(
        &yaml::to_string(&Value::Object(Map::from_iter([(key, value)]))),
        indent,
    )
}

fn item_of(value: &Value, indent: usize) -> String {
    indented(&yaml::to_string(&Value::Array(vec![value.clone()])), indent)
}

fn indented(text: &str, indent: usize) -> String {
    let lines = text.split_inclusive('\n');
    lines
        .map(|line| match line.trim() {
            "" => line.to_owned(),
            _ => " ".repeat(indent) + line,
        })
        .collect()
}

fn with_newline(mut text: String) -> String {
    if !text.is_empty() && !text.ends_with('\n') {
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::json;

    use super::*;

    const KUBECONFIG: &str = "\
# Work and home.
apiVersion: v1
kind: Config
preferences: {}
clusters:
  # The office.
  - name: office
    cluster:
      server: https://10.0.0.1:6443   # behind the VPN
      certificate-authority: /etc/ca.crt
  - cluster:
      server: https://home:6443
    name: home
users:
- name: me
  user:
    # Asks for a second factor.
    exec: {command: login, apiVersion: v1}
current-context: office # not home
contexts: []
";

    #[test]
    fn only_lines_with_new_values_change() {
        let mut wanted = read(KUBECONFIG).unwrap();
        wanted["current-context"] = json!("home");
        wanted["clusters"][0]["cluster"]["other"] = json!([1]);
        wanted["clusters"][1] = json!({ "name": "new", "cluster": { "server": "unix:///s" } });
        wanted["users"][0]["user"]["token"] = json!("x");
        let changed = updated(KUBECONFIG, &wanted);
        assert_eq!(read(&changed), Some(wanted));
        expect![[r#"
            # Work and home.
            apiVersion: v1
            kind: Config
            preferences: {}
            clusters:
              # The office.
              - name: office
                cluster:
                  server: https://10.0.0.1:6443   # behind the VPN
                  certificate-authority: /etc/ca.crt
                  other:
                  - 1
              - cluster:
                  server: unix:///s
                name: new
            users:
            - name: me
              user:
                # Asks for a second factor.
                exec: {command: login, apiVersion: v1}
                token: x
            current-context: home
            contexts: []
        "#]]
        .assert_eq(&changed);
    }

    #[test]
    fn text_that_cannot_be_edited_in_place_is_rewritten() {
        for text in [
            "",
            "# Mine.\n{a: 1, b: [{name: x, c: &d 2}]}",
            "{\"a\": 1}",
            "a: &x {c: 1}\nb: *x",
            "a: 1\n---\nb: 2",
        ] {
            let wanted = json!({ "a": 2, "b": [{ "name": "x" }, { "name": "y", "e": {} }] });
            let changed = updated(text, &wanted);
            assert_eq!(read(&changed), Some(wanted), "{text}: {changed}");
            assert_eq!(changed.starts_with("# Mine.\n"), text.starts_with('#'));
        }
    }

    #[test]
    fn all_of_a_block_may_go() {
        let text = "a:\n- name: x\n  b: 1\n# Of c.\nc:\n  d: 1\n  # Of e.\n  e: 2\n";
        for wanted in [
            json!({ "a": [{ "name": "x", "z": 1 }], "c": { "e": 2 } }),
            json!({ "a": [], "c": {} }),
            json!({ "a": [{ "z": 1 }], "c": 7 }),
            json!({ "c": { "d": 1, "e": { "f": [1, 2] } } }),
            json!({}),
        ] {
            assert_eq!(read(&updated(text, &wanted)), Some(wanted));
        }
    }
}
