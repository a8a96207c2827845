//! The Common Expression Language as Kubernetes uses it: in the rules of definitions, in admission policies, and in the
//! conditions of webhooks. The crate `cel` parses; evaluation is here, so that every step counts against a budget:
//! docs/decisions/0029-cel-within-a-budget.md

mod authorizer;
mod duration;
mod eval;
mod library;
mod operators;
mod program;
pub mod rules;
mod value;

pub use authorizer::{Access, Authorizer};
pub use eval::Scope;
pub use program::{CompileError, Program};

/// Why an expression has no value.
type Failure = String;

type Result<T> = std::result::Result<T, Failure>;
