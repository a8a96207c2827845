//! [`Connection`]: a channel to a server that adds the caller's credentials to every call.

use anyhow::{anyhow, bail};
use tonic::{
    Request, Status,
    metadata::{Ascii, MetadataValue},
    service::{Interceptor, interceptor::InterceptedService},
    transport::Channel,
};

/// A connection to a server; cheap to clone.
pub type Connection = InterceptedService<Channel, Authorization>;

/// Adds the bearer token and the headers of impersonation to every call.
#[derive(Clone, Debug)]
pub struct Authorization(Vec<(&'static str, MetadataValue<Ascii>)>);

impl Authorization {
    pub(crate) fn new(token: &str, as_user: Option<&String>, as_group: &[String]) -> anyhow::Result<Self> {
        if as_user.is_none() && !as_group.is_empty() {
            bail!("--as-group needs a user: add --as NAME");
        }
        let bearer = (!token.is_empty()).then(|| format!("Bearer {token}"));
        let sources = [
            ("authorization", "the config's token", bearer.as_slice()),
            (
                "impersonate-user",
                "--as",
                as_user.map_or_default(std::slice::from_ref),
            ),
            ("impersonate-group", "--as-group", as_group),
        ];
        let mut headers = Vec::new();
        for (name, origin, texts) in sources {
            for text in texts {
                let mut value: MetadataValue<Ascii> = text
                    .as_bytes()
                    .try_into()
                    .map_err(|_| anyhow!("{origin} is not plain text"))?;
                value.set_sensitive(true);
                headers.push((name, value));
            }
        }
        Ok(Self(headers))
    }
}

impl Interceptor for Authorization {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        for (name, value) in &self.0 {
            request.metadata_mut().append(*name, value.clone());
        }
        Ok(request)
    }
}
