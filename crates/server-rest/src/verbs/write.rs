//! Create, update and patch.

use http::StatusCode;
use skep_api::Kind;
use skep_proto::request::{Create, Patch, PatchType, Subresource, Target, Update, WriteResult, Written};

use super::{converted, input, read, undecodable};
use crate::{
    Response, Result, body,
    call::Call,
    media::{Encoding, refuses_extensions},
    present::Presenter,
    protobuf,
    query::refuse,
    response,
};

const PATCH_TYPES: [(&str, PatchType); 4] = [
    ("application/json-patch+json", PatchType::Json),
    ("application/merge-patch+json", PatchType::Merge),
    ("application/apply-patch+yaml", PatchType::Apply { force: false }),
    ("application/strategic-merge-patch+json", PatchType::Strategic),
];

pub(crate) async fn create(call: &Call) -> Result<Response> {
    let presenter = Presenter::negotiate(call)?;
    let (mut document, duplicates) = input::document(call)?;
    let options = input::options(call)?;
    if let Some(alias) = call.resource.alias {
        if let Some(conversion) = alias.conversion {
            (conversion.from_client)(&mut document);
        }
        document["apiVersion"] = alias.kind.api_version().into();
    }
    let create = |options| call.backend.create(Create { document, options });
    let written = duplicates.judge(call, options, create).await;
    let is_custom = call.resource.stored_kind().is_some_and(Kind::is_custom);
    let written = written.map_err(|error| undecodable::document(error, is_custom))?;
    answer(call, &presenter, written).await
}

pub(crate) async fn update(call: &Call, kind: Kind) -> Result<Response> {
    let presenter = Presenter::negotiate(call)?;
    let (mut document, duplicates) = input::document(call)?;
    let options = input::options(call)?;
    let is_own_type = call.resource.alias.is_none() && call.part() != Some(Subresource::Scale);
    let headers = &call.head.headers;
    if is_own_type && (body::encoding(headers)? == Encoding::Protobuf || refuses_extensions(headers)) {
        protobuf::restore_extensions(&mut document, &read::stored(call, None).await?.to_value());
    }
    let target = target(call, kind);
    let update = |options| {
        call.backend.update(Update {
            target,
            document,
            options,
        })
    };
    let written = duplicates.judge(call, options, update).await;
    let written = written.map_err(|error| undecodable::document(error, kind.is_custom()))?;
    answer(call, &presenter, written).await
}

pub(crate) async fn patch(call: &Call, kind: Kind) -> Result<Response> {
    let presenter = Presenter::negotiate(call)?;
    let r#type = patch_type(call, kind)?;
    let mut options = input::options(call)?;
    let target = target(call, kind);
    let mut encoding = Encoding::Json;
    let is_apply = matches!(r#type, PatchType::Apply { .. });
    if is_apply {
        call.query
            .text("fieldManager")
            .clone_into(&mut options.field_manager);
        encoding = Encoding::Yaml;
    }
    let (patch, duplicates) = input::decode(call, encoding)?;
    let patch = |options| {
        call.backend.patch(Patch {
            target,
            r#type,
            patch,
            options,
        })
    };
    let written = duplicates.judge(call, options, patch).await;
    let written = written.map_err(|error| undecodable::patch(error, is_apply))?;
    answer(call, &presenter, written).await
}

/// Answers a review or a `TokenRequest`; neither is stored.
pub(crate) async fn review(call: &Call) -> Result<Response> {
    let presenter = Presenter::negotiate(call)?;
    let (document, _) = input::document(call)?;
    let answer = match call.subresource {
        Some(_) => call.backend.token(&call.key, document).await?,
        None => call.backend.review(document).await?,
    };
    presenter.value(StatusCode::CREATED, answer)
}

fn target(call: &Call, kind: Kind) -> Target {
    Target {
        kind,
        key: call.key.clone(),
        subresource: call.part(),
        api_version: call.resource.api_version(),
        conversion: call.resource.conversion(),
    }
}

fn patch_type(call: &Call, kind: Kind) -> Result<PatchType> {
    let stated = body::content_type(&call.head.headers);
    let has_merge_keys = !kind.is_custom() || call.part() == Some(Subresource::Scale);
    let supported = PATCH_TYPES
        .into_iter()
        .filter(|(_, r#type)| has_merge_keys || *r#type != PatchType::Strategic);
    let essence = stated.essence();
    let force = call.query.flag("force");
    match supported.clone().find(|(name, _)| *name == essence) {
        Some((_, PatchType::Apply { .. })) => Ok(PatchType::Apply { force }),
        Some(_) if force => Err(refuse("force", "is only for server-side apply")),
        Some((_, r#type)) => Ok(r#type),
        None => Err(body::unsupported(
            stated,
            &supported.map(|(name, _)| name).collect::<Vec<_>>(),
        )),
    }
}

async fn answer(call: &Call, presenter: &Presenter, mut written: Written) -> Result<Response> {
    converted::object(call, &mut written.object).await?;
    let code = match written.result {
        WriteResult::Created => StatusCode::CREATED,
        _ => StatusCode::OK,
    };
    Ok(response::warn(
        presenter.object(code, &written.object)?,
        &written.warnings,
    ))
}
