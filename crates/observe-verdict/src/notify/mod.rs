//! Who hears of which finding, and in which words.
//!
//! Delivery is level-triggered. [`Notified`] records what each [`Receiver`] has heard; the difference to the findings is a
//! [`Notice`], which is sent again until it has arrived. So a link that is down loses nothing, and needs no queue.

mod line;
mod message;
mod notice;
mod notified;
mod receiver;

pub use line::Line;
pub use message::Message;
pub use notice::{Ended, Notice};
pub use notified::{Notified, speaker};
pub use receiver::{Channel, Receiver, ReceiverError};
