//! An index that is being built: its states, and each row of the table beside its entries.
//!
//! Writers learn of a new index at different times, and one that acts on an old state can corrupt
//! it. The diagram therefore shows both the job's present state and the state that each client
//! sees. For example, if one writer already adds entries while another has yet to hear of the
//! index, the second may delete Ann's row and leave her entry behind as an orphan.
//!
//! Shards do not matter here, so their rows are merged. Rows and entries are matched by the name that
//! both contain, which makes a missing or an orphaned entry a visible gap in a line.

use std::collections::{BTreeMap, BTreeSet};

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{CloseupView, GridRow, RowState};
use shardlab_lab_sql::view::inspect::journal::{Cells, ExchangeKind, Journal};

use super::{
    RowStyle, Scene, clients, column_names, describe_state, grids, is_name, row_color,
    shows_every_row,
};

/// Positions among a shard's grids.
const TABLE: usize = 0;
const INDEX: usize = 1;
const MAX_LINES: usize = 6;

/// A step of the job, as the diagram explains it.
struct Stage {
    /// The phase with which the stage begins; `None` for the time before the job.
    phase: Option<&'static str>,
    title: &'static str,
    rule: &'static str,
}

static STAGES: [Stage; 5] = [
    Stage { phase: None, title: "No index", rule: "writers ignore it" },
    Stage { phase: Some("delete-only"), title: "Delete-only", rule: "writers remove entries" },
    Stage { phase: Some("write-only"), title: "Write-only", rule: "writers also add entries" },
    Stage { phase: Some("backfill"), title: "Backfill", rule: "the job adds old rows" },
    Stage { phase: Some("succeeded"), title: "Public", rule: "queries use it" },
];

impl Stage {
    /// `None` if the run skips the stage or ends before it. If the run builds no index, every stage
    /// stays in the future.
    fn start(&self, journal: &Journal) -> Option<u64> {
        let Some(phase) = self.phase else { return Some(0) };
        // Other jobs, such as the creation of the table, also end in the phase `succeeded`.
        let builds_index = ["delete-only", "write-only", "backfill"]
            .iter()
            .any(|own| journal.phase_start(own).is_some());
        if builds_index { journal.phase_start(phase) } else { Some(u64::MAX) }
    }

    /// The latest stage that has begun by `moment`.
    fn at(journal: &Journal, moment: u64) -> &'static Self {
        let has_begun = |stage: &&Self| stage.start(journal).is_some_and(|start| start <= moment);
        STAGES.iter().rfind(has_begun).unwrap_or(&STAGES[0])
    }
}

/// A gap in a line is a fault only if all rows are visible, and each has a name of its own.
pub(super) fn fits(journal: &Journal, stored: &CloseupView) -> bool {
    let owners = |position| rows(stored, position).map(|row| owner(&row.cells));
    let distinct_rows: BTreeSet<_> = owners(TABLE).collect();
    let names: BTreeSet<_> = owners(TABLE).chain(owners(INDEX)).collect();
    journal.table_count == 1
        && shows_every_row(stored)
        && grids(stored, 0).len() <= INDEX + 1
        && distinct_rows.len() == owners(TABLE).count()
        && !names.contains(&None)
        && names.len() <= MAX_LINES
}

pub(super) fn draw(scene: Scene<'_>) -> AnyView {
    let stored = rows(scene.stored, TABLE).chain(rows(scene.stored, INDEX));
    let names: BTreeSet<_> = stored.filter_map(|row| owner(&row.cells)).collect();
    let lines: Vec<_> = names.into_iter().take(MAX_LINES).map(|name| line(scene, name)).collect();
    let cards: Vec<_> = clients::requests(scene, 2).iter().map(|own| client(scene, own)).collect();
    let heading = |position: usize, kind: &str| {
        let grid = scene.grids(0).get(position);
        let pictogram = if position == INDEX { "key" } else { "database" };
        view! {
            <div class="diagram-card indexing-side" data-exists=grid.is_some()
                data-evidence=scene.highlights(&kind.to_lowercase())>
                <div class="diagram-title">
                    <b data-pictogram=pictogram>{kind.to_owned()}</b>
                    <small>{grid.map_or_else(|| "none yet".to_owned(), |grid| grid.title.clone())}</small>
                </div>
                {column_names(grid)}
            </div>
        }
    };
    view! {
        <div class="diagram indexing">
            {stages(scene)}
            <div class="indexing-clients">{cards}</div>
            <div class="indexing-board">
                {heading(TABLE, "Table")}{heading(INDEX, "Index")}
                <div class="indexing-lines">{lines}</div>
            </div>
        </div>
    }
    .into_any()
}

/// The rows of the table or the entries of the index, from all shards.
fn rows(stored: &CloseupView, position: usize) -> impl Iterator<Item = &GridRow> {
    let shards = 0..stored.shards.len();
    shards.filter_map(move |shard| grids(stored, shard).get(position)).flat_map(|grid| &grid.rows)
}

/// The person whom a row or an entry names.
fn owner(cells: &[String]) -> Option<&str> {
    cells.iter().map(String::as_str).find(|cell| is_name(cell))
}

/// The track of states. A state that the run skips is struck out, which shows what a careless job
/// omits.
fn stages(scene: Scene<'_>) -> AnyView {
    let current = Stage::at(scene.journal, scene.now).title;
    let is_blocked = scene.stored.job.as_ref().is_some_and(|job| job.waits_for.is_some());
    let last_reached = STAGES.iter().rposition(|stage| stage.start(scene.journal).is_some());
    let item = |(position, stage): (usize, &Stage)| {
        let name = stage.title.to_lowercase();
        if scene.hides(&name) {
            return None;
        }
        let start = stage.start(scene.journal);
        let is_skipped = start.is_none() && last_reached.is_some_and(|last| position < last);
        let is_done = start.is_some_and(|start| start <= scene.now);
        let rule = if is_skipped { "skipped" } else { stage.rule };
        let is_current = stage.title == current;
        Some(view! {
            <li aria-current=is_current.then_some("step") data-done=is_done data-skipped=is_skipped
                data-evidence=scene.highlights(&name)>
                <b>{stage.title}</b><small>{rule}</small>
                <em>{if is_current && is_blocked { "job waits" } else { "" }}</em>
            </li>
        })
    };
    let items: Vec<_> = STAGES.iter().enumerate().filter_map(item).collect();
    view! { <ol class="indexing-stages">{items}</ol> }.into_any()
}

/// A statement keeps the schema under which it was planned, which was before its first shard call.
fn client(scene: Scene<'_>, request: &clients::Request<'_>) -> AnyView {
    let statement = request.captioned;
    let first_call = clients::exchanges(scene, statement, statement.started_at).next();
    let planned_at = first_call.map_or(statement.started_at, |call| call.sent_at);
    let schema = Stage::at(scene.journal, planned_at).title.to_lowercase();
    let is_committing = request.latest.text.trim().eq_ignore_ascii_case("commit");
    let activity = if is_committing { "committing…" } else { "waiting…" };
    request.card(scene, activity, &format!("sees: {schema}"))
}

/// One person's row, and the entries that name them.
fn line(scene: Scene<'_>, name: &str) -> AnyView {
    let is_own = |row: &&GridRow| owner(&row.cells) == Some(name);
    let row = rows(scene.stored, TABLE).find(is_own);
    let is_public = Stage::at(scene.journal, scene.now).phase == Some("succeeded");
    let draw_entry = |entry: &GridRow| {
        // While a transaction is changing the row, a mismatch does not yet make the entry an
        // orphan.
        let is_settled = row.is_none_or(|row| row.state == RowState::Committed);
        let is_matched =
            row.is_some_and(|row| entry.cells.iter().all(|cell| row.cells.contains(cell)));
        if entry.state == RowState::Committed && is_settled && !is_matched {
            scene.row(&entry.cells, "fault", "orphan")
        } else {
            scene.row(&entry.cells, describe_state(&entry.state).look, "")
        }
    };
    let mut entries: Vec<_> = rows(scene.stored, INDEX).filter(is_own).map(draw_entry).collect();
    let is_linked = row.is_some() && !entries.is_empty();
    let is_committed = row.is_some_and(|row| row.state == RowState::Committed);
    if entries.is_empty() && is_public && is_committed {
        entries.push(scene.row(&[], "fault", "missing"));
    }
    let left = match row {
        Some(row) => {
            let RowStyle { look, note } = describe_state(&row.state);
            scene.row(&row.cells, look, note)
        }
        None => scene.row(&[], "empty", "deleted"),
    };
    let flight = scene.journal.exchanges_of(ExchangeKind::Backfill).find_map(|write| {
        let cells = write.request_rows.iter().find(|cells| owner(cells) == Some(name))?;
        let progress = scene.progress(write.sent_at, write.served_at)?;
        let entry = scene.row(&entry_cells(cells), "flying", "");
        Some(view! { <div class="indexing-flight" style=("--across", format!("{progress:.3}"))>{entry}</div> })
    });
    view! {
        <div class="indexing-line" data-linked=is_linked style=("--hue", row_color(&[name.to_owned()]))>
            {left}<i></i><div class="indexing-entries">{entries}</div>{flight}
        </div>
    }
    .into_any()
}

/// An entry travels as its row's name and key, but is drawn with the key first.
fn entry_cells(cells: &[String]) -> Cells {
    cells.iter().take(2).rev().cloned().collect()
}

/// Names the backfill's messages by their entries, for a task that lets the learner delay one.
pub(super) fn message_labels(journal: &Journal) -> BTreeMap<u32, String> {
    let labels = journal.exchanges_of(ExchangeKind::Backfill).map(|write| {
        let entries: Vec<_> =
            write.request_rows.iter().map(|cells| entry_cells(cells).join(" ")).collect();
        (write.send_seq, format!("entry {}", entries.join(", ")))
    });
    labels.collect()
}
