//! The annotations of ingress-nginx, as admission, the proxy and the conversion to routes have to agree on them.

mod guards;
mod options;
mod snippet;

pub use guards::unknown_guards;
pub use options::{OPTIONS, OptionSupport, meant_option, support};
pub use snippet::{HeaderDirective, HeaderEffect};
