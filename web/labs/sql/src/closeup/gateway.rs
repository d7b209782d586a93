//! The cards in front of the shards: the gateway, the result, a running job and the caches.
//!
//! The reader sees every row, but the gateway knows only the sharding rule. Its card therefore spells
//! out its reasoning, as in `hash(7) → Shard 2`, and keeps a tally of what the statement has cost.
//! The other cards stand on the client's side, and appear only in runs that need them.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{Answer, CacheCard, CloseupView, Route};
use shardlab_lab_sql::view::inspect::{GatewayLeaseView, JobView, VersionView};
use shardlab_ui::closeup::is_hidden;
use shardlab_ui::views::display::short_name;
use shardlab_ui::widgets::transient_list::positional_list;

use super::grid::{grid, grids, hue};
use super::{Closeup, merge, nodes, roles, waits};

/// The gateway, with its reasons for asking the shards that it has.
pub(super) fn card(closeup: Closeup, cluster: usize) -> AnyView {
    let Closeup { player, model, .. } = closeup;
    let title = move || roles::gateway_title(&player.text.read()).to_owned();
    let routes = closeup.select(move |model| {
        if closeup.highlights("map") {
            return shard_map(model);
        }
        let is_shown = !is_hidden(&player.text.read(), "routing");
        let statement = model.statement.as_ref().filter(|_| is_shown);
        statement.map_or_default(|statement| statement.routes.clone())
    });
    let routes = move || routes.get().into_iter().map(|step| route(closeup, step)).collect_view();
    // The shard map needs the whole width of the card.
    let tally = closeup.select(move |model| tally(model).filter(|_| !closeup.highlights("map")));
    let tally = move || {
        tally.get().map(|Tally { label, figure }| view! { <span class="closeup-label">{label}</span><b>{figure}</b> })
    };
    view! {
        <div class="closeup-card rows-gateway" role="group" aria-label=title
            data-evidence=move || ["gateway", "map", "merge"].iter().any(|part| closeup.highlights(part))>
            <div class="rows-card-title">
                <b data-pictogram="router">{title}</b>
                {nodes::buttons(player, move || model.read().gateways.clone())}
            </div>
            <div class="rows-routes">{routes}</div>
            {merge::working(closeup)}
            {waits::chart(closeup, cluster)}
            <div class="rows-tally" data-evidence=move || closeup.highlights("tally")>{tally}</div>
        </div>
    }
    .into_any()
}

/// The keys that each shard holds of its first table. An entry that has routed the statement takes
/// the color of that decision.
fn shard_map(model: &CloseupView) -> Vec<Route> {
    let color_of = |shard: usize| {
        let routes = &model.statement.as_ref()?.routes;
        routes.iter().find(|route| route.shard == Some(shard))?.color
    };
    let entries = model.shards.iter().filter_map(|shard| {
        let reason = shard.tables.as_ref()?.first()?.caption.clone();
        Some(Route { reason, shard: Some(shard.id), color: color_of(shard.id) })
    });
    entries.collect()
}

/// One routing decision, in the color of the rows that it looks for.
fn route(closeup: Closeup, Route { reason, shard, color }: Route) -> AnyView {
    let target = match shard {
        Some(id) => {
            roles::shard_title(&closeup.player.text.read(), &closeup.model.read_untracked(), id)
        }
        None => "every shard".to_owned(),
    };
    view! {
        <span class="rows-route" class:rows-scattered=shard.is_none() style=("--hue", hue(color))>
            <code>{reason}</code>" → "<b>{target}</b>
        </span>
    }
    .into_any()
}

/// The cost of the statement so far.
#[derive(Clone, PartialEq)]
struct Tally {
    label: &'static str,
    figure: String,
}

/// A join is measured by the rows that it sends, and any other statement by the shards that it asks.
fn tally(model: &CloseupView) -> Option<Tally> {
    let statement = model.statement.as_ref()?;
    let (asked, total) = (statement.asked_shards.len(), model.shards.len() + model.omitted_shards);
    let tally = match statement.rows_sent {
        Some(rows) => Tally { label: "rows sent", figure: rows.to_string() },
        None => Tally { label: "shards asked", figure: format!("{asked} of {total}") },
    };
    (asked > 0 && total > 1).then_some(tally)
}

/// The statement's rows or error, or an empty place for them while the statement runs.
pub(super) fn result(closeup: Closeup) -> AnyView {
    let statement = closeup.select(|model| model.statement.clone());
    (move || statement.get().map(|statement| result_card(closeup, statement.answer))).into_any()
}

fn result_card(closeup: Closeup, answer: Option<Answer>) -> AnyView {
    let is_pending = answer.is_none();
    let contents = match answer {
        None => view! { <p class="closeup-label">"on its way"</p> }.into_any(),
        Some(Answer { rows, message, is_failure }) => view! {
            {rows.map(|rows| grid(closeup, &rows))}
            {message.map(|text| view! { <p class:rows-failure=is_failure>{describe_write(&text).unwrap_or(text)}</p> })}
        }
        .into_any(),
    };
    view! {
        <div class="closeup-card rows-result" class:rows-pending=is_pending data-evidence=closeup.highlights("result")>
            <div class="rows-card-title"><b>"Result"</b></div>
            {contents}
        </div>
    }
    .into_any()
}

/// Spells out a command tag such as `INSERT 2`; `None` for any other message.
fn describe_write(tag: &str) -> Option<String> {
    let (command, count) = tag.rsplit_once(' ')?;
    let verb = match command {
        "INSERT" => "inserted",
        "UPDATE" => "updated",
        "DELETE" => "deleted",
        _ => return None,
    };
    Some(format!("Rows {verb}: {count}"))
}

pub(super) fn job(closeup: Closeup) -> AnyView {
    let is_shown = move || !is_hidden(&closeup.player.text.read(), "job");
    let job = closeup.select(move |model| model.job.clone().filter(|_| is_shown()));
    (move || job.get().map(|job| job_card(closeup, job))).into_any()
}

/// The job's phases, with the current one marked. A schema change also lists each gateway's schema
/// versions, because it must wait for those that are behind.
fn job_card(closeup: Closeup, job: JobView) -> AnyView {
    let phase = |name: &&'static str| view! { <li aria-current=(*name == job.phase).then_some("step")>{*name}</li> };
    // A phase outside the job's usual sequence is shown by itself.
    let phases = if job.phases.contains(&job.phase) { job.phases.clone() } else { vec![job.phase] };
    let phases = phases.iter().map(phase).collect_view();
    let leases: Vec<_> =
        job.leases.iter().filter(|_| !job.is_resharding).filter_map(lease).collect();
    let title = if job.is_resharding { "Resharding" } else { "Schema change" };
    view! {
        <div class="closeup-card rows-job" data-evidence=closeup.highlights("job")>
            <div class="rows-card-title"><b>{title}</b></div>
            <ol>{phases}</ol>
            <div data-evidence=closeup.highlights("versions")>{leases}</div>
            {job.waits_for.map(|cause| view! { <p class="rows-waiting">"Waits for "{cause}"."</p> })}
        </div>
    }
    .into_any()
}

/// The schema versions that a gateway is using; `None` if it has not used the table.
fn lease(lease: &GatewayLeaseView) -> Option<AnyView> {
    let describe = |version: &VersionView| match version.index_state {
        Some(state) => format!("{} ({state})", version.number),
        None => version.number.to_string(),
    };
    let versions: Vec<_> = lease.versions.iter().map(describe).collect();
    let text = format!("{}: version {}", short_name(&lease.gateway), versions.join(" and "));
    (!versions.is_empty())
        .then(|| view! { <p class:rows-waiting=lease.is_behind>{text}</p> }.into_any())
}

pub(super) fn caches(closeup: Closeup) -> AnyView {
    positional_list(
        move || closeup.model.read().caches.clone(),
        move |cache| cache_card(closeup, cache),
    )
}

fn cache_card(closeup: Closeup, cache: ReadSignal<CacheCard>) -> AnyView {
    let footer = move || {
        cache.with(|cache| match cache.omitted_entries {
            0 => cache.entries.is_empty().then(|| "empty".to_owned()),
            count => Some(format!("+ {count} more")),
        })
    };
    view! {
        <div class="closeup-card" data-evidence=move || closeup.highlights("cache")>
            <div class="rows-card-title">
                <b data-pictogram="memory">"Cache"</b>
                {nodes::buttons(closeup.player, move || vec![cache.read().node.clone()])}
            </div>
            {move || grids(closeup, &cache.read().entries)}
            <p class="closeup-label">{footer}</p>
        </div>
    }
    .into_any()
}
