//! One shard whose replicas are spread over three regions, with an ocean between each two.
//!
//! The place of the leader decides who gets fast reads, and the place of the nearest follower decides
//! how long a write takes. This map therefore shows each replica in its region, the Raft messages
//! that a client waits for above the replicas, and the client's own request below them. For example,
//! if the followers are 40 ms and 115 ms from the leader, a write is confirmed after 80 ms, while its
//! entry is still on the way to the second.
//!
//! The regions are drawn from left to right in the order of their declaration. Clients, requests and
//! the bars of their waits are those of [the map of two regions](super::regions).

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::CloseupView;
use shardlab_lab_sql::view::inspect::journal::{
    Cells, Exchange, ExchangeKind, Journal, without_row_id,
};
use shardlab_lab_sql::view::inspect::{NodeView, RegionMapView};
use shardlab_layout::chord::transit_fraction;
use shardlab_ui::player::Target;
use shardlab_ui::player::session::{InFlightMessageView, NodeId};

use super::clients::{self, Request};
use super::regions::{self, Crossing, MAX_BARS};
use super::{Scene, describe_state, grids, millis};

pub(super) const REGIONS: usize = 3;
/// The size of an `append` without entries, which only probes a follower.
const EMPTY_APPEND_BYTES: u32 = 56;
/// The commands and options after which a running follower may lack entries.
const LOSSY_KEYWORDS: [&str; 6] = ["loss", "drop", "partition", "pause", "restart", "nemesis"];
/// A request's line is removed this long after its answer, because the leader may move afterwards.
const ROUTE_LINGER_MICROS: u64 = 100_000;

/// One table on one shard, with no row omitted. The shard may be down, as when its region fails.
pub(super) fn fits(journal: &Journal, stored: &CloseupView) -> bool {
    let omits_rows = grids(stored, 0).iter().any(|grid| grid.omitted_rows > 0);
    stored.shards.len() == 1 && journal.table_count == 1 && !journal.has_index && !omits_rows
}

/// Whether a follower can miss an entry at any time in the run. A follower's rows are inferred from
/// the leader's, which is sound only if every entry that was sent arrives. The whole run counts,
/// because a follower still lags for a while after a partition heals or it restarts.
fn can_lose_entries(scene: Scene<'_>) -> bool {
    let is_partitioned = !scene.player.snapshot.read().partitions.is_empty();
    let scenario = scene.player.text.read();
    // Comments and SQL text may contain the same words as commands.
    let commands = scenario.lines().filter_map(|line| line.split(['#', '"']).next());
    let mut words = commands.flat_map(str::split_whitespace);
    is_partitioned || words.any(|word| LOSSY_KEYWORDS.contains(&word))
}

/// A replica of the shard, and the index of its region.
struct Replica<'s> {
    node: &'s NodeView,
    region: usize,
}

/// A Raft message that is travelling between two replicas.
struct RaftMessage<'s> {
    from: &'s Replica<'s>,
    to: &'s Replica<'s>,
    label: &'static str,
    /// The share of the way that lies behind the message.
    progress: f64,
}

const ENTRY: &str = "entry";
const ACKNOWLEDGMENT: &str = "stored";

pub(super) fn draw(scene: Scene<'_>, map: &RegionMapView) -> AnyView {
    let requests = clients::requests(scene, MAX_BARS);
    let current = requests.last();
    let calls = current
        .into_iter()
        .flat_map(|request| clients::exchanges(scene, request.latest, request.latest.started_at));
    let call = calls.filter(|call| call.sent_at <= scene.now).last();
    let write = call.filter(|call| call.kind == ExchangeKind::Write && !call.is_refused);
    let replicas = replicas(scene, map);
    let messages = raft_messages(scene, &replicas, write);
    let shows_follower_rows = !can_lose_entries(scene);

    let land = |(index, name): (usize, &str)| {
        let residents = replicas.iter().filter(|replica| replica.region == index);
        let cards: Vec<_> = residents
            .map(|replica| replica_card(scene, replica, write, &messages, shows_follower_rows))
            .collect();
        let caller = current.filter(|request| home(map, request) == index);
        view! {
            <div class="world-land" data-side=index.to_string()>
                <h4>{regions::title(name).to_owned()}</h4>
                <div class="world-replicas">{cards}</div>
                {regions::gateway_and_caller(scene, caller)}
            </div>
        }
    };
    let names = map.regions.iter().map(|region| region.name.as_str());
    let lands: Vec<_> = names.enumerate().map(land).collect();
    let neighbors = map.routes.iter().filter(|route| route.to == route.from + 1);
    let oceans: Vec<_> = neighbors
        .map(|route| {
            view! {
                <div class="world-ocean" data-side=route.from.to_string()>
                    <div data-evidence=scene.highlights("ocean")>
                        <b>{millis(route.round_trip.0 / 2)}</b>"each way"
                    </div>
                </div>
            }
        })
        .collect();
    let route = current.zip(call).and_then(|(request, call)| {
        route_to_leader(scene, map, &replicas, home(map, request), call)
    });
    let envelopes: Vec<_> = messages.iter().map(envelope).collect();
    view! {
        <div class="diagram world continents">
            {oceans}
            {lands}
            <div class="world-raft">{envelopes}</div>
            <div class="world-routes">{route}</div>
            {regions::waits(scene, &requests)}
        </div>
    }
    .into_any()
}

/// The line from the gateway in the region `home` to the leader, with the message of `call`.
fn route_to_leader(
    scene: Scene<'_>,
    map: &RegionMapView,
    replicas: &[Replica<'_>],
    home: usize,
    call: &Exchange,
) -> Option<AnyView> {
    if scene.has_passed(call.answered_at.map(|at| at + ROUTE_LINGER_MICROS)) {
        return None;
    }
    let leader = replicas.iter().find(|replica| replica.node.is_leader)?;
    // A write is served long after it arrives, so its arrival follows from the distance.
    let link = map.routes.iter().find(|link| link.from == home && link.to == leader.region);
    let arrives_at = call.sent_at + link.map_or(0, |link| link.round_trip.0 / 2);
    let crossing = Crossing { from: across(home), to: across(leader.region) };
    Some(regions::route(scene, call, Some(arrives_at), crossing, |_| "flying"))
}

/// The horizontal position of a region, from 0 for the first to 1 for the last.
fn across(region: usize) -> f64 {
    region as f64 / (REGIONS - 1) as f64
}

/// The region that the suffix of the client's name names, or else the first.
fn home(map: &RegionMapView, request: &Request<'_>) -> usize {
    let suffix = request.latest.client.rsplit('-').next().unwrap_or_default();
    map.regions.iter().position(|region| region.name == suffix).unwrap_or_default()
}

fn replicas<'s>(scene: Scene<'s>, map: &RegionMapView) -> Vec<Replica<'s>> {
    let locate = |node: &'s NodeView| {
        let mut regions = map.regions.iter();
        let region =
            regions.position(|region| region.nodes.iter().any(|own| own.name == node.name))?;
        Some(Replica { node, region })
    };
    scene.stored.shards.iter().flat_map(|card| &card.replicas).filter_map(locate).collect()
}

/// The messages that replicate the client's `write` or hand over the leadership. Heartbeats and the
/// entries of background work are left out.
fn raft_messages<'s>(
    scene: Scene<'_>,
    replicas: &'s [Replica<'s>],
    write: Option<&Exchange>,
) -> Vec<RaftMessage<'s>> {
    let snapshot = scene.player.snapshot.read();
    let replica = |id: NodeId| {
        let node = snapshot.nodes.iter().find(|node| node.id == id)?;
        replicas.iter().find(|replica| replica.node.name == node.name)
    };
    let is_uncommitted = write.is_some_and(|write| !scene.has_passed(write.served_at));
    let label = |message: &InFlightMessageView| {
        let is_during_write = write.is_some_and(|write| {
            (write.sent_at..write.served_at.unwrap_or(u64::MAX)).contains(&message.sent_at.0)
        });
        match message.kind.as_str() {
            "append" if is_during_write && message.bytes > EMPTY_APPEND_BYTES => Some(ENTRY),
            "appended" if is_during_write && is_uncommitted => Some(ACKNOWLEDGMENT),
            "timeout now" => Some("take over"),
            "vote request" => Some("vote request"),
            "vote" => Some("vote"),
            _ => None,
        }
    };
    let mut messages = Vec::<RaftMessage<'s>>::new();
    for message in &snapshot.in_flight {
        let (Some(from), Some(to), Some(label)) =
            (replica(message.from), replica(message.to), label(message))
        else {
            continue;
        };
        let is_repeated = messages
            .iter()
            .any(|earlier| earlier.from.node == from.node && earlier.to.node == to.node);
        if !is_repeated {
            let progress = transit_fraction(message.sent_at.0, message.due.0, scene.now);
            messages.push(RaftMessage { from, to, label, progress });
        }
    }
    // A follower that still awaits the entry can only be answering an earlier message.
    let awaiting: Vec<_> = messages
        .iter()
        .filter(|message| message.label == ENTRY)
        .map(|message| message.to.node)
        .collect();
    messages.retain(|message| {
        message.label != ACKNOWLEDGMENT || !awaiting.contains(&message.from.node)
    });
    messages
}

/// A message above the replicas. Those that cross two oceans travel in a higher lane.
fn envelope(message: &RaftMessage<'_>) -> AnyView {
    let crossing = Crossing { from: across(message.from.region), to: across(message.to.region) };
    let position = crossing.from + (crossing.to - crossing.from) * message.progress;
    let is_far = message.from.region.abs_diff(message.to.region) > 1;
    let text = if message.label == ENTRY {
        crossing.label(&format!("{ENTRY} for {}", message.to.node.name))
    } else {
        crossing.label(message.label)
    };
    view! {
        <div class="world-packet" data-far=is_far style=("--across", format!("{position:.3}"))>
            <small data-pictogram="envelope">{text}</small>
        </div>
    }
    .into_any()
}

/// A replica with the shard's rows. A row that is being written is missing until its entry arrives.
fn replica_card(
    scene: Scene<'_>,
    replica: &Replica<'_>,
    write: Option<&Exchange>,
    messages: &[RaftMessage<'_>],
    shows_follower_rows: bool,
) -> AnyView {
    let node = replica.node;
    let entries = || messages.iter().filter(|message| message.label == ENTRY);
    let is_committed = write.is_some_and(|write| scene.has_passed(write.served_at));
    let is_sent = is_committed || !messages.is_empty();
    let has_entry = is_sent && entries().all(|message| message.to.node != node);
    let written = write.into_iter().flat_map(|write| &write.request_rows);
    let written: Vec<Cells> = written.map(|cells| without_row_id(cells)).collect();

    let stored = scene.grids(0).iter().flat_map(|grid| &grid.rows);
    let older = stored.filter(|row| !written.contains(&row.cells));
    let mut rows: Vec<_> =
        older.map(|row| scene.row(&row.cells, describe_state(&row.state).look, "")).collect();
    rows.extend(written.iter().map(|cells| {
        if has_entry {
            scene.row(cells, if is_committed { "plain" } else { "pending" }, "")
        } else {
            scene.row(&[], "empty", "not here yet")
        }
    }));
    let role = match node {
        NodeView { is_up: false, .. } => "down",
        NodeView { is_leader: true, .. } => "leader",
        _ => "follower",
    };
    let shows_rows = node.is_up && (node.is_leader || shows_follower_rows);
    let pictogram = if role == "leader" { "crown" } else { "database" };
    let is_highlighted = scene.player.is_highlighted(&Target::Node(node.name.clone()));
    view! {
        <div class="diagram-card world-replica" data-state=role data-evidence=is_highlighted>
            <div class="diagram-title">
                <b data-pictogram=pictogram>{node.name.clone()}</b><small>{role}</small>
            </div>
            {shows_rows.then_some(rows)}
        </div>
    }
    .into_any()
}
