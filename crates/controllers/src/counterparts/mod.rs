//! The one protocol of the built-in counterparts: skep does a program's work until that program runs, and again once it is
//! removed, but not while it is down.
//!
//! `decision` is the rule, and `record` writes its result, which all others read as a `Handover`.

mod decision;
mod finalizers;
mod installation;
mod record;
mod unserved;

pub use self::unserved::{Absent, absent_programs};
pub(crate) use self::{finalizers::LeftFinalizers, record::CounterpartController, unserved::unserved};
