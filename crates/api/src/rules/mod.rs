//! The `Rules` of each built-in kind, by API group: its defaults, its validation, and its immutable and selectable fields.
//! Kubernetes calls this a kind's strategy. The types in `kinds` depend on none of it.

mod apps;
mod batch;
mod certificates;
mod core;
mod extensions;
mod networking;
mod rbac;
mod scheduling;
mod skep;
mod storage;
