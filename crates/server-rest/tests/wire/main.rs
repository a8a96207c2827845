//! The encodings other than JSON: protobuf, OpenAPI documents, and streams over WebSocket.
#![cfg(test)]

mod arbitrary;
mod openapi;
mod protobuf;
mod websocket;
