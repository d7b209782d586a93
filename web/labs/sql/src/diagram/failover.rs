//! A primary and its standby, the replication stream between them, and the monitor above them.
//!
//! A failover goes wrong where the two copies differ, so the diagram compares them row by row. A
//! row that only the primary has waits in the stream. After a promotion, that row is lost if the
//! old primary is down. If both machines run and disagree about a key, its rows are in conflict.
//!
//! For example, the primary confirms Ann's booking and crashes while the row is still in the stream.
//! The monitor's probes go unanswered, it promotes the standby, and Ann's row is marked as lost.
//!
//! The simulator keeps a standby as a second table on another shard. The diagram expects the source
//! on shard 0 and the copy on shard 1, and draws them as one table on two machines. The first column
//! is the key. The stream holds the primary's committed rows that the standby does not have, or has
//! in an older version.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{
    CloseupView, Grid, GridRow, RowState, SETUP_CLIENT,
};
use shardlab_lab_sql::view::inspect::journal::{Cells, Exchange, ExchangeKind, Journal};
use shardlab_ui::closeup::marks::highlights_node;
use shardlab_ui::player::session::PowerState;

use super::{RowStyle, Scene, clients, column_names, describe_state, grids, millis, percent};

const PRIMARY: usize = 0;
const STANDBY: usize = 1;
const MAX_ROWS: usize = 4;
/// A shorter gap between two answers is never worth pointing out.
const MIN_SILENCE_MICROS: u64 = 150_000;
/// More ticks than this would merge into a solid bar.
const MAX_TICKS: usize = 200;

/// The primary's answers to the monitor's probes during the whole run.
#[derive(Default, PartialEq)]
pub(super) struct Pulse {
    answers: Vec<u64>,
    /// A shorter gap between two answers is only the interval of the probes.
    min_silence: u64,
}

impl Pulse {
    /// Takes the median gap between answers as the interval of the probes, since silences are rare.
    pub(super) fn of(journal: &Journal) -> Self {
        let answers = journal.probe_answers(PRIMARY);
        let mut gaps: Vec<_> = answers.windows(2).map(|pair| pair[1] - pair[0]).collect();
        gaps.sort_unstable();
        let usual_gap = gaps.get(gaps.len().saturating_sub(1) / 2).copied().unwrap_or_default();
        Self { answers, min_silence: MIN_SILENCE_MICROS.max(2 * usual_gap) }
    }
}

/// Each machine must have one small table, whose rows are known even while the machine is down.
pub(super) fn fits(journal: &Journal, stored: &CloseupView, now: u64) -> bool {
    let has_few_rows = |shard: usize| {
        if stored.shards[shard].tables.is_none() {
            return journal.committed_rows(shard, now).is_some_and(|rows| rows.len() <= MAX_ROWS);
        }
        let mut filled = grids(stored, shard).iter().filter(|grid| !grid.rows.is_empty());
        let is_small = |grid: &Grid| grid.omitted_rows == 0 && grid.rows.len() <= MAX_ROWS;
        filled.clone().count() <= 1 && filled.all(is_small)
    };
    stored.shards.len() == 2
        && journal.table_count == 2
        && (journal.promotion_timeout.is_some() || is_synchronous(journal))
        && [PRIMARY, STANDBY].into_iter().all(has_few_rows)
}

/// Whether every transaction that commits on the primary after the set-up also writes to the standby.
fn is_synchronous(journal: &Journal) -> bool {
    let writes = |shard: usize| {
        let all = journal.exchanges_of(ExchangeKind::Write);
        all.filter(move |write| write.shard == shard && write.client != SETUP_CLIENT)
    };
    writes(PRIMARY).all(|write| {
        let Some(end) = journal.transaction_end(write) else { return false };
        let has_committed = journal.is_committed(write) == Some(true);
        // Two writes belong to one transaction if the same statement ends it.
        !has_committed || writes(STANDBY).any(|copy| journal.transaction_end(copy) == Some(end))
    })
}

/// The primary or the standby, as it is at the playhead.
struct Machine {
    shard: usize,
    name: String,
    power: PowerState,
    rows: Vec<GridRow>,
}

impl Machine {
    fn new(scene: Scene<'_>, shard: usize) -> Self {
        let node = scene.stored.shards.get(shard).and_then(|card| card.replicas.first());
        let name = node.map_or_default(|node| node.name.clone());
        let power = scene.player.snapshot.with(|snapshot| {
            let node = snapshot.nodes.iter().find(|node| node.name == name);
            node.map_or(PowerState::Up, |node| node.power)
        });
        let rows = match power {
            PowerState::Down => rows_on_disk(scene, shard),
            _ => scene.grids(shard).iter().flat_map(|grid| grid.rows.clone()).collect(),
        };
        Self { shard, name, power, rows }
    }

    fn is_down(&self) -> bool {
        matches!(self.power, PowerState::Down)
    }

    /// This machine's version of the row that has the same key as `cells`.
    fn find(&self, cells: &Cells) -> Option<&GridRow> {
        self.rows.iter().find(|row| row.cells.first() == cells.first())
    }
}

/// A crashed machine has no memory to inspect, so its rows are those that it was seen to commit.
fn rows_on_disk(scene: Scene<'_>, shard: usize) -> Vec<GridRow> {
    let rows = scene.journal.committed_rows(shard, scene.now).unwrap_or_default();
    rows.into_iter().map(|cells| GridRow { cells, ..GridRow::default() }).collect()
}

pub(super) fn draw(scene: Scene<'_>) -> AnyView {
    let (primary, standby) = (Machine::new(scene, PRIMARY), Machine::new(scene, STANDBY));
    view! {
        <div class="diagram failover">
            {monitor(scene, &primary)}
            {machine(scene, &primary, &standby)}
            {stream(scene, &primary, &standby)}
            {machine(scene, &standby, &primary)}
            {callers(scene, PRIMARY)}
            {callers(scene, STANDBY)}
        </div>
    }
    .into_any()
}

/// The card of `own`, whose rows are judged against those of `other`. Every machine that acts as
/// the primary wears a crown, so split brain shows as two crowns.
fn machine(scene: Scene<'_>, own: &Machine, other: &Machine) -> AnyView {
    let is_promoted = scene.has_passed(scene.journal.promoted_at);
    let has_split_brain = is_promoted && !own.is_down() && !other.is_down();
    let role = match own.shard {
        STANDBY if !is_promoted => "Standby",
        PRIMARY if is_promoted && own.is_down() => "Old primary",
        _ => "Primary",
    };
    let power = match own.power {
        PowerState::Up => "",
        PowerState::Paused => "frozen",
        PowerState::Down => "down",
    };
    let row = |row: &GridRow| {
        let RowStyle { look, note } = match other.find(&row.cells) {
            Some(twin) if has_split_brain && twin.cells != row.cells => {
                RowStyle { look: "fault", note: "conflict" }
            }
            None if is_promoted && own.is_down() => RowStyle { look: "lost", note: "lost" },
            _ if own.is_down() => RowStyle { look: "ghost", note: "" },
            _ => describe_state(&row.state),
        };
        scene.row(&row.cells, look, note)
    };
    let rows: Vec<_> = own.rows.iter().take(MAX_ROWS).map(row).collect();
    let pictogram = if own.is_down() { "bolt" } else { "database" };
    let crown = (role == "Primary").then_some("crown");
    let table = scene.grids(own.shard).first().or(scene.grids(other.shard).first());
    view! {
        <div class="diagram-card failover-machine" data-shard=own.shard.to_string() data-power=power
            data-evidence=highlights_node(scene.player, &own.name)>
            <div class="diagram-title">
                <b data-pictogram=pictogram>{own.name.clone()}</b><small>{power}</small>
                <span class="failover-role" data-role-name=role data-pictogram=crown>{role}</span>
            </div>
            {column_names(table)}
            {rows}
        </div>
    }
    .into_any()
}

/// The arrow between the machines, with the rows that await copying. The lag is the age of the
/// oldest.
fn stream(scene: Scene<'_>, primary: &Machine, standby: &Machine) -> AnyView {
    let is_stopped = scene.has_passed(scene.journal.promoted_at);
    let is_broken = is_stopped || primary.is_down() || standby.is_down();
    let is_queued = |row: &&GridRow| {
        let is_copied = standby.find(&row.cells).is_some_and(|twin| twin.cells == row.cells);
        !is_broken && row.state == RowState::Committed && !is_copied
    };
    let queued: Vec<_> = primary.rows.iter().filter(is_queued).take(MAX_ROWS).collect();
    let written_at = |row: &&GridRow| {
        let has_row = |write: &&Exchange| {
            let is_accepted =
                write.shard == PRIMARY && !write.is_refused && scene.has_passed(write.served_at);
            is_accepted && write.request_rows.iter().any(|cells| cells.starts_with(&row.cells))
        };
        scene.journal.exchanges_of(ExchangeKind::Write).find(has_row)?.served_at
    };
    let awaits_deletion = standby.rows.iter().any(|row| primary.find(&row.cells).is_none());
    let status = match queued.iter().filter_map(written_at).min() {
        _ if is_stopped => "stopped".to_owned(),
        _ if is_broken => "broken".to_owned(),
        _ if scene.journal.promotion_timeout.is_none() => "synchronous".to_owned(),
        Some(oldest) => format!("lag {}", millis(scene.now - oldest)),
        None if !queued.is_empty() || awaits_deletion => "behind".to_owned(),
        None => "up to date".to_owned(),
    };
    let rows: Vec<_> = queued.iter().map(|row| scene.row(&row.cells, "pending", "")).collect();
    let tone = if queued.is_empty() { "calm" } else { "waiting" };
    view! {
        <div class="failover-stream" data-broken=is_broken data-evidence=scene.highlights("stream")>
            <small>"replication"</small><i></i><strong data-tone=tone>{status}</strong>{rows}
        </div>
    }
    .into_any()
}

/// The clients whose latest request went to this machine first.
fn callers(scene: Scene<'_>, shard: usize) -> AnyView {
    let is_caller = |request: &&clients::Request<'_>| {
        let since = request.latest.block_started_at;
        let first = clients::exchanges(scene, request.latest, since).next();
        first.is_some_and(|exchange| exchange.shard == shard)
    };
    let requests = clients::requests(scene, 2);
    let cards =
        requests.iter().filter(is_caller).map(|request| request.card(scene, "waiting…", ""));
    let cards: Vec<_> = cards.collect();
    view! { <div class="failover-callers" data-shard=shard.to_string()>{cards}</div> }.into_any()
}

/// A timeline with a tick for each probe that the primary has answered, and a bar for each silence.
fn monitor(scene: Scene<'_>, primary: &Machine) -> Option<AnyView> {
    let timeout = scene.journal.promotion_timeout.filter(|_| !scene.hides("monitor"))?;
    let journal = scene.journal;
    let watched_until = journal.promoted_at.unwrap_or(u64::MAX).min(scene.now);
    let pulse = &scene.facts.pulse;
    let answer_count = pulse.answers.partition_point(|at| *at <= watched_until);
    let mut answers = pulse.answers[..answer_count].to_vec();
    let start = answers.first().copied().unwrap_or_default();
    let place = |moment| percent(moment, start, journal.end);
    let stride = pulse.answers.len().div_ceil(MAX_TICKS).max(1);
    let ticks: Vec<_> =
        answers.iter().step_by(stride).map(|at| view! { <i style:left=place(*at)></i> }).collect();
    // A silence that still lasts has no closing answer, so it is measured up to the end of the
    // watch.
    answers.push(watched_until);
    let gaps = answers.windows(2).filter(|pair| pair[1] - pair[0] >= pulse.min_silence);
    let silence = |pair: &[u64]| {
        let length = pair[1] - pair[0];
        view! { <span style:left=place(pair[0]) style:width=place(start + length)>{millis(length)}</span> }
    };
    let silences: Vec<_> = gaps.map(silence).collect();
    let promoted_at = journal.promoted_at.filter(|at| *at <= scene.now);
    let promotion = promoted_at.map(|at| view! { <b style:left=place(at)>"promotes"</b> });
    let timeout = millis(timeout);
    let legend = format!("Each tick is an answer from {}. Timeout: {timeout}", primary.name);
    let view = view! {
        <div class="diagram-card failover-monitor" data-evidence=scene.highlights("monitor")>
            <div class="diagram-title"><b data-pictogram="clock">"Monitor"</b><small>{legend}</small></div>
            <div class="failover-pulse">{ticks}{silences}{promotion}</div>
        </div>
    };
    Some(view.into_any())
}
