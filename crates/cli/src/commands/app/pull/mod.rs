//! `skep app pull`: the process in which a server has a source fetched, rendered and installed. It limits itself before it reads
//! anything of the source, and has no rights in the cluster but those of its order.

mod ignore;
mod tree;

use std::{
    collections::BTreeSet,
    fs, io,
    sync::{Arc, Mutex},
};

use anyhow::{Context as _, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use nix::{
    sys::{
        resource::{Resource, getrlimit, setrlimit},
        signal::{Signal, kill},
    },
    unistd::Pid,
};
use serde_json::json;
use skep_api::{Application, ApplicationRelease, ReleaseMethod, ReleasePhase, Time, yaml};
use skep_client::{Context, Meter, Options, Reporter, errors};
use skep_deploy::{
    app::{self, Content, Origin, Pruning, Recovery},
    bundle::{self, Site},
    fleet::one_line,
    redact::Redactor,
    release::{InstallOptions, Request, is_transient},
    source::{self, Fetched, Unacceptable},
};
use skep_deploy_bundle::Bundle;
use skep_deploy_pull_plan::{Access, Order, Outcome, Work, short_revision};
use skep_sys::Locked;

use crate::{commands::upgrade::upgrade_to, output};

/// For this process and for each that it starts.
const MEMORY_BYTES_MAX: u64 = 1 << 30;
const PROCESSOR_SECONDS_MAX: u64 = 120;

/// More objects with drift are not named.
const DRIFT_NAMED_MAX: usize = 10;

/// Standard output is for the outcome, and standard error for the causes of a failure or the warnings of an installation.
#[derive(Debug)]
struct Quiet {
    redactor: Redactor,
    warnings: Mutex<BTreeSet<String>>,
}

/// One revision on its way into the cluster.
struct Pull<'a> {
    ctx: &'a Context,
    order: &'a Order,
    app: Application,
    options: InstallOptions,
    /// For the history.
    title: String,
}

pub(super) async fn run() -> anyhow::Result<()> {
    let line = io::stdin().lines().next().transpose()?.unwrap_or_default();
    let order: Order = serde_json::from_str(&line)
        .context("this command is for servers: `skep app sync` has a source pulled")?;
    limit(&order)?;
    source::prepare_directory(&order)?;
    let outcome = match &order.work {
        None => source::offer(&order).await.map(Outcome::Offered),
        Some((work, access)) => redacted_work(&order, work, access).await,
    };
    fs::remove_file(order.directory.join("config")).ok();
    fs::remove_dir_all(order.directory.join("home")).ok();
    // Only if they are empty: a revision may wait there.
    fs::remove_dir(order.directory.join("tree")).ok();
    fs::remove_dir(&order.directory).ok();
    output::write_data(&serde_json::to_string(&outcome?)?)
}

fn limit(order: &Order) -> anyhow::Result<()> {
    let mut limits = vec![
        (Resource::RLIMIT_DATA, MEMORY_BYTES_MAX),
        (Resource::RLIMIT_CORE, 0),
    ];
    // A bundle is as large as its images.
    if !order.source.has_bundles() {
        limits.extend([
            (Resource::RLIMIT_FSIZE, source::BYTES_MAX),
            (Resource::RLIMIT_CPU, PROCESSOR_SECONDS_MAX),
        ]);
    }
    for (resource, most) in limits {
        let most = most.min(getrlimit(resource)?.1);
        setrlimit(resource, most, most)?;
    }
    // The kernel is to end this process before the server; a sandbox that refuses only loses that.
    fs::write("/proc/self/oom_score_adj", "1000").ok();
    std::thread::spawn(|| {
        io::copy(&mut io::stdin(), &mut io::sink()).ok();
        // The server has ended. It has given this process a group of its own.
        kill(Pid::from_raw(-nix::unistd::getpid().as_raw()), Signal::SIGKILL).ok();
    });
    Ok(())
}

/// The causes go into the application's status, its events and the server's log.
async fn redacted_work(order: &Order, work: &Work, access: &Access) -> anyhow::Result<Outcome> {
    let reporter = Arc::new(Quiet {
        redactor: Redactor::of(order.values.iter().flat_map(|values| values.values())),
        warnings: Mutex::default(),
    });
    let ctx = connect(order, access, reporter.clone())?;
    match Box::pin(work_in_cluster(&ctx, order, work)).await {
        Ok(Outcome::Rejected(why)) => Ok(Outcome::Rejected(ctx.redact(&why))),
        Ok(Outcome::Unapplied(why)) => Ok(Outcome::Unapplied(ctx.redact(&why))),
        Ok(installed @ Outcome::Installed(_)) => {
            for warning in &*reporter.warnings.locked() {
                eprintln!("{warning}");
            }
            Ok(installed)
        }
        Ok(outcome) => Ok(outcome),
        Err(error) => anyhow::bail!(ctx.redact(&one_line(&error))),
    }
}

async fn work_in_cluster(ctx: &Context, order: &Order, work: &Work) -> anyhow::Result<Outcome> {
    let source = &order.source;
    let account = &source.service_account_name;
    let app = errors::if_permitted(app::get(ctx, &order.name).await)?.with_context(|| {
        format!(
            "the ServiceAccount {account} needs at least the role `edit` in {}",
            order.namespace
        )
    })?;
    let options = InstallOptions {
        wait: source.rollback_on_failure,
        timeout: source.time_limit(),
        pruning: Pruning {
            is_off: source.keep_dropped,
            delete_claims: source.delete_claims,
            delete_definitions: source.delete_definitions,
        },
        postpones_pruning: true,
        roll_back: source.rollback_on_failure,
        quiet: true,
        dry_run: false,
    };
    let (revision, may_switch, not_before) = match work {
        Work::Compare { mend } => {
            app::finish_pruning(ctx, &app, &options).await?;
            return compare(ctx, &app, mend.then_some(options)).await;
        }
        Work::Pull {
            revision,
            may_switch,
            not_before,
        } => (revision, *may_switch, *not_before),
    };
    let (fetched, signed_at) = match source::fetch(order, revision, &app).await {
        Err(error) if error.is::<Unacceptable>() => {
            return Ok(Outcome::Rejected(error.root_cause().to_string()));
        }
        fetched => fetched?,
    };
    if let Err(error) = check_age(signed_at, not_before, &app) {
        return Ok(Outcome::Unapplied(one_line(&error)));
    }
    if let Fetched::Bundles(chain) = &fetched
        && source.upgrade_skep
        && may_switch
        && let Some(outcome) = upgrade_to(ctx, chain).await?
    {
        return Ok(outcome);
    }
    let title = match &fetched {
        Fetched::Bundles(chain) => String::from_iter(
            chain
                .last()
                .map(|last| ApplicationRelease::bundle_source(&last.contents().name, &last.id().short())),
        ),
        Fetched::Tree(_) => format!(
            "{} {}",
            source.location().0.trim_end_matches(".url"),
            short_revision(revision)
        ),
    };
    let pull = Pull {
        ctx,
        order,
        app,
        options,
        title,
    };
    let installed = match &fetched {
        Fetched::Tree(root) => pull.tree(root, may_switch).await,
        Fetched::Bundles(chain) => pull.bundles(chain, may_switch).await,
    };
    match installed {
        Err(error) if error.is::<Recovery>() => Ok(Outcome::Rejected(one_line(&error))),
        Err(error) if is_transient(&error) => Err(error),
        Err(error) => Ok(Outcome::Unapplied(one_line(&error))),
        Ok(()) if may_switch => Ok(Outcome::Installed(signed_at)),
        Ok(()) => Ok(Outcome::Fetched),
    }
}

fn check_age(signed_at: Option<Time>, not_before: Option<Time>, app: &Application) -> anyhow::Result<()> {
    if let Some((own, installed)) = signed_at.zip(not_before) {
        ensure!(
            own >= installed,
            "it is from {own}, and so older than the installed revision: if you mean to go back, run {}",
            app.command("sync")
        );
    }
    Ok(())
}

async fn compare(ctx: &Context, app: &Application, mend: Option<InstallOptions>) -> anyhow::Result<Outcome> {
    let mut mended = Vec::new();
    // Else somebody is installing it, or applying it again would fail again.
    if app
        .spec
        .releases
        .last()
        .is_none_or(|release| release.phase != ReleasePhase::Deployed)
    {
        return Ok(Outcome::Compared {
            drift: Vec::new(),
            mended,
        });
    }
    let drifted = async || {
        let found = app::drifted(ctx, app::documents(ctx, app, None).await?.0).await?;
        let names = found
            .iter()
            .take(DRIFT_NAMED_MAX)
            .map(|(document, _)| document.id.to_string());
        anyhow::Ok(Vec::from_iter(names))
    };
    let mut drift = drifted().await?;
    if let Some(options) = mend.filter(|_| !drift.is_empty()) {
        let options = InstallOptions {
            wait: false,
            roll_back: false,
            // Only a release decides what goes: it knows what has moved to another application.
            pruning: Pruning {
                is_off: true,
                ..options.pruning
            },
            ..options
        };
        app::sync(ctx, app, &options).await?;
        mended = std::mem::replace(&mut drift, drifted().await?);
        mended.retain(|name| !drift.contains(name));
    }
    Ok(Outcome::Compared { drift, mended })
}

/// Helm reads the same file.
fn connect(order: &Order, access: &Access, reporter: Arc<Quiet>) -> anyhow::Result<Context> {
    let cluster =
        json!({ "server": access.server, "certificate-authority-data": BASE64_STANDARD.encode(&access.ca) });
    let config = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{ "name": "pull", "cluster": cluster }],
        "users": [{ "name": "pull", "user": { "token": access.token } }],
        "contexts": [{ "name": "pull", "context": { "cluster": "pull", "user": "pull", "namespace": order.namespace } }],
        "current-context": "pull",
    });
    let path = order.directory.join("config");
    skep_sys::file::replace(
        &path,
        config.to_string(),
        skep_sys::file::Mode::Exact(0o600),
        skep_sys::file::Durability::Cached,
    )?;
    let options = Options {
        config: Some(path),
        ..Options::default()
    };
    Context::new(options, reporter)
}

impl Pull<'_> {
    /// The bundle's own Helm is not run: whoever writes an Application chooses the keys, and may not run programs on a server.
    async fn bundles(&self, chain: &[Bundle], may_switch: bool) -> anyhow::Result<()> {
        let last = chain.last().context("there is no bundle")?;
        let charts = &last.contents().charts;
        let known = Vec::from_iter(
            charts
                .iter()
                .map(|chart| format!("{}.yaml", chart.release))
                .chain(["patches.yaml".to_owned()]),
        );
        let mut content = bundle::request(last, &Site::default())?.content;
        let is_empty = content.manifests.is_empty() && charts.is_empty();
        ensure!(
            !is_empty || self.order.source.upgrade_skep,
            "the bundle has no objects, and nothing was deleted: spec.source.upgradeSkep takes its programs"
        );
        content.values = charts
            .iter()
            .filter_map(|chart| {
                Some((
                    chart.release.clone(),
                    vec![self.value(&format!("{}.yaml", chart.release))?],
                ))
            })
            .collect();
        content.patches = self.patches(&known)?;
        bundle::upload_chain(self.ctx, chain).await?;
        if !may_switch || is_empty {
            return Ok(());
        }
        bundle::install(
            self.ctx,
            (last, self.request(content)),
            (&self.options, &[]),
            async { Ok(()) },
        )
        .await
    }

    /// Without a Secret for them, the values that the site has given by hand stay in use.
    fn request(&self, content: Content) -> Request<'static> {
        Request {
            forgets_values: self.order.values.is_some(),
            is_exclusive: true,
            ..Request::new(
                Origin::next_of(&self.app, ReleaseMethod::Manifests, self.title.clone()),
                content,
            )
        }
    }

    fn value(&self, key: &str) -> Option<String> {
        self.order.values.as_ref()?.get(key).cloned()
    }

    /// A key that is not `known` is an error, as the site would silently run without it.
    fn check_keys(&self, known: &[String]) -> anyhow::Result<()> {
        let mut keys = self.order.values.iter().flat_map(|values| values.keys());
        match keys.find(|key| !known.contains(key)) {
            Some(key) => anyhow::bail!(
                "the Secret {} has the key {key}, but this release takes only {}",
                self.order.source.values_secret_name,
                known.join(", ")
            ),
            None => Ok(()),
        }
    }

    fn patches(&self, known: &[String]) -> anyhow::Result<Vec<serde_json::Value>> {
        self.check_keys(known)?;
        let text = self.value("patches.yaml").unwrap_or_default();
        app::check_patches("patches.yaml", yaml::manifests(&text).context("patches.yaml")?)
    }
}

impl Reporter for Quiet {
    fn print(&self, _: &str) -> anyhow::Result<()> {
        Ok(())
    }

    fn note(&self, line: &str) {
        // Errors about single documents come before the error that sums them up.
        if line.starts_with("error") || line.starts_with("Error") || line.contains(": error: ") {
            eprintln!("{}", self.redact(line));
        } else if line.starts_with("Warning: ") {
            self.warnings.locked().insert(self.redact(line));
        }
    }

    fn redact(&self, message: &str) -> String {
        self.redactor.redact(message)
    }

    fn meter(&self, _: &str) -> Meter {
        Box::new(|_, _| {})
    }
}
