//! Checks that members are only removed on request, and that each request takes effect once.
//!
//! Every replica receives each admin command. A replica that missed its execution could replay it
//! when elected, evicting members that joined since. Clients cannot observe this, so the check
//! reads the replicas' trace events.

use std::collections::{BTreeMap, BTreeSet};

use shardlab_runtime::scenario::nemesis::written_out;
use shardlab_runtime::session::Session;
use shardlab_sim::Kind;

use crate::LABS;

type Names = BTreeSet<String>;

#[derive(Clone, Debug)]
struct Members {
    /// Time first seen, in microseconds.
    at: u64,
    /// Voters and learners of the target configuration.
    all: Names,
    joint: bool,
}

fn names(words: &str) -> Names {
    words.split_whitespace().map(str::to_owned).collect()
}

/// Parses `from entry 5 on: n1 n2 together with n1 n3, learning: n4`.
fn members(at: u64, text: &str) -> Option<(u64, Members)> {
    let (index, rest) = text.strip_prefix("from entry ")?.split_once(" on: ")?;
    let (voters, learners) = rest.split_once(", learning: ").unwrap_or((rest, ""));
    let (voters, joint) = match voters.split_once(" together with ") {
        Some((next, _)) => (next, true),
        None => (voters, false),
    };
    let all = &names(voters) | &names(learners);
    Some((index.parse().ok()?, Members { at, all, joint }))
}

/// The scenario's `members` and `leave` commands, with their times in microseconds.
fn asked(text: &str) -> (Vec<(u64, Names)>, BTreeMap<String, u64>) {
    let (mut orders, mut leaving) = (Vec::new(), BTreeMap::new());
    for line in written_out(LABS, text).unwrap_or_default().lines() {
        let Some((at, rest)) = line.strip_prefix("at ").and_then(|it| it.split_once("ms ")) else {
            continue;
        };
        let at = at.parse::<u64>().unwrap_or(0) * 1_000;
        if let Some(wanted) = rest.strip_prefix("members ") {
            orders.push((at, names(wanted)));
        } else if let Some(name) = rest.strip_prefix("leave ") {
            leaving.insert(name.to_owned(), at);
        }
    }
    (orders, leaving)
}

/// Every committed membership, by log index.
fn committed(session: &Session) -> BTreeMap<u64, Members> {
    let mut known: BTreeMap<String, BTreeMap<u64, Members>> = BTreeMap::new();
    let mut first: BTreeMap<(u64, Names, bool), u64> = BTreeMap::new();
    let mut found = BTreeMap::new();
    let mut installed = BTreeMap::new();
    // Avoid formatting messages and disk writes, which make up most of the trace.
    let mut told = Vec::new();
    drop(session.story(|past| {
        let events = past.trace.since(0);
        let events = events.filter(|it| matches!(it.kind, Kind::Noted(_) | Kind::Fault(_)));
        told.extend(events.map(|event| event.seq));
        Vec::new()
    }));
    for event in told.into_iter().filter_map(|seq| session.event(seq)) {
        let of_node = known.entry(event.place.clone()).or_default();
        let number = || event.text.split_whitespace().find_map(|word| word.parse::<u64>().ok());
        match event.kind {
            // A restart drops unsynced entries without a truncation event.
            "started" => of_node.clear(),
            "installed" => {
                installed.insert(event.place, event.at);
            }
            // A snapshot's membership has already appeared in some log.
            "members" if installed.get(&event.place) == Some(&event.at) => {}
            "members" => {
                if let Some((index, mut members)) = members(event.at.0, &event.text) {
                    let same = (index, members.all.clone(), members.joint);
                    members.at = *first.entry(same).or_insert(members.at);
                    of_node.insert(index, members);
                }
            }
            "truncated" => {
                if let Some(after) = number() {
                    of_node.retain(|index, _| *index <= after);
                }
            }
            "committed" => {
                if let Some(upto) = number() {
                    let these = of_node.range(..=upto);
                    found.extend(these.map(|(index, members)| (*index, members.clone())));
                }
            }
            _ => {}
        }
    }
    found
}

/// Describes the first removal that was never requested or that replays a completed command.
pub(crate) fn unasked(session: &Session) -> Option<String> {
    let (orders, leaving) = asked(session.text());
    if orders.is_empty() {
        return None;
    }
    wrong(&orders, &leaving, &committed(session))
}

fn wrong(
    orders: &[(u64, Names)],
    leaving: &BTreeMap<String, u64>,
    committed: &BTreeMap<u64, Members>,
) -> Option<String> {
    let pairs = committed.iter().zip(committed.iter().skip(1));
    for ((_, before), (index, after)) in pairs {
        let left = |name: &String| leaving.get(name).is_some_and(|at| *at <= after.at);
        let out: Vec<&String> =
            before.all.iter().filter(|name| !after.all.contains(*name) && !left(name)).collect();
        let done = |since: u64| {
            committed.range(..index).any(|(_, earlier)| {
                !earlier.joint
                    && (since..=after.at).contains(&earlier.at)
                    && earlier.all == after.all
            })
        };
        let open =
            |order: &&(u64, Names)| order.0 <= after.at && order.1 == after.all && !done(order.0);
        if !out.is_empty() && !orders.iter().any(|order| open(&order)) {
            let words =
                format!("{out:?} are no members from entry {index} on: nobody asked for that");
            return Some(words);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(lines: &[(u64, &str)]) -> BTreeMap<u64, Members> {
        lines.iter().map(|(at, text)| members(*at, text).expect("members are read")).collect()
    }

    #[test]
    fn an_order_of_long_ago_that_is_carried_out_again_is_refused() {
        let orders = [(10, names("n1 n2 n3")), (20, names("n1 n2 n3 n4 n5"))];
        let first = [
            (12, "from entry 5 on: n1 n2 n3 together with n1 n2 n3 n4 n5"),
            (13, "from entry 6 on: n1 n2 n3"),
            (22, "from entry 9 on: n1 n2 n3, learning: n4 n5"),
            (24, "from entry 11 on: n1 n2 n3 n4 n5"),
        ];
        assert_eq!(wrong(&orders, &BTreeMap::new(), &history(&first)), None);
        // A later leader replays the first command.
        let again = [&first[..], &[(30, "from entry 14 on: n1 n2 n3")]].concat();
        let words = wrong(&orders, &BTreeMap::new(), &history(&again));
        assert!(words.is_some_and(|words| words.contains("entry 14")));
    }

    #[test]
    fn who_goes_has_asked_to_go() {
        let all = [(1, "from entry 2 on: n1 n2 n3 n6"), (9, "from entry 7 on: n1 n2 n3")];
        let orders = [(50, names("n1 n2 n3"))];
        let leaving = |at| BTreeMap::from([("n6".to_owned(), at)]);
        assert_eq!(wrong(&orders, &leaving(5), &history(&all)), None);
        assert!(wrong(&orders, &leaving(10), &history(&all)).is_some());
        assert!(wrong(&orders, &BTreeMap::new(), &history(&all)).is_some());
    }
}
