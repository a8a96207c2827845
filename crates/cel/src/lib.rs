//! The Common Expression Language as Kubernetes uses it: in the rules of definitions, in admission policies, and in the
//! conditions of webhooks. The crate `cel` parses; the type checker is here, and so is evaluation, whose steps count against a budget:
//! docs/decisions/0029-cel-within-a-budget.md

mod authorizer;
pub mod check;
mod duration;
mod eval;
mod json;
mod library;
mod operators;
mod program;
pub mod rules;
mod signatures;
mod url;
mod value;

pub use authorizer::{Access, Authorizer};
pub use eval::Scope;
pub use program::{CompileError, Program};

/// Why an expression has no value.
type Failure = String;

type Result<T> = std::result::Result<T, Failure>;
