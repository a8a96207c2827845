//! Which pods may run where, as functions of the state. Admission, the agents' sessions and descriptions ask the same
//! questions: what image policies say of a pod, whether a node can do mutual TLS, and what its agent is too old for.

pub mod images;
pub mod mesh;
pub mod older_agents;
