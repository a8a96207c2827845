//! Responses to HEAD. hyper leaves out their bodies only in HTTP/1, and in HTTP/2 a client takes one for a protocol error.

use http::{Method, Request, Response, Version, header::CONTENT_LENGTH};
use http_body_util::{Either, Empty};
use hyper::body::Body;

/// Removes the body of a response if its request may not get one.
#[derive(Clone, Copy, Debug)]
pub struct HeadFilter {
    removes: bool,
}

impl HeadFilter {
    /// The filter for the response to this request.
    pub fn of<B>(request: &Request<B>) -> Self {
        Self {
            removes: request.method() == Method::HEAD && request.version() == Version::HTTP_2,
        }
    }

    /// The length of a removed body stays in the headers.
    pub fn apply<B: Body>(self, mut response: Response<B>) -> Response<Either<B, Empty<B::Data>>> {
        if !self.removes || response.body().is_end_stream() {
            return response.map(Either::Left);
        }
        if let Some(length) = response.body().size_hint().exact() {
            response
                .headers_mut()
                .entry(CONTENT_LENGTH)
                .or_insert(length.into());
        }
        response.map(|_| Either::Right(Empty::new()))
    }
}
