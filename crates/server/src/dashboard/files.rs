//! The files of `dashboard/`, compiled into the binary as they are.

macro_rules! embedded {
    ($($path:literal,)*) => {
        &[$(($path, include_str!(concat!("../../../../dashboard/", $path))),)*]
    };
}

static FILES: &[(&str, &str)] = embedded![
    "actions.js",
    "api.js",
    "app.js",
    "chart.js",
    "deletion.js",
    "dom.js",
    "drafts.js",
    "format.js",
    "forms.css",
    "forms.js",
    "icon.svg",
    "index.html",
    "live.js",
    "menu.js",
    "operations/client.js",
    "operations/dialog.js",
    "operations/machines.js",
    "operations/output.js",
    "operations/plan.js",
    "operations/style.css",
    "screen.js",
    "shell.css",
    "sidebar.js",
    "sign-in.js",
    "status.js",
    "style.css",
    "views.css",
    "views/account.js",
    "views/activity.js",
    "views/application/addresses.js",
    "views/application/buttons.js",
    "views/application/files.js",
    "views/application/model.js",
    "views/application/page.js",
    "views/application/releases.js",
    "views/application/services.js",
    "views/applications.js",
    "views/backups.js",
    "views/changes.js",
    "views/deploy.js",
    "views/events.js",
    "views/fleet.js",
    "views/logs.js",
    "views/nodes.js",
    "views/notifications.js",
    "views/object.js",
    "views/overview.js",
    "views/resources.js",
    "views/storage.js",
    "views/terminal.js",
    "views/workloads.js",
    "views/yaml.js",
    "widgets.js",
];

/// Media type and content of a file; the empty path is the page itself.
pub(super) fn find(path: &str) -> Option<(&'static str, &'static str)> {
    let path = if path.is_empty() { "index.html" } else { path };
    let (_, text) = FILES.iter().find(|(name, _)| *name == path)?;
    Some((media_type(path), text))
}

pub(super) fn media_type(path: &str) -> &'static str {
    match path.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        _ => "text/plain; charset=utf-8",
    }
}
