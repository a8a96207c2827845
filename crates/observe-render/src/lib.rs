//! Renders objects for people: table rows and `skep describe` pages, in kubectl's format.
//!
//! Pure functions of a state and the current time.

mod address;
mod age;
mod cells;
mod describe;
mod table;

pub use describe::{describe, describe_with_usage, related, waits};
pub use table::Layout;

/// An object's row in a table and its description, as the API renders them.
pub fn render(
    settings: &skep_controllers::Settings,
    state: &skep_state::State,
    object: &skep_api::Object,
    now: skep_api::Time,
) -> (Vec<String>, String) {
    let row = Layout::of(state, object.kind(), object.kind().version()).row(object, now);
    (row, describe(settings, state, object, &[], now))
}
