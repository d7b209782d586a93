//! The view model of the close-up: the individual rows that a cluster stores and sends.
//!
//! Stored rows are read from the shards' memory (`stored`). A gateway forgets a statement as soon as
//! it ends, so the rows that the statement has moved are read from the trace instead (`recent` and
//! `traffic`). Rows on the network are bare values. `lineage` recovers their column names from the
//! plan, and `palette` gives them the colors of the stored rows that they came from.
//!
//! `docs/course/rows.md` describes the picture for authors.

mod execution;
mod grid;
mod lineage;
mod merge;
mod options;
mod palette;
mod preview;
mod recent;
mod routing;
mod stored;
mod traffic;
mod wording;

pub(crate) use execution::execution;
pub use execution::{Commit, Execution, ShardWork};
pub use grid::{ColumnLabel, Grid, GridRow, RowState};
pub(super) use grid::{MAX_COLUMNS, abbreviate, format_cell};
pub(crate) use lineage::identifying_columns;
pub use merge::MergeStep;
pub use palette::person_color;
pub use preview::{preview, preview_moments};
pub use recent::SETUP_CLIENT;
pub use routing::Route;
pub use traffic::{Flight, ShardTraffic};

use super::state::ClusterState;
use super::{JobStatus, JobView, NodeView};
use crate::Process;
use crate::parts::CachedResult;
use crate::system::event::{StatementOutcome, StatementResult};
use crate::system::geography;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use options::Options;
use palette::Palette;
use recent::LatestStatement;
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_runtime::session::Session;
use shardlab_sharding::configuration::ShardId;
use shardlab_sql::Reply;
use shardlab_sql::catalog::Catalog;

const MAX_SHARDS: usize = 4;
const MAX_CACHE_ENTRIES: usize = 3;
pub(super) const MAX_STATEMENT_CHARS: usize = 300;

/// Everything that the close-up draws at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CloseupView {
    /// `None` if the recent trace has no statement to follow.
    pub statement: Option<CurrentStatement>,
    pub shards: Vec<ShardCard>,
    /// This and the next field count what exceeds the picture's limits.
    pub omitted_shards: usize,
    pub omitted_tables: usize,
    pub gateways: Vec<NodeView>,
    pub caches: Vec<CacheCard>,
    /// The oldest unfinished schema change or resharding.
    pub job: Option<JobView>,
    /// The palette index of each name that the picture draws in a single color, such as `Ann`.
    pub name_colors: BTreeMap<String, usize>,
}

/// The statement that the picture follows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CurrentStatement {
    pub client: String,
    pub text: String,
    pub merge: MergeStep,
    /// The shards that have been sent a request, whether or not they are drawn.
    pub asked_shards: BTreeSet<usize>,
    /// The gateway's reasons for asking those shards. Empty unless they are simple.
    pub routes: Vec<Route>,
    /// The rows that have been sent in either direction. Counted only for a join.
    pub rows_sent: Option<u64>,
    /// `None` while the statement is running.
    pub answer: Option<Answer>,
}

/// The outcome of a statement. A partial result has both rows and a message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Answer {
    /// `None` unless the statement returns a result set.
    pub rows: Option<Grid>,
    /// A description of the outcome, if the statement failed or has no result set.
    pub message: Option<String>,
    pub is_failure: bool,
}

/// One shard, with its contents and its part in the current statement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ShardCard {
    pub id: usize,
    /// Set if all replicas are in one region.
    pub region: Option<String>,
    pub replicas: Vec<NodeView>,
    /// Tables and indexes; `None` if no running node has the shard.
    pub tables: Option<Vec<Grid>>,
    pub traffic: ShardTraffic,
}

/// A cache node and its unexpired entries, each titled with its key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CacheCard {
    pub node: NodeView,
    pub entries: Vec<Grid>,
    pub omitted_entries: usize,
}

/// The state from which all parts of the view are built.
struct Scene<'s> {
    state: &'s ClusterState<'s>,
    catalog: &'s Catalog,
    options: &'s Options<'s>,
    palette: Palette,
}

/// The close-up at the playhead; `None` until the cluster has been built. With `client`, the picture
/// follows that client's latest statement.
#[must_use]
pub fn closeup_view(
    session: &Session,
    cluster: usize,
    client: Option<&str>,
) -> Option<CloseupView> {
    let state = &ClusterState::new(session.lab_view::<Process>(cluster)?)?;
    let no_catalog = Catalog::default();
    let catalog = state.catalog().map_or(&no_catalog, |catalog| &**catalog);
    let options = &Options::of(session.text());
    let scene = Scene { state, catalog, options, palette: Palette::new(state, catalog, options) };

    let activity = recent::activity(session, cluster, client.or(options.chosen.followed_client));
    let calls = scene.describe_calls(&activity);
    // The shard map also lists a shard that a resharding is still filling.
    let shard_count = state.configuration().owners.len();
    let hides_replies =
        activity.statement.as_ref().is_some_and(LatestStatement::reads_only_to_write);
    let shard_card = |shard| {
        let mut traffic = scene.shard_traffic(shard, &calls);
        if hides_replies {
            traffic.replies.clear();
        }
        scene.shard_card(shard, traffic)
    };
    let statement = |execution: &LatestStatement<'_>| CurrentStatement {
        client: wording::client_name(execution.client).into(),
        text: abbreviate(execution.text, MAX_STATEMENT_CHARS),
        merge: MergeStep::of(execution.text).unwrap_or_default(),
        asked_shards: activity.asked_shards(),
        routes: scene.routes(execution.text, &calls),
        rows_sent: execution.is_join().then(|| activity.rows_sent()),
        answer: execution.outcome.map(|outcome| scene.answer(outcome)),
    };
    Some(CloseupView {
        statement: activity.statement.as_ref().map(statement),
        shards: state.configuration().shards().take(MAX_SHARDS).map(shard_card).collect(),
        omitted_shards: shard_count.saturating_sub(MAX_SHARDS),
        omitted_tables: options.tables(catalog).len().saturating_sub(stored::MAX_TABLES),
        gateways: state.config.gateways.iter().map(|node| state.node_view(*node)).collect(),
        caches: state.config.caches.iter().map(|node| scene.cache_card(*node)).collect(),
        job: state.job_views().into_iter().find(|job| job.status != JobStatus::Ended),
        name_colors: scene.palette.name_colors(),
    })
}

impl Scene<'_> {
    fn shard_card(&self, shard: ShardId, traffic: ShardTraffic) -> ShardCard {
        let state = self.state;
        let holder = state.group_of(shard);
        let group = state.groups().into_iter().find(|group| Some(group.id) == holder);
        let regions = &state.config.geography;
        let region = group.and_then(|group| geography::region_of_group(regions, group));
        let replicas = group.map(|group| state.replica_views(group.id, &group.machines));
        ShardCard {
            id: shard.index(),
            region: region.map(|region| regions.names[region].to_string()),
            replicas: replicas.unwrap_or_default(),
            tables: state.shard(shard).map(|store| self.stored_grids(shard.index(), store)),
            traffic,
        }
    }

    fn answer(&self, outcome: &StatementOutcome) -> Answer {
        let result_set = outcome.result.reply().filter(|reply| !reply.columns.is_empty());
        let is_failure = !matches!(outcome.result, StatementResult::Done(_));
        let needs_message = is_failure || result_set.is_none();
        Answer {
            rows: result_set.map(|reply| self.reply_grid(reply)),
            message: needs_message.then(|| wording::outcome_message(outcome)),
            is_failure,
        }
    }

    fn reply_grid(&self, reply: &Reply) -> Grid {
        let columns: Vec<_> = reply.columns.iter().map(ColumnLabel::named).collect();
        self.grid(&columns, reply.rows.iter(), reply.rows.len())
    }

    fn cache_card(&self, node: NodeId) -> CacheCard {
        let cluster = self.state.view.cluster;
        let cached = match cluster.machine(node) {
            Some(Process::Clients(application)) => application.parts.view(cluster.now()).results,
            _ => Vec::new(),
        };
        let entry = |result: &CachedResult<'_>| Grid {
            title: result.key.to_string(),
            ..self.reply_grid(result.reply)
        };
        CacheCard {
            node: self.state.node_view(node),
            entries: cached.iter().take(MAX_CACHE_ENTRIES).map(entry).collect(),
            omitted_entries: cached.len().saturating_sub(MAX_CACHE_ENTRIES),
        }
    }
}
