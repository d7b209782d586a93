//! The picture of a SQL cluster: its stateless services in front, and its groups of shards behind.
//!
//! This module translates the view model into the `ClusterModel` that the shared `ClusterPicture`
//! component draws, and gives the messages in flight short labels. A shard that a move or a
//! resharding is filling appears as an *incoming* copy, with a stream from the source of its rows.
//! While a job runs, gateways show their versions of its table, and shards show its scans.

use leptos::prelude::*;
use shardlab_lab_sql::Process;
use shardlab_lab_sql::view::display::short_label;
use shardlab_lab_sql::view::inspect::{
    ActivityView, FinishedMove, FlowView, GroupView, MoveView, NodeView, RowCopyView,
    SqlClusterView, activity_view,
};
use shardlab_layout::picture::model::{
    ClusterModel, Flow, Group, IncomingCopy, Note, RECENT, Service, Shard, Tone, Transfer,
};
use shardlab_layout::unit;
use shardlab_ui::picture::{ClusterPicture, Picture, label_by_kind};
use shardlab_ui::player::session::{InFlightMessageView, Session, Time};

use crate::actions::SelectionActions;
use crate::cluster::Cluster;

/// In pixels.
const MAX_HEIGHT: f64 = 400.0;

#[component]
pub(crate) fn Topology(cluster: Cluster, #[prop(optional)] is_thumbnail: bool) -> impl IntoView {
    let Cluster { player, index, .. } = cluster;
    let model = Memo::new(move |_| {
        player.coarse_revision.track();
        let activity = player.read(|session| activity_view(session, index));
        let now = player.read(Session::now);
        cluster.view.with(|view| model(view, &activity, now))
    });
    let picture = Picture::new(player, index, model);
    view! {
        <ClusterPicture picture is_thumbnail max_height=MAX_HEIGHT message_label>
            <SelectionActions cluster picture />
        </ClusterPicture>
    }
}

fn model(view: &SqlClusterView, activity: &ActivityView, now: Time) -> ClusterModel {
    let service = |role| {
        move |node: &NodeView| Service {
            node: node.name.clone(),
            role,
            is_leader: node.is_leader,
            status: lease_note(view, &node.name),
        }
    };
    // Only a part, such as a cached query, sends requests to a cache server.
    let cache_role = if view.parts.is_empty() { Service::UNUSED } else { "cache" };
    let caches = view.caches.iter().map(service(cache_role));
    let workers = view.workers.iter().map(service("worker"));
    let front = view.gateways.iter().map(service("gateway")).chain(caches).chain(workers);
    let draining = view.machines().filter(|machine| machine.is_marked_for_drain);
    let mut model = ClusterModel {
        services: front.chain(view.controllers.iter().map(service("controller"))).collect(),
        groups: view.groups.iter().map(group).collect(),
        shards: (0..view.shards.len()).filter_map(|id| shard(view, activity, id, now)).collect(),
        transfers: Vec::new(),
        draining_nodes: draining.map(|machine| machine.name.clone()).collect(),
        flows: activity.flows.iter().map(flow).collect(),
    };
    if view.unfinished_jobs().next().is_some() {
        for copy in &activity.row_copies {
            // A target beyond the present shards is one that the resharding is creating.
            if let Some(target) = &copy.target
                && view.is_resharding()
                && target.shard >= view.shards.len()
            {
                add_new_shard(&mut model, target.shard, &target.group);
            }
            model.transfers.push(copy_transfer(copy));
        }
    }
    model
}

/// The versions that a gateway leases for the oldest job, and the index state in the oldest of
/// them, as in `v2+3 delete-only`.
fn lease_note(view: &SqlClusterView, node: &str) -> Option<Note> {
    let lease = view.jobs.iter().flat_map(|job| &job.leases).find(|lease| lease.gateway == node)?;
    let Some(oldest) = lease.versions.first() else {
        return Some(Note::new(Tone::Neutral, "no lease".to_owned()));
    };
    let numbers: Vec<_> = lease.versions.iter().map(|version| version.number.to_string()).collect();
    let state = oldest.index_state.map_or_default(|state| format!(" {state}"));
    let tone = if lease.is_behind { Tone::Waiting } else { Tone::Neutral };
    Some(Note::new(tone, format!("v{}{state}", numbers.join("+"))))
}

/// The progress of the oldest job that scans the shard.
fn scan_note(view: &SqlClusterView, shard: usize) -> Option<Note> {
    let scan = view.jobs.iter().flat_map(|job| &job.scans).find(|scan| scan.shard == shard)?;
    Some(match scan.percent {
        100 => Note::new(Tone::Neutral, "scan done".to_owned()),
        percent => Note::new(Tone::Moved, format!("scan {percent} %")),
    })
}

fn moved_note(finished: FinishedMove) -> Note {
    let outage = finished.downtime.map(|pause| format!(", {} outage", unit::time(pause.0 as f64)));
    Note::new(Tone::Moved, format!("moved{}", outage.unwrap_or_default()))
}

fn flow(&FlowView { from, to, shard, requests_per_second }: &FlowView) -> Flow {
    Flow { from: from.0, to: to.0, shard, requests_per_second }
}

fn group(group: &GroupView) -> Group {
    let name = |replica: &NodeView| replica.name.clone();
    let lag = |replica: &NodeView| Some((replica.name.clone(), replica.entries_behind?));
    let is_deposed = |replica: &&NodeView| replica.claims_leadership && !replica.is_leader;
    Group {
        name: group.name.clone(),
        members: group.replicas.iter().map(name).collect(),
        leader: group.replicas.iter().find(|replica| replica.is_leader).map(name),
        deposed_leaders: group.replicas.iter().filter(is_deposed).map(name).collect(),
        entries_behind: group.replicas.iter().filter_map(lag).collect(),
    }
}

fn shard(view: &SqlClusterView, activity: &ActivityView, id: usize, now: Time) -> Option<Shard> {
    let size = view.shards[id].rows.map(|rows| match rows {
        0 if view.shards[id].is_merged => "merged".to_owned(),
        _ => unit::format_value(rows as f64, "rows"),
    });
    let shard_move = view.moves.iter().find(|shard_move| shard_move.shard == id);
    let incoming = shard_move.and_then(|shard_move| incoming_copy(view, shard_move));
    let moving = incoming.as_ref().map(|copy| Note::new(Tone::Moved, copy.phase.clone()));
    let flows = activity.flows.iter().filter(|flow| flow.shard == Some(id));
    let key_ranges = Some(view.shards[id].key_ranges.join(" or ")).filter(|text| !text.is_empty());
    let recent_move = view.shards[id].last_move.filter(|last| now.since(last.at) < RECENT);
    Some(Shard {
        id,
        group: Some(view.groups.iter().position(|group| group.name == view.shards[id].group)?),
        contents: size.into_iter().chain(key_ranges).collect(),
        status: moving.or_else(|| scan_note(view, id)).or(recent_move.map(moved_note)),
        details: Vec::new(),
        requests_per_second: flows.map(|flow| flow.requests_per_second).sum(),
        incoming,
    })
}

fn incoming_copy(view: &SqlClusterView, shard_move: &MoveView) -> Option<IncomingCopy> {
    let copied = shard_move.copied_rows;
    // Rows that were deleted after they had been copied can leave the source with fewer.
    let total = shard_move.total_rows.map(|total| total.max(copied));
    let percent = total.and_then(|total| (copied * 100).checked_div(total));
    Some(IncomingCopy {
        group: view.groups.iter().position(|group| group.name == shard_move.to)?,
        phase: percent.map_or("copying".to_owned(), |percent| format!("copying {percent} %")),
        amount: match total {
            Some(total) => format!(
                "{} of {}",
                unit::count(copied as f64),
                unit::format_value(total as f64, "rows")
            ),
            None => unit::rows(copied),
        },
        percent,
        is_flowing: copied > 0,
    })
}

/// Adds a row for a shard that a resharding is filling in `group`, unless the model has one.
fn add_new_shard(model: &mut ClusterModel, id: usize, group: &str) {
    let Some(group) = model.groups.iter().position(|other| other.name == group) else { return };
    let Err(position) = model.shards.binary_search_by_key(&id, |shard| shard.id) else { return };
    let incoming =
        Some(IncomingCopy { group, phase: "filling".to_owned(), ..IncomingCopy::default() });
    let status = Some(Note::new(Tone::Moved, "new".to_owned()));
    model.shards.insert(position, Shard { id, status, incoming, ..Shard::default() });
}

fn copy_transfer(RowCopyView { from, to, target }: &RowCopyView) -> Transfer {
    let label = target.as_ref().map_or_default(|target| format!("rows to Shard {}", target.shard));
    Transfer { from: from.clone(), to: to.clone(), label }
}

fn message_label(session: &Session, view: &InFlightMessageView) -> Option<String> {
    let kind = label_by_kind(view)?;
    Some(session.message_in_flight::<Process>(view.seq).and_then(short_label).unwrap_or(kind))
}
