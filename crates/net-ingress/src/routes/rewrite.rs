//! `rewrite-target`: replaces the path and query sent to endpoints, or redirects.

use super::path;
use crate::annotations::Template;

/// A parsed target.
#[derive(Debug)]
pub(crate) struct Rewrite {
    /// As it was written.
    pub(crate) text: String,
    /// True if it is a URL, to which nginx redirects.
    pub(crate) redirects: bool,
    path: Template,
    query: Template,
}

impl Rewrite {
    /// Reads a target; also returns the problem with an unknown variable, which stays literal.
    pub(crate) fn read(text: &str) -> (Self, Option<String>) {
        let (path, query) = text.split_once('?').unwrap_or((text, ""));
        let (path, of_path) = Template::lenient(path);
        let (query, of_query) = Template::lenient(query.trim_end_matches('?'));
        let rewrite = Self {
            text: text.to_owned(),
            redirects: ["http://", "https://", "$scheme"]
                .iter()
                .any(|start| text.starts_with(start)),
            path,
            query,
        };
        (rewrite, of_path.or(of_query))
    }

    /// The new path or URL with its query; `None` if it is too long. `expand` gives a part with its variables, escaped for a URL.
    pub(crate) fn apply(
        &self,
        expand: impl Fn(&Template) -> Option<String>,
        query: Option<&str>,
    ) -> Option<String> {
        let mut result = path::escape_rest(&expand(&self.path)?);
        if !self.redirects && !result.starts_with('/') {
            result.insert(0, '/');
        }
        let new = path::escape_rest(&expand(&self.query)?);
        // As nginx has it: the client's query follows the target's, unless that ends with a question mark.
        let old = query.filter(|_| !self.text.ends_with('?'));
        let mut separator = '?';
        for query in [Some(new.as_str()), old]
            .into_iter()
            .flatten()
            .filter(|query| !query.is_empty())
        {
            result.push(separator);
            result.push_str(query);
            separator = '&';
        }
        Some(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::annotations::Variable;

    #[test]
    fn groups_and_queries_go_where_nginx_puts_them() {
        for (target, group, query, expected) in [
            ("/$2", "cart/1", None, "/cart/1"),
            ("/$2", "", Some("a=1"), "/?a=1"),
            ("$2", "cart", None, "/cart"),
            ("/i.php?q=$2", "cart", Some("a=1"), "/i.php?q=cart&a=1"),
            ("/i.php?q=$2?", "cart", Some("a=1"), "/i.php?q=cart"),
            ("/$2?", "cart", Some("a=1"), "/cart"),
            ("/ü $2", "a b%", None, "/%C3%BC%20a%20b%25"),
            ("/a$b$9", "", None, "/a$b"),
            ("https://a.com/$2", "cart", Some("a=1"), "https://a.com/cart?a=1"),
        ] {
            let value = |variable: &Variable| match variable {
                Variable::Group(2) => path::encode(group).into(),
                _ => "".into(),
            };
            let rewritten = Rewrite::read(target).0.apply(|part| part.expand(value), query);
            assert_eq!(rewritten.unwrap(), expected, "{target} {group}");
        }
    }
}
