//! `?pretty=true`: indents an answer in JSON while it is sent.

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use http::{
    Uri,
    header::{CONTENT_LENGTH, CONTENT_TYPE},
};
use http_body_util::{BodyDataStream, StreamBody};
use hyper::body::Frame;
use tonic::body::Body;

use crate::{Response, mime, query::Query};

/// The input of one step. Blanks can make it 250 times as long.
const STEP_BYTES: usize = 4096;

/// True if the request asks for it.
pub(crate) fn is_requested(uri: &Uri) -> bool {
    let query = uri.query().filter(|query| query.contains("pretty"));
    query
        .map(Query::parse)
        .is_some_and(|query| matches!(query.text("pretty"), "1" | "t" | "T" | "true" | "True" | "TRUE"))
}

/// Leaves an answer of another type as it is. The answer must not be compressed.
pub(crate) fn indent(mut answer: Response) -> Response {
    let media_type = answer.headers().get(CONTENT_TYPE);
    if media_type.is_none_or(|media_type| media_type != mime::JSON) {
        return answer;
    }
    answer.headers_mut().remove(CONTENT_LENGTH);
    answer.map(|body| {
        let steps = BodyDataStream::new(body).map_ok(|mut rest: Bytes| {
            let step = move || (!rest.is_empty()).then(|| rest.split_to(rest.len().min(STEP_BYTES)));
            stream::iter(std::iter::from_fn(step)).map(Ok::<_, tonic::Status>)
        });
        let mut indenter = Indenter::default();
        let frames = steps
            .try_flatten()
            .map_ok(move |step| Frame::data(Bytes::from(indenter.feed(&step))));
        Body::new(StreamBody::new(frames))
    })
}

/// Indents compact JSON, which may be cut anywhere.
#[derive(Default)]
struct Indenter {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
    /// The last byte has opened a mapping or a list, which stays on its line if it is empty.
    has_opened: bool,
}

impl Indenter {
    fn feed(&mut self, input: &[u8]) -> Vec<u8> {
        let mut output = Vec::with_capacity(2 * input.len());
        for &byte in input {
            if self.is_in_string {
                self.is_in_string = byte != b'"' || self.is_escaped;
                self.is_escaped = byte == b'\\' && !self.is_escaped;
                output.push(byte);
                continue;
            }
            let closes = matches!(byte, b'}' | b']');
            self.depth = self.depth.saturating_sub(closes.into());
            if closes != self.has_opened {
                self.break_line(&mut output);
            }
            output.push(byte);
            self.has_opened = matches!(byte, b'{' | b'[');
            self.depth += usize::from(self.has_opened);
            match byte {
                b'"' => self.is_in_string = true,
                b':' => output.push(b' '),
                b',' => self.break_line(&mut output),
                _ => {}
            }
        }
        output
    }

    fn break_line(&self, output: &mut Vec<u8>) {
        output.push(b'\n');
        output.resize(output.len() + 2 * self.depth, b' ');
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_result_does_not_depend_on_the_cuts() {
        let document = json!({ "a": [1, {}, [], [[null]]], "b\\": "x\",{[:\\", "c": { "d": "ä" } });
        let compact = document.to_string();
        for size in 1..=compact.len() {
            let mut indenter = Indenter::default();
            let steps = compact.as_bytes().chunks(size);
            let indented = Vec::from_iter(steps.flat_map(|step| indenter.feed(step)));
            assert_eq!(String::from_utf8(indented).unwrap(), format!("{document:#}"));
        }
    }
}
