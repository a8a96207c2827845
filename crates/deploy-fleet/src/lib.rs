//! The office's end of a fleet that pulls. It needs no cluster.
//!
//! A [`Channel`] is a directory. The pure [`gate`] decides which release each site gets and what is wrong there, a [`SiteCopy`] is the
//! state that a site has shared, and [`rehearsal`] plays a release on such copies. All that comes from a site is untrusted input.

pub mod channel;
pub mod cipher;
pub mod copy;
pub mod gate;
pub mod rehearsal;
pub mod signed;
pub mod waves;

pub use channel::Channel;
pub use copy::SiteCopy;
