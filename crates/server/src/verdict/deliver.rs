//! Sends one message to one receiver. Errors never quote its URL, which may be a credential.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::{Request, header, request::Builder};
use lettre::{
    AsyncSmtpTransport, AsyncTransport, Tokio1Executor,
    message::{Mailbox, header::ContentType},
    transport::smtp::client::{Certificate, CertificateStore, Tls, TlsParameters},
};
use skep_http::{Options, Trust};
use skep_observe_verdict::notify::{Message, Receiver};
use tokio::time::timeout;

use crate::{
    outbound::{self, Route},
    streams::Streams,
};

/// Some mail servers hold their greeting back for several seconds.
const MAIL_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) async fn deliver(
    streams: &Arc<Streams>,
    receiver: &Receiver,
    message: Message,
) -> Result<(), String> {
    match message {
        Message::Ping => {
            call(
                streams,
                receiver,
                Request::get(receiver.url.as_str()),
                String::new(),
            )
            .await
        }
        Message::Post {
            url,
            content_type,
            body,
        } => {
            let request = Request::post(url.as_str()).header(header::CONTENT_TYPE, content_type);
            call(streams, receiver, request, body).await
        }
        Message::Mail { subject, body } => {
            let sent = timeout(MAIL_TIMEOUT, Box::pin(mail(receiver, subject, body))).await;
            sent.map_err(|_| format!("no answer within {MAIL_TIMEOUT:?}"))?
        }
    }
}

async fn call(
    streams: &Arc<Streams>,
    receiver: &Receiver,
    mut request: Builder,
    body: String,
) -> Result<(), String> {
    if !receiver.authorization.is_empty() {
        request = request.header(header::AUTHORIZATION, receiver.authorization.as_bytes());
    }
    let request = request
        .body(Bytes::from(body))
        .map_err(|error| format!("url: {error}"))?;
    let options = Options {
        trust: Trust::of_bundle(receiver.ca.as_str()),
        ..Options::default()
    };
    let route = Route::of_url(request.uri());
    match outbound::send(streams, &route, request, &options).await {
        Ok(response) if response.status().is_success() => Ok(()),
        Ok(response) => Err(format!("it answers {}", response.status())),
        Err(error) => Err(error.to_string()),
    }
}

async fn mail(receiver: &Receiver, subject: String, body: String) -> Result<(), String> {
    let mailbox = |key: &str, text: &str| text.parse::<Mailbox>().map_err(|error| format!("{key}: {error}"));
    let mut mail = lettre::Message::builder()
        .from(mailbox("from", &receiver.from)?)
        .subject(subject);
    for to in &receiver.to {
        mail = mail.to(mailbox("to", to)?);
    }
    let mail = mail.message_id(None).header(ContentType::TEXT_PLAIN).body(body);
    let mail = mail.map_err(|error| error.to_string())?;
    let transport = transport(receiver).map_err(|error| error.to_string())?;
    transport
        .send(mail)
        .await
        .map(drop)
        .map_err(|error| error.to_string())
}

fn transport(
    receiver: &Receiver,
) -> Result<AsyncSmtpTransport<Tokio1Executor>, lettre::transport::smtp::Error> {
    let url = &receiver.url;
    let builder = AsyncSmtpTransport::<Tokio1Executor>::from_url(url.as_str())?;
    let is_wrapped = url.scheme() == "smtps";
    if receiver.ca.is_empty() || (!is_wrapped && url.query().is_none()) {
        return Ok(builder.build());
    }
    let parameters = TlsParameters::builder(url.host_str().unwrap_or_default().to_owned())
        .certificate_store(CertificateStore::None)
        .add_root_certificate(Certificate::from_pem(receiver.ca.as_bytes())?)
        .build()?;
    let tls = if is_wrapped {
        Tls::Wrapper(parameters)
    } else {
        Tls::Required(parameters)
    };
    Ok(builder.tls(tls).build())
}
