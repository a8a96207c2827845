//! Dynamic admission control: the webhooks and the admission policies that objects of the cluster configure.

mod binding;
mod chain;
mod connect;
mod expressions;
mod matching;
pub(crate) mod own_writes;
pub(crate) mod policies;
mod request;
mod text;
mod view;
pub(crate) mod webhooks;

pub(crate) use self::{
    binding::review_binding,
    chain::{Chain, review},
    connect::connect,
    request::Request,
};
