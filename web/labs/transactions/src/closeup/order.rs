//! Spells out the order that the arrows impose on the transactions, such as "Ann before Bob before
//! Ann". A transaction that returns shows that no serial order exists.

use std::collections::BTreeSet;

use leptos::prelude::*;
use shardlab_lab_transactions::inspect::DatabaseView;
use shardlab_layout::wording::capitalize;

use super::statements::{MAX_ROWS, dependencies};
use crate::chart::hue;
use crate::schedule::latest_steps;

/// `None` if there are no arrows.
pub(super) fn order(db: &DatabaseView) -> Option<AnyView> {
    let arrows = dependencies(db, &latest_steps(db, MAX_ROWS));
    // A session may run several transactions, and may then both precede and follow another session.
    let edges = Vec::from_iter(arrows.iter().filter_map(|arrow| {
        let [from, to] = arrow.ends.map(|step| db.steps[step].transaction);
        Some([from?, to?])
    }));
    let path = path(&edges)?;
    let is_cycle = path.split_last().is_some_and(|(last, earlier)| earlier.contains(last));
    let names = path.into_iter().enumerate().map(|(position, transaction)| {
        let session = db.transactions[transaction].session;
        view! {
            {(position > 0).then(|| view! { <small>"before"</small> })}
            <b style=("--hue", hue(session))>{capitalize(&db.sessions[session])}</b>
        }
    });
    Some(
        view! {
            <p class="txn-order" class:fault=is_cycle>
                {names.collect_view()}{is_cycle.then(|| view! { <strong>"✕ impossible"</strong> })}
            </p>
        }
        .into_any(),
    )
}

/// A cycle of the edges between transactions, which ends with its first transaction. If there is
/// none, a chain that begins at a transaction that nothing precedes.
fn path(edges: &[[usize; 2]]) -> Option<Vec<usize>> {
    let mut visited = BTreeSet::new();
    let cycle =
        edges.iter().find_map(|[from, _]| find_cycle(edges, *from, &mut Vec::new(), &mut visited));
    if cycle.is_some() {
        return cycle;
    }
    let is_unpreceded = |[from, _]: &&[usize; 2]| edges.iter().all(|[_, to]| to != from);
    let mut chain = edges.iter().find(is_unpreceded)?.to_vec();
    while let Some(&[_, next]) = edges.iter().find(|[from, _]| Some(from) == chain.last()) {
        chain.push(next);
    }
    Some(chain)
}

/// A depth-first search from `vertex`, which was reached through `ancestors`.
fn find_cycle(
    edges: &[[usize; 2]],
    vertex: usize,
    ancestors: &mut Vec<usize>,
    visited: &mut BTreeSet<usize>,
) -> Option<Vec<usize>> {
    if let Some(start) = ancestors.iter().position(|ancestor| *ancestor == vertex) {
        return Some([&ancestors[start..], &[vertex]].concat());
    }
    if !visited.insert(vertex) {
        return None;
    }
    ancestors.push(vertex);
    let mut outgoing = edges.iter().filter(|[from, _]| *from == vertex);
    let cycle = outgoing.find_map(|[_, to]| find_cycle(edges, *to, ancestors, visited));
    ancestors.pop();
    cycle
}

#[cfg(test)]
mod tests {
    #[test]
    fn path_follows_a_chain_and_closes_a_cycle() {
        assert_eq!(super::path(&[[1, 2], [0, 1]]), Some(vec![0, 1, 2]));
        assert_eq!(super::path(&[[0, 1], [1, 0]]), Some(vec![0, 1, 0]));
    }

    #[test]
    fn a_cycle_behind_a_dead_end_is_found() {
        assert_eq!(super::path(&[[0, 1], [0, 2], [2, 0]]), Some(vec![0, 2, 0]));
    }

    #[test]
    fn two_transactions_of_each_session_form_no_cycle() {
        // Ann runs transactions 0 and 3, and Bob runs 1 and 2.
        assert_eq!(super::path(&[[0, 1], [2, 3]]), Some(vec![0, 1]));
    }
}
