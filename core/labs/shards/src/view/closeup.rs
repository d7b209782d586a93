//! The view model of the close-up, which shows a small store key by key.
//!
//! A migration is hard to understand from counters, because its dangers lie in the differences
//! between copies. This view therefore compares them: each client's shard map with the
//! controller's, and the target's copy of a shard with the source's. A large store is sampled.
//! The [crate documentation](crate) defines the terms.

mod clients;
mod groups;
mod log;
mod messages;
mod migration;
mod network_card;

pub use clients::{ClientCard, LatestRequest, RequestState};
pub use groups::{CopyRole, GroupCard, KeyRow, KeyState, ReplicaView, ShardCopy};
pub use log::LogEntryView;
pub use messages::{Endpoint, TravellingMessage};
pub use migration::{MoveStep, MoveView, PendingMove};
pub use network_card::{CARD_WINDOW, CompletedRequest, NetworkCard, Transmission};

use crate::check::metrics::ShardMetrics;
use crate::configuration::{Configuration, ShardId};
use crate::system::server::ServerConfig;
use crate::{Config, Process};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use groups::Group;
use serde::Serialize;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::LabView;
use shardlab_runtime::scenario::closeup::CloseupOptions;
use shardlab_runtime::session::Session;
use shardlab_storage::{Key, Value};

const MAX_GROUPS: usize = 4;
const MAX_CLIENTS: usize = 2;
const MAX_SHARDS: usize = 8;
const MAX_MAP_VERSIONS: usize = 4;
const MAX_LOST_WRITES: usize = 3;
/// Bounds each search of the trace, such as that for the request of a client that has long been idle.
const MAX_SEARCHED_EVENTS: u32 = 20_000;
/// The ledger counts lost keys but does not list them, so each frame must search for them.
/// Beyond this many keys, the picture may give only their number.
const MAX_KEYS_SEARCHED_FOR_LOSS: usize = 2_000;

/// Stand-ins for generated values. They avoid the words that lessons write, such as `cat`.
const VALUE_WORDS: [&str; 48] = [
    "fox", "owl", "bee", "elk", "yak", "hen", "cow", "ram", "bat", "eel", "ant", "ape", "cod",
    "emu", "gnu", "pig", "pug", "koi", "oak", "elm", "fir", "fig", "nut", "pea", "yam", "sun",
    "sky", "sea", "bay", "fog", "ice", "hut", "bus", "van", "car", "jet", "ski", "hat", "cap",
    "cup", "mug", "pot", "pie", "egg", "bun", "gem", "toy", "web",
];

/// Everything that the close-up draws of one store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct StoreCloseup {
    /// The full names of the controller's nodes.
    pub controllers: Vec<String>,
    /// The controller's latest configuration, with which the clients' maps are compared.
    pub map: ShardMap,
    /// The latest few configurations, oldest first.
    pub map_history: Vec<ShardMap>,
    pub clients: Vec<ClientCard>,
    pub groups: Vec<GroupCard>,
    pub messages: Vec<TravellingMessage>,
    /// In key order; empty under hash sharding.
    pub ranges: Vec<RangeView>,
    /// The recent requests to all ranges, including those that are not drawn.
    pub request_count: u64,
    /// The oldest unfinished migration, or else the latest.
    pub migration: Option<MoveView>,
    pub pending_move: Option<PendingMove>,
    /// Set if exactly one node has a network card with a limited rate.
    pub network_card: Option<NetworkCard>,
    /// A sample of the writes that are lost now, such as `x = 2`.
    pub lost_writes: Vec<String>,
    /// The most keys that have lacked their acknowledged write at once.
    pub peak_lost_keys: u64,
    /// Counted since the start of the run.
    pub stale_reads: u64,
    /// This and the next two fields count what exceeds the picture's limits.
    pub omitted_clients: usize,
    pub omitted_groups: usize,
    pub omitted_shards: usize,
}

/// The controller's configuration, or a client's cached copy of one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ShardMap {
    /// The configuration's epoch.
    pub version: u32,
    pub entries: Vec<MapEntry>,
}

/// One shard's line in a [`ShardMap`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MapEntry {
    pub shard: u16,
    /// The keys of a range, such as `before eve`; `None` under hash sharding.
    pub bounds: Option<String>,
    /// The label of the owning group, or `nobody`.
    pub owner: String,
    /// The controller has since changed the shard's owner or its bounds.
    pub is_stale: bool,
}

/// A section of the key line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RangeView {
    pub shard: u16,
    /// Empty for the first range.
    pub start_key: String,
    /// The size of the shard's largest copy, since a migration's target may have only a part.
    pub key_count: u64,
    /// The number of recent requests for each key that had any.
    pub requests: BTreeMap<String, u64>,
}

/// The state at the playhead, from which all parts of the view are built.
struct Scene<'s> {
    session: &'s Session,
    view: LabView<'s, Process>,
    metrics: &'s ShardMetrics,
    settings: &'s ServerConfig,
    /// The controller's latest configuration, which groups and clients may not have adopted yet.
    latest: &'s Configuration,
    groups: Vec<Group<'s>>,
    /// The shards that are drawn, in key order.
    shards: Vec<ShardId>,
    /// A sample of the keys whose acknowledged write is lost. They are drawn even in a sampled
    /// store.
    lost_keys: Vec<&'s Key>,
    /// The lesson is about where keys live, so texts leave their values out.
    hides_values: bool,
}

impl<'s> Scene<'s> {
    fn new(session: &'s Session, cluster: usize) -> Option<Self> {
        let view = session.lab_view::<Process>(cluster)?;
        let metrics = view.lab_metrics()?;
        let settings =
            view.cluster.nodes().find_map(|node| match view.cluster.config(node)? {
                Config::Server(config) => Some(&**config),
                Config::Client(_) => None,
            })?;
        let initial = &*settings.sharding.layout.initial_config;
        let latest = metrics.latest_config().unwrap_or(initial);
        let mut shards = latest.shards_in_key_order();
        shards.truncate(MAX_SHARDS);
        let ledger = &view.metrics.common.ledger;
        let acknowledged_keys =
            ledger.acked_versions().map(|(key, _)| key).take(MAX_KEYS_SEARCHED_FOR_LOSS);
        let sample_size = MAX_LOST_WRITES.min(ledger.lost() as usize);
        let lost_keys =
            acknowledged_keys.filter(|key| ledger.is_lost(key)).take(sample_size).collect();
        let groups = groups::find(&view, metrics, latest);
        let hides_values = CloseupOptions::parse(session.text()).hides("values");
        Some(Self {
            session,
            view,
            metrics,
            settings,
            latest,
            groups,
            shards,
            lost_keys,
            hides_values,
        })
    }

    fn group_label(&self, id: Option<GroupId>) -> String {
        let group = self.groups.iter().find(|group| Some(group.id) == id);
        group.map_or("nobody", |group| &group.label).into()
    }

    /// Describes `config`, and marks the entries in which it lags behind the controller's.
    fn shard_map(&self, config: &Configuration) -> ShardMap {
        let bounds = |config: &Configuration, shard| {
            let range = config.regions.as_ref()?.bounds(shard)?;
            Some((range.start.clone(), range.end.cloned()))
        };
        let entry = |shard: ShardId| MapEntry {
            shard: shard.0,
            bounds: bounds(config, shard)
                .map(|(start, end)| describe_bounds(&start, end.as_deref())),
            owner: self.group_label(config.owner(shard)),
            is_stale: config.owner(shard) != self.latest.owner(shard)
                || bounds(config, shard) != bounds(self.latest, shard),
        };
        let shards = config.shards_in_key_order().into_iter().take(MAX_SHARDS);
        ShardMap { version: config.epoch, entries: shards.map(entry).collect() }
    }

    fn map_history(&self) -> Vec<ShardMap> {
        let initial = &*self.settings.sharding.layout.initial_config;
        let published = self.metrics.configurations.iter().map(|published| &*published.config);
        let later = published.filter(|config| config.epoch > initial.epoch);
        let newest_first = core::iter::once(initial).chain(later).rev().take(MAX_MAP_VERSIONS);
        let mut history: Vec<_> = newest_first.map(|config| self.shard_map(config)).collect();
        history.reverse();
        history
    }

    fn ranges(&self, requests: &BTreeMap<&Key, u64>) -> Vec<RangeView> {
        let Some(table) = &self.latest.regions else { return Vec::new() };
        let range = |shard: &ShardId| {
            Some(RangeView {
                shard: shard.0,
                start_key: String::from(&**table.bounds(*shard)?.start),
                key_count: self.key_count(*shard),
                requests: requests
                    .iter()
                    .filter(|(key, _)| self.latest.shard(key) == *shard)
                    .map(|(key, count)| (key.text().into(), *count))
                    .collect(),
            })
        };
        self.shards.iter().filter_map(range).collect()
    }
}

fn describe_bounds(start: &str, end: Option<&str>) -> String {
    match (start, end) {
        ("", None) => "all keys".into(),
        ("", Some(end)) => format!("before {end}"),
        (start, None) => format!("from {start}"),
        (start, Some(end)) => format!("{start} to {end}"),
    }
}

/// A generated value has no contents, so its stamp picks a word to stand for it. Two values may
/// get the same word, which is why copies are compared by their versions.
fn short_value(value: &Value) -> String {
    match value {
        Value::Filler { stamp, .. } => VALUE_WORDS[*stamp as usize % VALUE_WORDS.len()].into(),
        Value::Text(_) | Value::Tombstone => value.short_label(),
    }
}

/// Returns `None` unless the cluster with this index is a sharded store.
#[must_use]
pub fn store_closeup(session: &Session, cluster: usize) -> Option<StoreCloseup> {
    let scene = Scene::new(session, cluster)?;
    let nodes = &scene.view.cluster;
    let mut clients: Vec<_> = nodes
        .nodes()
        .filter(|node| matches!(nodes.config(*node), Some(Config::Client(_))))
        .collect();
    let omitted_clients = clients.len().saturating_sub(MAX_CLIENTS);
    clients.truncate(MAX_CLIENTS);
    let controllers = scene.settings.sharding.layout.controllers.iter();
    let messages = scene.messages(&clients);
    // Only the key line shows the load, so hash sharding skips the search of the trace.
    let has_ranges = scene.latest.regions.is_some();
    let requests = if has_ranges { scene.recent_requests() } else { BTreeMap::new() };
    Some(StoreCloseup {
        controllers: controllers.map(|node| session.node_name(*node)).collect(),
        map: scene.shard_map(scene.latest),
        clients: clients.iter().map(|node| scene.client_card(*node)).collect(),
        groups: scene.group_cards(),
        map_history: scene.map_history(),
        ranges: scene.ranges(&requests),
        request_count: requests.values().sum(),
        migration: scene.migration(&messages),
        pending_move: scene.pending_move(),
        network_card: scene.network_card(),
        messages,
        lost_writes: scene.lost_keys.iter().map(|key| scene.describe_lost_write(key)).collect(),
        peak_lost_keys: scene.view.metrics.common.ledger.peak_lost(),
        stale_reads: scene.view.metrics.client.stale_reads,
        omitted_clients,
        omitted_groups: scene.groups.len().saturating_sub(MAX_GROUPS),
        omitted_shards: scene.latest.shards().count().saturating_sub(MAX_SHARDS),
    })
}
