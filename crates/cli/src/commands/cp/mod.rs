//! `skep cp`: copies files and directories to and from containers.

pub(super) mod transfer;

use std::time::Duration;

use anyhow::bail;
use clap::Args;
use skep_api::Kind;
use skep_client::{Context, ResourceId, errors};
use skep_proto::{CopyStart, Upload};
use skep_sys_archive::{Destination, Root};

use super::targets;

const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Arguments of `skep cp`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep cp site.conf web-0:/etc/web/
  skep cp shop/db-0:/var/backups ./backups -c main
  skep cp public/. web-0:/www

A source is copied into a destination that is an existing directory; DIRECTORY/. copies only the contents.
The image needs no tar and no shell.")]
pub(crate) struct CpArgs {
    /// A local path, POD:PATH or NAMESPACE/POD:PATH
    source: String,
    /// The same; exactly one of the two is in a pod
    destination: String,
    /// Name of the container
    #[arg(short, long, value_name = "NAME")]
    container: Option<String>,
    /// Do not keep permissions and modification times
    #[arg(long)]
    no_preserve: bool,
    /// How often to start again after a lost connection; negative: without limit
    #[arg(
        long,
        value_name = "COUNT",
        default_value_t = 0,
        allow_negative_numbers = true
    )]
    retries: i64,
}

impl CpArgs {
    /// A copy to or from this container, with the default flags.
    pub(super) fn new(source: String, destination: String, container: &str) -> Self {
        Self {
            source,
            destination,
            container: Some(container.to_owned()),
            no_preserve: false,
            retries: 0,
        }
    }
}

/// A path in a pod.
#[derive(Debug, PartialEq, Eq)]
struct Remote<'a> {
    namespace: Option<&'a str>,
    pod: &'a str,
    path: &'a str,
}

/// Copies the source.
///
/// # Errors
/// If the container does not run, a file cannot be read or written, or the connection breaks.
pub(crate) async fn run(args: CpArgs, ctx: &Context) -> anyhow::Result<()> {
    if args.source.is_empty() || args.destination.is_empty() {
        bail!("source and destination must not be empty");
    }
    let mut retries = args.retries;
    while let Err(error) = copy(&args, ctx).await {
        if retries == 0 || !errors::is_connection_lost(&error) {
            return Err(error);
        }
        eprintln!("{}; starting again", errors::describe(&error));
        retries = retries.saturating_sub(1);
        transfer::unless_interrupted(tokio::time::sleep(RETRY_PAUSE)).await?;
    }
    Ok(())
}

async fn copy(args: &CpArgs, ctx: &Context) -> anyhow::Result<()> {
    let container = args.container.as_deref();
    let preserve = !args.no_preserve;
    match (Remote::parse(&args.source), Remote::parse(&args.destination)) {
        (Some(source), None) => {
            let destination = Destination {
                root: Root::LOCAL,
                path: args.destination.clone().into(),
                name: name_of(source.path),
                preserve,
            };
            transfer::download(ctx, source.request(ctx, container).await?, destination).await
        }
        (None, Some(destination)) => {
            let mut start = destination.request(ctx, container).await?;
            start.upload = Some(Upload {
                name: name_of(&args.source),
                preserve,
            });
            transfer::upload(ctx, args.source.clone().into(), start).await
        }
        (None, None) => bail!("source or destination must be in a pod: write POD:PATH"),
        (Some(_), Some(_)) => {
            bail!("source or destination must be local: begin a local path that has a colon with ./")
        }
    }
}

impl<'a> Remote<'a> {
    /// `None` for a local path.
    fn parse(text: &'a str) -> Option<Self> {
        let (pod, path) = text
            .split_once(':')
            .filter(|_| !text.starts_with(['/', '.', ':']))?;
        let (namespace, pod) = pod
            .split_once('/')
            .map_or((None, pod), |(namespace, pod)| (Some(namespace), pod));
        Some(Self { namespace, pod, path })
    }

    async fn request(&self, ctx: &Context, container: Option<&str>) -> anyhow::Result<CopyStart> {
        let id = ResourceId::new(Kind::Pod, self.namespace.unwrap_or(ctx.namespace()), self.pod);
        Ok(CopyStart {
            container: targets::container(&targets::one_pod(ctx, &id).await?, container, false)?,
            namespace: id.namespace,
            pod: id.name,
            path: self.path.to_owned(),
            upload: None,
        })
    }
}

/// The name of a copy within an existing directory; empty if only the contents are meant.
fn name_of(source: &str) -> String {
    let last = source.trim_end_matches('/').rsplit('/').next();
    last.filter(|name| !matches!(*name, "." | ".."))
        .unwrap_or_default()
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_colon_names_a_pod_unless_the_path_is_plainly_local() {
        assert_eq!(
            Remote::parse("shop/db:/a:b"),
            Some(Remote {
                namespace: Some("shop"),
                pod: "db",
                path: "/a:b"
            })
        );
        assert_eq!(["./a:b", "/a:b", "a/b"].map(Remote::parse), [None, None, None]);
    }

    #[test]
    fn a_final_dot_means_the_contents() {
        assert_eq!(
            ["a/b", "a/b/", "a/.", "..", "/"].map(name_of),
            ["b", "b", "", "", ""]
        );
    }
}
