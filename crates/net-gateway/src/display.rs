//! The parts of a rule in words, for `describe` and `can-reach`.

use std::fmt::{self, Display, Formatter};

use crate::{
    plan::{Backend, Filter, Match, PathMatch, Rule, Target, ValueMatch},
    spec::PathModifier,
};

impl Rule {
    /// The filter that answers a backend's share in its place.
    pub fn answer<'a>(&'a self, backend: &'a Backend) -> Option<&'a Filter> {
        let filters = || self.filters.iter().chain(&backend.filters);
        let failure = filters().find(|filter| matches!(filter, Filter::Fail(_)));
        failure.or_else(|| filters().find(|filter| matches!(filter, Filter::Redirect(_))))
    }
}

impl Display for Match {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.method.iter().try_for_each(|method| write!(f, "{method} "))?;
        match &self.path {
            PathMatch::Exact(path) => f.write_str(path),
            PathMatch::Prefix(path) => write!(f, "{path}/*"),
            PathMatch::Pattern(pattern) => write!(f, "~{}", pattern.escape_debug()),
        }?;
        for (label, values) in [("header", &self.headers), ("parameter", &self.query)] {
            for (name, value) in values {
                let (sign, text) = match value {
                    ValueMatch::Exact(text) => ('=', text),
                    ValueMatch::Pattern(text) => ('~', text),
                };
                write!(f, ", {label} {name}{sign}{}", text.escape_debug())?;
            }
        }
        Ok(())
    }
}

impl Display for Filter {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::RequestHeaders(_) => f.write_str("changes headers of the request"),
            Self::ResponseHeaders(_) => f.write_str("changes headers of the response"),
            Self::Redirect(to) => {
                write!(f, "redirects with {} to ", to.status_code.unwrap_or(302))?;
                to.scheme.iter().try_for_each(|scheme| write!(f, "{scheme}://"))?;
                f.write_str(to.hostname.as_deref().unwrap_or("HOST"))?;
                to.port.iter().try_for_each(|port| write!(f, ":{port}"))?;
                to.path.fmt(f)
            }
            Self::Rewrite(to) => write!(
                f,
                "rewrites to {}{}",
                to.hostname.as_deref().unwrap_or("HOST"),
                to.path
            ),
            Self::Mirror(target, (part, whole)) => write!(f, "mirrors {part} of {whole} to {target}"),
            Self::Cors(_) => f.write_str("answers for CORS"),
            Self::Fail(why) => f.write_str(why),
        }
    }
}

impl Display for PathModifier {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match (&self.replace_full_path, &self.replace_prefix_match) {
            (Some(path), _) => path.escape_debug().fmt(f),
            (None, Some(prefix)) => write!(f, "{}/REST", prefix.trim_end_matches('/').escape_debug()),
            (None, None) => f.write_str("/PATH"),
        }
    }
}

impl Display for Target {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.service, self.port)?;
        self.tls
            .iter()
            .try_for_each(|policy| write!(f, " with BackendTLSPolicy {}", policy.name))
    }
}
