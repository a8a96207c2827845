//! [`Presenter`]: encodes objects in the version, form and encoding that a client asks for.

mod frames;
mod item;
mod list;
mod table;

use std::sync::{Arc, atomic::AtomicBool};

use http::StatusCode;
use serde_json::Value;
use skep_api::Object;
use skep_proto::request::Subresource;
use skep_state::State;

pub use self::frames::FrameCache;
use self::{item::Item, table::Include};
use crate::{
    Backend, Response, Result, Table,
    call::Call,
    complete::Complete,
    media::{self, Encoding, Form, Meta},
    protobuf,
    resource::Resource,
    response, shape,
};

const PARTIAL: &str = "PartialObjectMetadata";

/// The negotiated representation of an answer.
pub(crate) struct Presenter {
    backend: Arc<dyn Backend>,
    resource: Resource,
    form: Form,
    encoding: Encoding,
    /// The type of a single document in this form.
    api_version: Arc<str>,
    kind: &'static str,
    /// Objects are shown as their `Scale`.
    scale: bool,
    /// Set in the form of a table.
    table: Option<Table>,
    /// Of a watch, only the first event defines the columns.
    has_sent_columns: AtomicBool,
    include: Include,
    gzip: bool,
    /// The fields that skep adds to Kubernetes' kinds are left out.
    hides_extensions: bool,
}

impl Presenter {
    /// Call this before a write, so that a refusal means that nothing was written.
    pub(crate) fn negotiate(call: &Call) -> Result<Self> {
        let (api_version, kind) = call.document_type();
        let shows_objects = call.resource.verbs().contains(&"watch") && kind == call.resource.kind;
        let (form, encoding) =
            media::negotiate(&call.head.headers, |form, encoding| match (form, encoding) {
                (_, Encoding::Yaml) if call.verb == "watch" => false,
                (Form::Whole, Encoding::Protobuf) => protobuf::supports(&api_version, kind),
                (Form::Whole, _) => true,
                (Form::Table(_) | Form::Metadata(Meta::V1Beta1), Encoding::Protobuf) => false,
                (Form::Table(_) | Form::Metadata(_), _) => shows_objects,
            })?;
        let (api_version, kind) = match form {
            Form::Whole => (api_version.as_str(), kind),
            Form::Metadata(version) => (version.api_version(), PARTIAL),
            Form::Table(version) => (version.api_version(), "Table"),
        };
        Ok(Self {
            backend: call.backend.clone(),
            resource: call.resource.clone(),
            form,
            encoding,
            api_version: api_version.into(),
            kind,
            scale: call.part() == Some(Subresource::Scale),
            table: matches!(form, Form::Table(_))
                .then(|| call.backend.table(call.selection().kind, &call.resource.version)),
            has_sent_columns: AtomicBool::new(false),
            include: Include::parse(&call.query)?,
            hides_extensions: media::refuses_extensions(&call.head.headers),
            gzip: media::accepts_gzip(&call.head.headers),
        })
    }

    /// Answers with one object.
    pub(crate) fn object(&self, code: StatusCode, object: &Object) -> Result<Response> {
        self.backend.caller().record_response(|| object.to_value());
        if self.scale {
            return self.value(code, self.backend.scale(object)?);
        }
        let bytes = self.encode(&self.single(&self.backend.view(), object))?;
        Ok(self.respond(code, bytes))
    }

    /// Answers with a document that is no stored object.
    pub(crate) fn value(&self, code: StatusCode, mut document: Value) -> Result<Response> {
        document = serde_json::json!(Complete::of_kind(&document, &self.api_version, self.kind));
        Ok(self.respond(code, self.encode(&Item::Value(document))?))
    }

    /// An object outside a list.
    fn single<'a>(&'a self, state: &State, object: &'a Object) -> Item<'a> {
        match (&self.table, self.form) {
            (Some(table), _) => Item::Value(self.table_of(state, table, object)),
            (None, Form::Metadata(_)) => Item::metadata(&self.api_version, object),
            (None, _) if self.hides_extensions => {
                let mut document = Item::whole(state, &self.resource, object).to_value();
                protobuf::remove_extensions(&mut document);
                Item::Value(document)
            }
            (None, _) => Item::whole(state, &self.resource, object),
        }
    }

    fn encode(&self, item: &Item<'_>) -> Result<Vec<u8>> {
        Ok(match self.encoding {
            Encoding::Json => item.to_json(),
            Encoding::Yaml => shape::to_yaml(&item.to_value()).into_bytes(),
            Encoding::Protobuf => protobuf::encode(&self.api_version, self.kind, item)?,
        })
    }

    fn respond(&self, code: StatusCode, bytes: Vec<u8>) -> Response {
        let mut response = response::typed(self.encoding.media_type(), bytes.into());
        *response.status_mut() = code;
        response::whole(response, self.gzip)
    }
}
