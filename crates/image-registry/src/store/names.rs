//! The store's table of names. Its methods block on disk I/O.

use std::{collections::BTreeMap, fs};

use skep_sys::Locked;

use super::{
    Store, if_exists,
    write::{create_parent, install},
};
use crate::{Digest, Error, Reference, Result};

const FILE: &str = "names.json";

impl Store {
    /// All names, with the digests of their manifests.
    pub fn names(&self) -> Result<BTreeMap<Reference, Digest>> {
        let path = self.root.join(FILE);
        match if_exists(fs::read(&path)).map_err(Error::disk(&path))? {
            Some(text) => serde_json::from_slice(&text).map_err(|error| Error::disk(&path)(error.into())),
            None => Ok(BTreeMap::new()),
        }
    }

    /// Changes the names atomically; writes only if they differ.
    pub fn update_names(&self, change: impl FnOnce(&mut BTreeMap<Reference, Digest>)) -> Result<()> {
        let _only_writer = self.naming.locked();
        let before = self.names()?;
        let mut names = before.clone();
        change(&mut names);
        if names == before {
            return Ok(());
        }
        let path = self.root.join(FILE);
        let draft = path.with_extension("new");
        create_parent(&draft)
            .and_then(|()| fs::write(&draft, serde_json::to_vec(&names)?))
            .and_then(|()| install(&draft, &path))
            .map_err(Error::disk(&path))
    }
}
