//! Converts the objects of Flux, Argo CD, Fleet and k3s into Applications.
//!
//! A conversion takes each field that it understands out of the object, and names the rest. It is a function of the documents: only
//! [`Repository::open`] and [`rewrite`] touch files.

mod accounts;
mod argo;
mod converter;
mod draft;
mod fleet;
mod flux;
mod foreign;
mod json;
mod k3s;
mod notes;
mod patches;
mod print;
mod repository;
mod rewrite;

pub use self::{
    converter::Options,
    notes::Notes,
    print::applications,
    repository::Repository,
    rewrite::{Rewritten, Root, rewrite},
};
