//! Streams the logs of containers.

use bollard::{Docker as Client, container::LogOutput, query_parameters::LogsOptionsBuilder};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, future, stream::BoxStream};
use http::{Request, header::HOST};
use http_body_util::{BodyExt, Empty};
use skep_agent_runtime::{LogOptions, Output, RuntimeError};

use super::{error, hijack};

/// The timestamp of a stream's unfinished line. The engine cuts a line after each 16 KiB, and repeats it before each piece.
#[derive(Default)]
struct OpenLine(Option<Bytes>);

impl OpenLine {
    fn without_repeated_timestamp(&mut self, piece: Bytes) -> Bytes {
        let piece = match &self.0 {
            Some(timestamp) if piece.starts_with(timestamp) => piece.slice(timestamp.len()..),
            _ => piece,
        };
        let after_break = piece.iter().rposition(|byte| *byte == b'\n').map(|at| at + 1);
        if let Some(start) = after_break.or(self.0.is_none().then_some(0)) {
            let space = piece[start..].iter().position(|byte| *byte == b' ');
            self.0 = space.map(|space| piece.slice(start..=start + space));
        }
        piece
    }
}

pub(super) async fn read(
    client: &Client,
    host: &str,
    id: &str,
    options: &LogOptions,
) -> Result<BoxStream<'static, Result<Output, RuntimeError>>, RuntimeError> {
    let pieces = pieces(client, host, id, options).await?;
    if !options.timestamps {
        return Ok(pieces);
    }
    let mut stdout = OpenLine::default();
    let mut stderr = OpenLine::default();
    let joined = pieces.map_ok(move |output| match output {
        Output::Stdout(piece) => Output::Stdout(stdout.without_repeated_timestamp(piece)),
        Output::Stderr(piece) => Output::Stderr(stderr.without_repeated_timestamp(piece)),
    });
    Ok(joined.boxed())
}

async fn pieces(
    client: &Client,
    host: &str,
    id: &str,
    options: &LogOptions,
) -> Result<BoxStream<'static, Result<Output, RuntimeError>>, RuntimeError> {
    // The stream would report this only when it is read.
    let found = client.inspect_container(id, None).await.map_err(error::from)?;
    if found.config.and_then(|config| config.tty) == Some(true) {
        let path = format!("/v{}{}", client.client_version(), path(id, options));
        return terminal(host, &path).await;
    }
    let mut query = LogsOptionsBuilder::new()
        .follow(options.follow)
        .stdout(true)
        .stderr(true)
        .timestamps(options.timestamps)
        .tail(
            &options
                .tail_lines
                .map_or_else(|| "all".to_owned(), |lines| lines.to_string()),
        );
    if let Some(since) = options.since {
        query = query.since(i32::try_from(since.as_millis().div_euclid(1000)).unwrap_or(i32::MAX));
    }
    let chunks = client.logs(id, Some(query.build()));
    Ok(chunks
        .filter_map(|chunk| future::ready(output(chunk).transpose()))
        .boxed())
}

fn path(id: &str, options: &LogOptions) -> String {
    let tail = options.tail_lines.map(|lines| format!("&tail={lines}"));
    let since = options
        .since
        .map(|since| format!("&since={}", since.as_millis().div_euclid(1000)));
    format!(
        "/containers/{id}/logs?stdout=true&stderr=true&follow={}&timestamps={}{}{}",
        options.follow,
        options.timestamps,
        tail.unwrap_or_default(),
        since.unwrap_or_default(),
    )
}

/// The raw log of a terminal. bollard expects frames in it, and withholds everything after a chunk that begins with a byte
/// below 3.
async fn terminal(
    host: &str,
    path: &str,
) -> Result<BoxStream<'static, Result<Output, RuntimeError>>, RuntimeError> {
    let away = |failure: &dyn std::error::Error| RuntimeError::Unavailable(error::chain(failure));
    let stream = hijack::connect(host).await.map_err(|failure| away(&failure))?;
    let request = Request::get(path)
        .header(HOST, "docker")
        .body(Empty::<Bytes>::new())
        .expect("a container's id and numbers make a path");
    let answer = skep_http::send(Box::new(stream), request)
        .await
        .map_err(|failure| away(&failure))?;
    let status = answer.status();
    if !status.is_success() {
        let text = answer
            .into_body()
            .collect()
            .await
            .map_err(|failure| away(&failure))?;
        return Err(error::classify(
            status.as_u16(),
            hijack::message(&text.to_bytes()),
        ));
    }
    let chunks = answer.into_body().into_data_stream();
    Ok(chunks
        .map(move |chunk| chunk.map(Output::Stdout).map_err(|failure| away(&failure)))
        .boxed())
}

/// `None` for anything but output.
pub(super) fn output(
    chunk: Result<LogOutput, bollard::errors::Error>,
) -> Result<Option<Output>, RuntimeError> {
    Ok(match chunk.map_err(error::from)? {
        // A terminal has a single stream.
        LogOutput::StdOut { message } | LogOutput::Console { message } => Some(Output::Stdout(message)),
        LogOutput::StdErr { message } => Some(Output::Stderr(message)),
        LogOutput::StdIn { .. } => None,
    })
}
