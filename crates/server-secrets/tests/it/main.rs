//! Sources, sealing, generated Secrets and their schedule, on a state without a server.
#![expect(clippy::unwrap_used, reason = "in a test, what must work is unwrapped")]

mod age;
mod operators;
mod schedule;
mod sealing;
mod sources;
mod target;

use skep_api::{
    Object, ObjectKey, Secret, Time,
    admit::{self, Validation},
    format, yaml,
};
use skep_server_secrets::Data;
use skep_state::{Change, Entry, Format, State, Verb};

fn day(number: i64) -> Time {
    Time::from_secs(number * 86_400)
}

/// The name of most objects here.
fn db() -> ObjectKey {
    ObjectKey::new("shop", "db")
}

fn state() -> State {
    state_at(format::NEWEST)
}

fn state_at(number: u32) -> State {
    let mut state = State::default();
    write(
        &mut state,
        Change::new(Verb::Raise(Format {
            number,
            ..Format::default()
        })),
        day(0),
    );
    for name in ["shop", "kube-system"] {
        create(
            &mut state,
            &format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}"),
        );
    }
    state
}

fn write(state: &mut State, mut change: Change, now: Time) -> Object {
    if let Verb::Create(object) = &mut change.verb {
        object.meta_mut().uid = format!("uid-{}", state.revision());
    }
    let entry = Entry {
        request_id: String::new(),
        sent: None,
        now,
        changes: vec![change],
    };
    Object::clone(&state.apply(&entry).remove(0).unwrap().object)
}

/// The admitted object, or the first error.
fn decode(text: &str) -> Result<Object, String> {
    let decoded = admit::decode(yaml::documents(text).unwrap().remove(0), Validation::Strict);
    decoded
        .map(|decoded| decoded.object)
        .map_err(|errors| errors[0].to_string())
}

fn create(state: &mut State, text: &str) -> Object {
    write(state, Change::create(decode(text).unwrap()), day(0))
}

fn edit_secret(state: &mut State, now: Time, edit: impl FnOnce(&mut Secret)) -> Secret {
    let mut secret = state.get::<Secret>(&db()).unwrap().clone();
    edit(&mut secret);
    write(state, Change::update(secret), now);
    state.get::<Secret>(&db()).unwrap().clone()
}

fn secret(annotations: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: db, namespace: shop, annotations: {{{annotations}}}}}, stringData: {{password: old}}}}"
    )
}

fn external(entries: &str) -> String {
    format!(
        "{{apiVersion: skep.io/v1, kind: ExternalSecret, metadata: {{name: db, namespace: shop}}, spec: {{source: main, data: [{entries}]}}}}"
    )
}

fn source(spec: &str) -> String {
    format!(
        "{{apiVersion: skep.io/v1, kind: SecretSource, metadata: {{name: main}}, spec: {{namespaces: [shop], {spec}}}}}"
    )
}

fn password(value: &str) -> Data {
    [("password".to_owned(), value.into())].into()
}

#[track_caller]
fn assert_fails<T>(result: Result<T, impl ToString>, expected: &str) {
    let error = result.err().map(|error| error.to_string());
    assert!(
        error.as_ref().is_some_and(|error| error.contains(expected)),
        "{error:?}"
    );
}
