//! A resharding, with each shard's rows under the old key on the left and the new key on the right.
//!
//! A row that moves exists twice until the cut-over, and a write is lost if it reaches only the
//! original. Drawing both layouts side by side shows when a copy is out of date. The journal
//! already knows where each row will go, so every place is reserved from the start.
//!
//! For example, Ann's order is copied and then updated. The update waits in the change feed, and the
//! two sides differ until the job replays it. A cut-over before that moment would lose the update.
//!
//! An arrow leads from each original to its copy. The phases are above, the change feed and the
//! checksums are below, and the write barrier stands between the clients and the originals. The
//! diagram expects one table whose first column identifies a row, filled by the set-up client.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{CloseupView, GridRow, RowState, SETUP_CLIENT};
use shardlab_lab_sql::view::inspect::journal::{Cells, ExchangeKind, Journal, without_row_id};

use super::{
    Scene, clients, column_names, describe_state, grids, millis, percent, row_color,
    shows_every_row,
};

const MAX_ROWS: usize = 12;
const MIN_SLOTS_PER_SHARD: usize = 2;
/// The space between two shards, in units of a row's height.
const SHARD_GAP: f64 = 0.5;

/// A row, with its shards before and after the resharding.
#[derive(PartialEq)]
pub(super) struct Route {
    /// The values that the set-up inserted.
    cells: Cells,
    from: usize,
    to: usize,
}

impl Route {
    fn moves(&self) -> bool {
        self.from != self.to
    }

    /// Whether `cells` is a version of this row, which is so if the IDs are equal.
    fn is_row(&self, cells: &[String]) -> bool {
        cells.first() == self.cells.first()
    }

    /// The version of this row that `shard` holds at the playhead.
    fn stored<'s>(&self, scene: Scene<'s>, shard: usize) -> Option<&'s GridRow> {
        scene.grids(shard).first()?.rows.iter().find(|row| self.is_row(&row.cells))
    }
}

/// Every stored row must be visible, and be one that the set-up inserted under an ID of its own.
pub(super) fn fits(journal: &Journal, stored: &CloseupView) -> bool {
    let routes = routes(journal);
    let shards = 0..stored.shards.len();
    let mut rows =
        shards.filter_map(|shard| grids(stored, shard).first()).flat_map(|grid| &grid.rows);
    journal.table_count == 1
        && journal.shard_keys.len() <= 2
        && shows_every_row(stored)
        && rows.all(|row| routes.iter().filter(|route| route.is_row(&row.cells)).count() == 1)
}

/// The route of each row. A row starts where the set-up inserted it, and stays unless a shard
/// imports it.
pub(super) fn routes(journal: &Journal) -> Vec<Route> {
    let inserts = journal.exchanges_of(ExchangeKind::Write);
    let mut routes = Vec::new();
    for insert in inserts.filter(|insert| insert.client == SETUP_CLIENT) {
        let stay = |cells: &Cells| Route {
            cells: without_row_id(cells),
            from: insert.shard,
            to: insert.shard,
        };
        routes.extend(insert.request_rows.iter().map(stay));
    }
    routes.truncate(MAX_ROWS);
    for import in journal.exchanges_of(ExchangeKind::Import) {
        for route in &mut routes {
            if import.request_rows.iter().any(|cells| route.is_row(cells)) {
                route.to = import.shard;
            }
        }
    }
    routes
}

/// The vertical positions of the shards and their rows, in units of a row's height.
struct Slots<'r> {
    routes: &'r [Route],
    /// The top of each shard, followed by that of an imaginary next one.
    tops: Vec<f64>,
}

impl<'r> Slots<'r> {
    /// Makes each shard tall enough for its rows under either key.
    fn new(routes: &'r [Route], shard_count: usize) -> Self {
        let mut tops = vec![0.0];
        for shard in 0..shard_count {
            let before = routes.iter().filter(|route| route.from == shard).count();
            let after = routes.iter().filter(|route| route.to == shard).count();
            tops.push(tops[shard] + before.max(after).max(MIN_SLOTS_PER_SHARD) as f64 + SHARD_GAP);
        }
        Self { routes, tops }
    }

    fn height(&self) -> f64 {
        self.tops[self.tops.len() - 1].max(1.0) - SHARD_GAP
    }

    /// The slot of the route at `position`. `shard_of` chooses between the old layout and the new
    /// one.
    fn of(&self, position: usize, shard_of: fn(&Route) -> usize) -> f64 {
        let shard = shard_of(&self.routes[position]);
        let above = self.routes[..position].iter().filter(|other| shard_of(other) == shard);
        self.tops.get(shard).copied().unwrap_or_default() + above.count() as f64
    }
}

pub(super) fn draw(scene: Scene<'_>) -> AnyView {
    let routes = &scene.facts.routes;
    let slots = Slots::new(routes, scene.stored.shards.len());
    let has_begun = scene.has_passed(scene.journal.phase_start("copy"));
    let has_switched = scene.has_passed(scene.journal.phase_start("succeeded"));
    let band = |(shard, tops): (usize, &[f64])| {
        view! {
            <div class="reshard-shard" style=("--slot", tops[0].to_string())
                style=("--span", (tops[1] - tops[0] - SHARD_GAP).to_string())>
                <b data-pictogram="database">{format!("Shard {shard}")}</b>
            </div>
        }
    };
    let bands: Vec<_> = slots.tops.windows(2).enumerate().map(band).collect();
    let rows: Vec<_> =
        (0..routes.len()).map(|position| journey(scene, &slots, position, has_begun)).collect();
    let heading = |key: Option<&str>, part: &str, is_in_use: bool| {
        view! {
            <div class="reshard-heading" data-in-use=is_in_use data-evidence=scene.highlights(part)>
                <b>{format!("By {}", key.unwrap_or("key"))}<small>"in use"</small></b>
                {column_names(scene.grids(0).first())}
            </div>
        }
    };
    let keys = &scene.journal.shard_keys;
    // A resharding may keep the key. One that never succeeds leaves its key unknown.
    let new_key = keys.last().filter(|_| scene.journal.phase_start("succeeded").is_some());
    let (old_key, new_key) = (keys.first().map(String::as_str), new_key.map(String::as_str));
    view! {
        <div class="diagram reshard" data-begun=has_begun style=("--slots", slots.height().to_string())>
            {timeline(scene)}
            {gate(scene)}
            <div class="reshard-headings">
                {heading(old_key, "originals", !has_switched)}{heading(new_key, "copies", has_switched)}
            </div>
            <div class="reshard-board">{bands}{rows}</div>
            <div class="reshard-tools">{feed(scene, routes)}{checksums(scene)}</div>
        </div>
    }
    .into_any()
}

/// One row's original, its arrow, its copy, and any version of it that is on its way to the copy.
fn journey(scene: Scene<'_>, slots: &Slots<'_>, position: usize, has_begun: bool) -> AnyView {
    let route = &slots.routes[position];
    let left = slots.of(position, |route| route.from);
    let right = slots.of(position, |route| route.to);
    let has_switched = scene.has_passed(scene.journal.phase_start("succeeded"));
    let place = |slot: f64, across: f64, row: AnyView| {
        view! { <div class="reshard-slot" style=("--slot", format!("{slot:.3}")) style=("--across", format!("{across:.3}"))>{row}</div> }
    };
    let original = match route.stored(scene, route.from) {
        Some(row) if !has_switched => scene.row(&row.cells, describe_state(&row.state).look, ""),
        _ => scene.row(&last_original(scene, route), "ghost", ""),
    };
    let copy = has_begun.then(|| match route.stored(scene, route.to) {
        Some(row) if has_switched && is_outdated(scene, route) => {
            scene.row(&row.cells, "fault", "")
        }
        Some(row) if has_switched => scene.row(&row.cells, "plain", ""),
        Some(row) if route.moves() => scene.row(&row.cells, "copy", ""),
        Some(_) => scene.row(&[], "empty", "stays"),
        None => scene.row(&[], "empty", ""),
    });
    let flight = in_flight(scene, route).map(|Trip { cells, progress }| {
        place(left + (right - left) * progress, progress, scene.row(&cells, "flying", ""))
    });
    let curve = format!("M0 {0} C50 {0} 50 {1} 100 {1}", left + 0.5, right + 0.5);
    view! {
        <div class="reshard-journey" data-moves=has_begun && route.moves() data-switched=has_switched
            style=("--hue", row_color(&route.cells))>
            <svg viewBox=format!("0 0 100 {}", slots.height()) preserveAspectRatio="none" aria-hidden="true">
                <path d=curve></path>
            </svg>
            {place(left, 0.0, original)}{copy.map(|copy| place(right, 1.0, copy))}{flight}
        </div>
    }
    .into_any()
}

/// A version of a row on its way from the original to the copy.
struct Trip {
    cells: Cells,
    /// From 0 when the original is read to 1 when the copy is stored.
    progress: f64,
}

/// The row's trip at the playhead. An import carries what the latest read before it had returned.
fn in_flight(scene: Scene<'_>, route: &Route) -> Option<Trip> {
    scene.journal.exchanges_of(ExchangeKind::Import).find_map(|import| {
        let cells = import.request_rows.iter().find(|cells| route.is_row(cells))?;
        let mut reads = scene.journal.exchanges.iter();
        let read =
            reads.rfind(|read| read.sent_at < import.sent_at && read.reply_rows.contains(cells))?;
        let progress = scene.progress(read.served_at?, import.served_at)?;
        Some(Trip { cells: without_row_id(cells), progress })
    })
}

/// The row's final values under the old key.
fn last_original(scene: Scene<'_>, route: &Route) -> Cells {
    let reads = scene.journal.exchanges_of(ExchangeKind::Changes);
    let changes = reads.flat_map(|read| &read.reply_rows).filter(|cells| route.is_row(cells));
    changes.last().map_or_else(|| route.cells.clone(), |cells| without_row_id(cells))
}

/// Whether the copy never receives the original's last change.
fn is_outdated(scene: Scene<'_>, route: &Route) -> bool {
    let last = last_original(scene, route);
    let imports = scene.journal.exchanges_of(ExchangeKind::Import);
    let mut imported = imports.flat_map(|import| &import.request_rows);
    route.moves() && !imported.any(|cells| cells.starts_with(&last))
}

/// The phases as bands on a time axis, with the playhead and the moment at which `you` write.
fn timeline(scene: Scene<'_>) -> Option<AnyView> {
    let journal = scene.journal;
    let (start, end) = (journal.phase_start("copy")?, journal.phase_start("succeeded")?);
    // The job reports verification while its last replay is still on the way.
    let verified_from = journal.exchanges_of(ExchangeKind::Verify).next()?.sent_at;
    let starts = [
        start,
        journal.phase_start("catch-up")?,
        verified_from,
        journal.phase_start("cut-over")?,
        end,
    ];
    let band = |(name, period): (&'static str, &[u64])| {
        let is_current = (period[0]..period[1]).contains(&scene.now);
        view! {
            <li style:width=percent(period[1].saturating_sub(period[0]), 0, end - start)
                aria-current=is_current.then_some("step") data-done={period[1] <= scene.now}>{name}</li>
        }
    };
    let names = ["Copy", "Catch up", "Verify", "Cut over"];
    let bands: Vec<_> = names.into_iter().zip(starts.windows(2)).map(band).collect();
    let own_write = journal.exchanges_of(ExchangeKind::Write).find(|write| write.client == "you");
    let marker = own_write.and_then(|write| write.served_at).map(|at| {
        view! { <b style:left=percent(at, start, end)>"your update"</b> }
    });
    let view = view! {
        <div class="reshard-timeline" data-evidence=scene.highlights("phases")>
            <ol>{bands}</ol><i style:width=percent(scene.now, start, end)></i>{marker}
        </div>
    };
    Some(view.into_any())
}

/// The clients, and the barrier that keeps their writes from the originals during the cut-over.
fn gate(scene: Scene<'_>) -> AnyView {
    let placed_at = scene.journal.exchanges_of(ExchangeKind::Hold).find_map(|hold| hold.served_at);
    let is_closed =
        scene.has_passed(placed_at) && !scene.has_passed(scene.journal.phase_start("succeeded"));
    let card = |request: &clients::Request<'_>| {
        let statement = request.latest;
        let mut calls = clients::exchanges(scene, statement, statement.started_at);
        let was_held = calls.any(|call| call.is_refused && scene.has_passed(call.served_at));
        let waiting = if was_held && is_closed { "held at the barrier" } else { "waiting…" };
        let ended_at = statement.ended_at.filter(|at| was_held && *at <= scene.now);
        let tag = ended_at.map(|at| format!("waited {}", millis(at - statement.started_at)));
        request.card(scene, waiting, &tag.unwrap_or_default())
    };
    let cards: Vec<_> = clients::requests(scene, 2).iter().map(card).collect();
    view! {
        <div class="reshard-clients">{cards}</div>
        <div class="reshard-barrier" data-pictogram="lock" data-closed=is_closed
            data-evidence=is_closed && scene.highlights("barrier")>
            <b>"write barrier"</b>
        </div>
    }
    .into_any()
}

/// The changes that have committed on the originals since the copying began, and their fates.
fn feed(scene: Scene<'_>, routes: &[Route]) -> Option<AnyView> {
    if scene.hides("feed") {
        return None;
    }
    let has_switched = scene.has_passed(scene.journal.phase_start("succeeded"));
    let entry = |route: &Route| {
        let cells = last_original(scene, route);
        let is_stored_on = |shard| {
            let row = route.stored(scene, shard);
            row.is_some_and(|row| row.cells == cells && row.state != RowState::UncommittedWrite)
        };
        let has_changed = cells != route.cells && (has_switched || is_stored_on(route.from));
        if !has_changed {
            return None;
        }
        let (look, note) = if !route.moves() {
            ("plain", "needs no copy")
        } else if has_switched && is_outdated(scene, route) {
            ("fault", "never replayed")
        } else if !has_switched && !is_stored_on(route.to) {
            ("pending", "to replay")
        } else {
            ("plain", "✓ replayed")
        };
        Some(scene.row(&cells, look, note))
    };
    let entries: Vec<_> = routes.iter().filter_map(entry).collect();
    let view = view! {
        <div class="diagram-card reshard-feed" data-evidence=scene.highlights("feed")>
            <b>"Change feed"</b><div>{entries}</div>
        </div>
    };
    Some(view.into_any())
}

/// The job's verdict. It learns only whether the shards' checksums cancel out, so no value is drawn.
fn checksums(scene: Scene<'_>) -> Option<AnyView> {
    let verification = scene.journal.verification()?;
    if scene.hides("checksums") || scene.now < verification.at {
        return None;
    }
    let verdict = if verification.is_match { "✓ matched" } else { "✕ differed" };
    let view = view! {
        <div class="diagram-card reshard-checksums" data-differ=!verification.is_match
            data-evidence=scene.highlights("checksums")>
            <b>"Checksums"</b>
            <div>{verdict}</div>
        </div>
    };
    Some(view.into_any())
}
