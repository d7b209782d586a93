//! The picture of one finished execution of a statement, for tables of any size.
//!
//! A close-up draws all stored rows and follows each message, which needs tiny tables. This model has
//! the same grids, but only for the first rows that each shard has sent or received, and counts the rest.

use super::options::Options;
use super::palette::Palette;
use super::traffic::{DescribedCall, stage_inputs};
use super::{ClusterState, Grid, Scene, wording};
use crate::Process;
use crate::system::event::{StatementOutcome, StatementResult};
use crate::view::inspect::calls::Call;
use crate::view::profile::Recording;
use alloc::collections::BTreeSet;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::Duration;
use shardlab_runtime::lab::LabView;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::scanner::has_phrase;
use shardlab_sql::shard::{ShardRequest, ShardResponse};

const MAX_ROWS: usize = 5;
/// The grids of a shard's card share this many rows.
const MAX_ROWS_PER_CARD: usize = 4;
/// A shard's card has room for this many grids of each direction.
const MAX_GRIDS: usize = 2;
/// The shards whose rows are described. Further ones only have counts.
const MAX_SHARDS_WITH_ROWS: usize = 8;

/// Where one execution went, and what it brought back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Execution {
    /// Its SQL statements, in order.
    pub statements: Vec<String>,
    /// Every shard of the cluster, whether or not it was asked.
    pub shards: Vec<ShardWork>,
    /// Completes a sentence about the gateway, as in "joins the rows".
    pub gateway_role: String,
    /// The times that the gateway sent requests to the shards and waited for their replies.
    pub round_trips: u64,
    pub commit: Commit,
    /// The first rows of the last result set.
    pub result: Option<Grid>,
    /// The outcome, if the statement failed or has no result set.
    pub message: Option<String>,
    /// The execution made more requests than were recorded, so all counts are too low.
    pub is_abridged: bool,
}

/// The way in which an execution made its writes durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Commit {
    /// It wrote nothing, or left the commit to a later statement.
    #[default]
    None,
    OnePhase,
    TwoPhase,
}

/// The part of one shard in an execution.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardWork {
    pub id: usize,
    pub is_asked: bool,
    /// A request to the shard has remained unanswered.
    pub is_silent: bool,
    pub has_committed: bool,
    pub rows_read: u64,
    pub rows_sent: u64,
    pub rows_received: u64,
    /// The time for which the gateway waited for the shard. Only scripted statements record that.
    pub wait: Option<Duration>,
    /// The first rows that the shard sent, and the first that it was sent for a join or a write.
    pub found: Vec<Grid>,
    pub received: Vec<Grid>,
}

/// The picture of `recording`. The cluster's present rows decide the colors.
pub(crate) fn execution(view: LabView<'_, Process>, recording: &Recording) -> Execution {
    let Some(state) = &ClusterState::new(view) else { return Execution::default() };
    let no_catalog = Catalog::default();
    let own_catalog = recording.outcomes.iter().rev().find_map(|outcome| outcome.catalog.as_ref());
    let catalog = own_catalog.or(state.catalog()).map_or(&no_catalog, |catalog| &**catalog);
    let options = &Options { max_rows: MAX_ROWS, ..Options::of("") };
    let scene = Scene { state, catalog, options, palette: Palette::new(state, catalog, options) };

    let calls = Vec::from_iter(recording.calls.values().map(Call::recorded));
    let outcomes = || recording.outcomes.iter().map(|outcome| &**outcome);
    let shard_count = outcomes().map(|outcome| outcome.cost.shard_count as usize).max();
    let shard_count = shard_count.filter(|count| *count > 0).unwrap_or(state.shard_ids().count());
    let mut shards =
        Vec::from_iter((0..shard_count).map(|id| ShardWork { id, ..ShardWork::default() }));
    for call in &calls {
        if let Some(shard) = shards.get_mut(call.request.shard.index()) {
            shard.count(call);
        }
    }
    for entry in outcomes().flat_map(|outcome| &outcome.cost.shards) {
        if let Some(shard) = shards.get_mut(entry.index as usize) {
            shard.wait = Some(entry.latency);
        }
    }
    let asked = shards.iter().filter(|shard| shard.is_asked).map(|shard| shard.id);
    let drawn = BTreeSet::from_iter(asked.take(MAX_SHARDS_WITH_ROWS));
    let drawn_calls = calls.iter().filter(|call| drawn.contains(&call.request.shard.index()));
    for described in scene.describe(drawn_calls, |_| true) {
        shards[described.call.request.shard.index()].add_rows(&scene, &described);
    }

    shards.iter_mut().for_each(ShardWork::fit_card);

    let rounds = calls.iter().map(|call| (call.request.id.task, call.request.id.round));
    let commit = commit_of(&calls);
    let mut last_result = outcomes().rev().find_map(|outcome| scene.answer(outcome).rows);
    // The origin of a result row can only be guessed, which works for the tiny tables of a lesson alone.
    last_result.iter_mut().flat_map(|grid| &mut grid.rows).for_each(|row| row.color = None);
    let has_failed =
        |outcome: &&StatementOutcome| !matches!(outcome.result, StatementResult::Done(_));
    let told =
        outcomes().find(has_failed).or(outcomes().next_back().filter(|_| last_result.is_none()));
    Execution {
        statements: outcomes().map(|outcome| outcome.text.to_string()).collect(),
        gateway_role: gateway_role(recording, &calls, &shards, commit).into(),
        round_trips: BTreeSet::from_iter(rounds).len() as u64,
        shards,
        commit,
        result: last_result,
        message: told.map(wording::outcome_message),
        is_abridged: recording.is_abridged(),
    }
}

/// Whether the call is a part of a commit that has succeeded on its shard.
fn commits(call: &Call<'_>) -> bool {
    let outcome = call.reply.and_then(|reply| reply.response.outcome());
    matches!(call.request.request, ShardRequest::Prepare)
        || matches!(outcome, Some(shardlab_sql::txn::Outcome::Committed(_)))
}

fn commit_of(calls: &[Call<'_>]) -> Commit {
    if calls.iter().any(|call| matches!(call.request.request, ShardRequest::Prepare)) {
        Commit::TwoPhase
    } else if calls.iter().any(commits) {
        Commit::OnePhase
    } else {
        Commit::None
    }
}

impl ShardWork {
    fn count(&mut self, call: &Call<'_>) {
        self.is_asked = true;
        self.is_silent = call.reply.is_none();
        self.has_committed |= commits(call);
        self.rows_received += call.request.size.rows;
        let Some(reply) = call.reply else { return };
        self.rows_sent += reply.size.rows;
        if call.request.request.is_read() || matches!(call.request.request, ShardRequest::Modify(_))
        {
            self.rows_read += reply.rows_scanned;
        }
    }

    fn fit_card(&mut self) {
        let max_rows = MAX_ROWS_PER_CARD / (self.found.len() + self.received.len()).max(1);
        for grid in self.found.iter_mut().chain(&mut self.received) {
            grid.omitted_rows += grid.rows.len().saturating_sub(max_rows);
            grid.rows.truncate(max_rows);
        }
    }

    fn add_rows(&mut self, scene: &Scene<'_>, described: &DescribedCall<'_>) {
        let found = scene.response_grid(described);
        for (grids, new) in [
            (&mut self.found, Vec::from_iter(found)),
            (&mut self.received, scene.request_grids(described)),
        ] {
            grids.extend(new.into_iter().map(with_title));
            grids.drain(..grids.len().saturating_sub(MAX_GRIDS));
        }
    }
}

/// Names a grid after the tables from which its columns come.
fn with_title(grid: Grid) -> Grid {
    let mut tables =
        Vec::from_iter(grid.columns.iter().filter_map(|column| column.table.as_deref()));
    tables.dedup();
    let title = if grid.title.is_empty() { tables.join(" + ") } else { grid.title.clone() };
    Grid { title, ..grid }
}

fn gateway_role(
    recording: &Recording,
    calls: &[Call<'_>],
    shards: &[ShardWork],
    commit: Commit,
) -> &'static str {
    let has_join = recording.outcomes.iter().any(|outcome| has_phrase(&outcome.text, &["join"]));
    let fragments = calls.iter().filter_map(|call| match &call.request.request {
        ShardRequest::Run { fragment, .. } => Some(alloc::rc::Rc::as_ptr(fragment)),
        _ => None,
    });
    let has_several_stages = BTreeSet::from_iter(fragments).len() > 1;
    let is_partial = |call: &Call<'_>| {
        call.reply
            .is_some_and(|reply| matches!(reply.response, ShardResponse::PartialAggregates(_)))
    };
    match shards.iter().filter(|shard| shard.is_asked).count() {
        0 => "asks no shard",
        _ if commit == Commit::TwoPhase => "coordinates a two-phase commit",
        _ if has_join && calls.iter().any(|call| !stage_inputs(call).is_empty()) => {
            "relays rows between the shards"
        }
        1 if !has_several_stages => "only forwards",
        _ if has_join && has_several_stages => "joins the rows",
        _ if calls.iter().any(is_partial) => "combines the partial results",
        _ => "collects the replies",
    }
}
