//! Applications.

use skep_api::{Application, ApplicationObject, ApplicationRelease, Condition, Time};

use super::{labels, names, page::Page};
use crate::age::age;

pub(super) fn application(page: &mut Page, app: &Application, now: Time) {
    let spec = &app.spec;
    let health = app.health();
    names(page, &app.metadata);
    labels(page, 0, &app.metadata);
    page.field(0, "Health", health.map_or("Unknown", |health| &health.reason));
    page.field_if(0, "Message", health.map_or("", |health| &health.message));
    if let Some(source) = &spec.source {
        page.field(0, "Source", source.location().1);
        page.field_if(1, "Path", &source.path);
        page.field_if(1, "Server", &source.server);
        page.field(1, "Account", &source.service_account_name);
        let synced = Condition::find(&app.status.conditions, Application::SYNCED);
        let unseen = || "Unknown: no server has completed a pull yet".to_owned();
        page.field(
            1,
            "Sync",
            synced.map_or_else(unseen, |synced| format!("{}: {}", synced.reason, synced.message)),
        );
    }
    page.list(0, "Charts", &spec.charts);
    page.list(
        0,
        "Images",
        spec.releases
            .last()
            .into_iter()
            .flat_map(|release| &release.images),
    );
    page.list(0, "Objects", spec.objects.iter().map(object));
    page.heading(0, "Releases");
    let row = |release: &ApplicationRelease| {
        vec![
            release.number.to_string(),
            format!("{:?}", release.phase),
            age(now, release.time),
            release.source.clone(),
        ]
    };
    page.table(
        1,
        &["Number", "Phase", "Age", "Source"],
        spec.releases.iter().map(row),
    );
}

fn object(object: &ApplicationObject) -> String {
    if object.dropped {
        format!("{object} (dropped, and kept; or a hook)")
    } else {
        object.to_string()
    }
}
