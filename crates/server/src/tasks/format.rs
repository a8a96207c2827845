//! The leader raises the format once every server supports the next one.

use std::time::Duration;

use skep_api::format;
use skep_state::{Change, Format, Verb};
use skep_store::Member;

use crate::{
    failure::Failure,
    format::{SupportedFormats, known_to_all},
    membership::Membership,
    tasks::upgrade,
};

/// Interval between queries while some server is older: an upgrade takes minutes. Queries stop once all support this
/// program's format.
const EVERY: Duration = Duration::from_secs(3);

/// Returns once the format has been raised: rules may have changed, so a full resync is needed. Waits for ever if this
/// program supports no newer one. For the leader.
pub(crate) async fn raise_when_all_know(membership: &Membership) {
    let mut members = membership.replica.store.peers();
    loop {
        if membership.replica.view().format() >= format::NEWEST {
            return std::future::pending().await;
        }
        members.borrow_and_update();
        match raise(membership).await {
            Ok(true) => return,
            Ok(false) => {}
            Err(failure) => {
                let why = tonic::Status::from(failure);
                tracing::warn!(why = why.message(), "cannot raise the state format");
            }
        }
        tokio::select! {
            () = tokio::time::sleep(EVERY) => {}
            changed = members.changed() => if changed.is_err() { return std::future::pending().await },
        }
    }
}

/// Raises the format to the newest one that every server supports, unless an upgrade may still roll back; true if it changed.
///
/// # Errors
/// If it cannot be written, or another leader was faster.
pub(crate) async fn raise(membership: &Membership) -> Result<bool, Failure> {
    let format = membership.replica.view().format();
    let agreed = agreed(&known_to_all(membership).await).filter(|next| next.number > format);
    let Some(next) = agreed else { return Ok(false) };
    if upgrade::holds_format(&membership.replica.read(false).await?) {
        return Ok(false);
    }
    let number = next.number;
    for outcome in membership
        .replica
        .propose("", vec![Change::new(Verb::Raise(next))])
        .await?
    {
        // At the first start, two tasks request it concurrently.
        if outcome.is_err() && membership.replica.read(false).await?.format() >= number {
            return Ok(true);
        }
        outcome?;
    }
    tracing::info!(
        format = number,
        "raising the state format: every server supports it"
    );
    Ok(true)
}

/// The newest format that every server supports; `None` if one does not answer.
fn agreed(servers: &[(Member, Option<SupportedFormats>)]) -> Option<Format> {
    let known: Option<Vec<&SupportedFormats>> = servers.iter().map(|(_, known)| known.as_ref()).collect();
    let last = known?.into_iter().min_by_key(|known| known.newest)?;
    Some(Format {
        number: last.newest.min(format::NEWEST),
        program: last.program.as_str().into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_program_determines_the_common_format() {
        let server = |id: u64, known: Option<(&str, u32)>| {
            let known = known.map(|(program, newest)| SupportedFormats::new(program.to_owned(), 1, newest));
            (Member::new(id, id.to_string(), ""), known)
        };
        let all = [
            server(1, Some(("0.9", format::NEWEST))),
            server(2, Some(("0.1", 0))),
        ];
        let format = agreed(&all).unwrap();
        assert_eq!((format.number, &*format.program), (1, "0.1"));
        assert_eq!(agreed(&all[..1]).unwrap().number, format::NEWEST);
        assert_eq!(
            agreed(&[server(1, Some(("0.9", format::NEWEST))), server(2, None)]),
            None
        );
        assert_eq!(agreed(&[]), None);
    }
}
