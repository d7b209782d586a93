//! Draws the precedence graph of two or three sessions, in which an arrow means "must come before".
//!
//! Arrows between statements show where dependencies come from, but hide their shape. Here each
//! session's latest transaction has a fixed corner of a triangle, so a cycle looks like a ring.
//!
//! For example, if Ann missed Bob's write and Bob missed Cyd's, the arrows lead from Ann through Bob
//! to Cyd. Bob is then a *pivot*: he has a read-write dependency both coming in and going out.

use crate::graph::{self, Arrow, Vertex};
use shardlab_layout::palette::hue_color;
use std::collections::BTreeSet;

use leptos::prelude::*;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::view::explain::{Dependency, dependencies};
use shardlab_lab_transactions::view::inspect::DatabaseView;
use shardlab_layout::wording::capitalize;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

use super::arrows::missed_and_seen_writes;
use super::statements::MAX_ROWS;
use super::{cycle, shows_ssi_part, uses_ssi, verdict};
use crate::schedule::latest_steps;

/// A dependency between the latest transactions of two sessions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Edge {
    /// The session that comes first, and the one that follows.
    sessions: [usize; 2],
    /// Whether the second session read a write of the first. Otherwise the first missed a write.
    is_seen_write: bool,
    /// Whether a rollback has cancelled the dependency.
    is_void: bool,
}

/// `None` unless there are two or three sessions.
pub(super) fn graph(player: Player, db: &DatabaseView) -> Option<AnyView> {
    if !(2..=3).contains(&db.sessions.len()) {
        return None;
    }
    let edges = edges(db);
    let live = Vec::from_iter(edges.iter().filter(|edge| !edge.is_void).map(|edge| edge.sessions));
    let cycle = cycle::find(&live).unwrap_or_default();
    let arrows = Vec::from_iter(edges.iter().map(|edge| Arrow {
        ends: edge.sessions,
        label: if edge.is_seen_write { "seen by" } else { "missed" }.to_owned(),
        is_seen_write: edge.is_seen_write,
        is_void: edge.is_void,
        is_in_cycle: cycle.windows(2).any(|pair| pair == edge.sessions),
    }));
    let shows_pivots = shows_ssi_part(player, db, "pivots");
    let vertices = Vec::from_iter(db.sessions.iter().enumerate().map(|(session, name)| Vertex {
        name: capitalize(name),
        session,
        status: latest_transaction(db, session).map(|index| db.transactions[index].status),
        is_stressed: highlights_part(player, &format!("session {name}")),
        is_pivot: shows_pivots && is_pivot(&edges, session),
    }));
    let title = match serial_order(db) {
        _ if !cycle.is_empty() => "A cycle: nobody can be first".into_any(),
        Some(order) => order_title(db, &order),
        None => "Who must come before whom".into_any(),
    };
    let class = if cycle.is_empty() { "txn-precedence" } else { "txn-precedence fault" };
    Some(
        view! {
            <div class=class data-evidence=highlights_part(player, "graph")>
                <b>{title}</b>
                {graph::draw(&vertices, &arrows)}
            </div>
        }
        .into_any(),
    )
}

/// The sessions that have committed, in an order in which every arrow points forward. `None` until
/// all sessions have finished, and if there is no such order.
pub(super) fn serial_order(db: &DatabaseView) -> Option<Vec<usize>> {
    if verdict::anomaly(db).is_some() {
        return None;
    }
    let mut unplaced = Vec::new();
    for session in 0..db.sessions.len() {
        match db.transactions[latest_transaction(db, session)?].status {
            TransactionStatus::Open => return None,
            TransactionStatus::Committed => unplaced.push(session),
            TransactionStatus::Aborted => {}
        }
    }
    let constraints = ordering_constraints(db);
    let mut order = Vec::new();
    while !unplaced.is_empty() {
        let can_be_next = |session: &usize| {
            let mut incoming = constraints.iter().filter(|[_, later]| later == session);
            incoming.all(|[earlier, _]| !unplaced.contains(earlier))
        };
        let next = unplaced.iter().position(can_be_next)?;
        order.push(unplaced.remove(next));
    }
    (order.len() > 1).then_some(order)
}

/// The pairs of sessions whose latest transactions must run in that order. The drawn edges lack
/// write-write dependencies and older steps, whereas the checker's lack searches that missed a row.
fn ordering_constraints(db: &DatabaseView) -> Vec<[usize; 2]> {
    let graph = dependencies(db);
    let mut constraints = Vec::from_iter(edges(db).iter().map(|edge| edge.sessions));
    for session in 0..db.sessions.len() {
        let Some(latest) = latest_transaction(db, session) else { continue };
        for successor in successors(&graph, latest) {
            let other = db.transactions[successor].session;
            if other != session && latest_transaction(db, other) == Some(successor) {
                constraints.push([session, other]);
            }
        }
    }
    constraints
}

/// The transactions that must follow `txn`, either directly or through others.
fn successors(graph: &[Dependency], txn: usize) -> BTreeSet<usize> {
    let mut reached = BTreeSet::new();
    let mut unvisited = vec![txn];
    while let Some(source) = unvisited.pop() {
        for Dependency { edge, .. } in graph {
            if edge.from as usize == source && reached.insert(edge.to as usize) {
                unvisited.push(edge.to as usize);
            }
        }
    }
    reached
}

fn order_title(db: &DatabaseView, order: &[usize]) -> AnyView {
    let turns = Vec::from_iter(order.iter().map(|session| {
        let name = capitalize(&db.sessions[*session]);
        view! { " "<span class="txn-turn" style=("--hue", hue_color(*session))>{name}</span> }
    }));
    view! { "Serial order:"{turns} }.into_any()
}

/// Names the two consecutive read-write dependencies for which SSI has aborted `victim`, who is
/// either the pivot or the reader before it. `None` unless they join three different sessions.
pub(super) fn dangerous_structure(db: &DatabaseView, victim: usize) -> Option<String> {
    if !uses_ssi(db) {
        return None;
    }
    let missed = Vec::from_iter(edges(db).into_iter().filter(|edge| !edge.is_seen_write));
    let mut chains = Vec::new();
    for [reader, pivot] in missed.iter().map(|edge| edge.sessions) {
        for [source, writer] in missed.iter().map(|edge| edge.sessions) {
            if source == pivot && writer != reader {
                chains.push([reader, pivot, writer]);
            }
        }
    }
    let as_pivot = chains.iter().find(|[_, pivot, _]| *pivot == victim);
    let chain = as_pivot.or_else(|| chains.iter().find(|[reader, ..]| *reader == victim))?;
    let [reader, pivot, writer] = chain.map(|session| capitalize(&db.sessions[session]));
    Some(format!("{reader} missed {pivot}'s write, and {pivot} missed {writer}'s."))
}

fn latest_transaction(db: &DatabaseView, session: usize) -> Option<usize> {
    db.transactions.iter().rposition(|txn| txn.session == session)
}

/// The arrows between statements, merged into one edge of each kind for each pair of sessions.
fn edges(db: &DatabaseView) -> BTreeSet<Edge> {
    let arrows = missed_and_seen_writes(db, &latest_steps(db, MAX_ROWS));
    let edges = arrows.iter().filter_map(|arrow| {
        let steps = arrow.ends.map(|index| &db.steps[index]);
        let is_latest =
            steps.iter().all(|step| step.transaction == latest_transaction(db, step.session));
        is_latest.then(|| Edge {
            sessions: steps.map(|step| step.session),
            is_seen_write: arrow.is_seen_write(),
            is_void: arrow.is_void(db),
        })
    });
    edges.collect()
}

/// Whether the session has both missed a write, and made a write that another session missed.
fn is_pivot(edges: &BTreeSet<Edge>, session: usize) -> bool {
    let missed = || edges.iter().filter(|edge| !edge.is_void && !edge.is_seen_write);
    missed().any(|edge| edge.sessions[0] == session)
        && missed().any(|edge| edge.sessions[1] == session)
}
