//! Admission by image policies: checks the images of pods and workloads, pins their tags, and attaches their signatures.

mod admit;
mod evidence;
mod impact;
mod pins;
mod search;
mod source;

pub(crate) use self::{
    admit::admit,
    pins::{keep_pins, resolves_tag},
    search::search,
};
