//! [`Preview`]: the objects that the sources in a bundle render to, for the rehearsal of a release. Sites do not read it.

use std::io::{Read, Write};

use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_api::ObjectKey;
use skep_image_registry::{Error, Result};

use crate::{Builder, Bundle, layout::FILE_BYTES_MAX};

const FILE: &str = "preview.json.gz";

/// The applications of a bundle's sources.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Preview {
    /// Parents before their children.
    pub applications: Vec<Rendered>,
}

/// The objects that one Application of the sources renders to.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Rendered {
    /// Of the Application.
    pub key: ObjectKey,
    /// For the objects that state none.
    pub namespace: String,
    /// The ServiceAccount that installs it.
    pub account: String,
    /// `None` if only a site can render it, or the objects would show a site's values.
    pub objects: Option<Vec<Value>>,
}

impl Preview {
    /// `None` for a bundle without sources, and for one of 1.0.0.
    pub fn of(bundle: &Bundle) -> Result<Option<Self>> {
        if bundle.file_size(FILE).is_none() {
            return Ok(None);
        }
        let packed = bundle.file(FILE)?;
        let mut json = Vec::new();
        let read = GzDecoder::new(&packed[..])
            .take(FILE_BYTES_MAX)
            .read_to_end(&mut json);
        let parsed = read.and_then(|_| Ok(serde_json::from_slice(&json)?));
        parsed.map_err(|error| Error::Corrupt(format!("{FILE}: {error}")))
    }

    /// Writes it into a bundle.
    pub fn add_to(&self, builder: &mut Builder) -> Result<()> {
        let pack = || {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
            encoder.write_all(&serde_json::to_vec(self)?)?;
            encoder.finish()
        };
        builder.add_file(FILE, pack().map_err(|error| Error::Disk(error.to_string()))?)
    }
}
