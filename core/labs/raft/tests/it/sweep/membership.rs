//! Checks that members are only removed on request, and that each request takes effect once.
//!
//! A scenario requests changes with `members n1 n2` (the whole target set) or `leave n3`. Every
//! replica receives each such command. A replica that missed its execution could replay it when
//! elected, evicting members that joined since. Clients cannot observe this, so the check reads the
//! replicas' trace events.

use std::collections::{BTreeMap, BTreeSet};

use shardlab_runtime::scenario::nemesis::expand_source;
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;

use crate::LABS;

type Names = BTreeSet<String>;

#[derive(Clone, Debug)]
struct MembershipEntry {
    /// Time first seen, in microseconds.
    first_seen_micros: u64,
    /// Voters and learners of the target configuration.
    members: Names,
    is_joint: bool,
}

fn names(text: &str) -> Names {
    text.split_whitespace().map(str::to_owned).collect()
}

/// A membership and its position in the log.
struct LoggedMembership {
    index: u64,
    entry: MembershipEntry,
}

/// Parses `membership as of entry 5: n1 n2 (joint with n1 n3), learners: n4`.
fn parse_membership(first_seen_micros: u64, text: &str) -> Option<LoggedMembership> {
    let (index, rest) = text.strip_prefix("membership as of entry ")?.split_once(": ")?;
    let (voters, learners) = rest.split_once(", learners: ").unwrap_or((rest, ""));
    let (voters, is_joint) = match voters.split_once(" (joint with ") {
        Some((incoming, _)) => (incoming, true),
        None => (voters, false),
    };
    let members = &names(voters) | &names(learners);
    Some(LoggedMembership {
        index: index.parse().ok()?,
        entry: MembershipEntry { first_seen_micros, members, is_joint },
    })
}

/// A `members` command of the scenario.
struct MembersCommand {
    /// In microseconds.
    requested_at: u64,
    target: Names,
}

/// The membership changes that a scenario asks for.
struct RequestedChanges {
    commands: Vec<MembersCommand>,
    leave_times: BTreeMap<String, u64>,
}

/// Returns the time and target set of each `members` command, and the time of each node's `leave`
/// command. Times are in microseconds.
fn requested_changes(text: &str) -> RequestedChanges {
    let (mut commands, mut leave_times) = (Vec::new(), BTreeMap::new());
    // Expansion replaces each `nemesis` (random fault generator) with its timed statements.
    let expanded = expand_source(LABS, text);
    for line in expanded.as_deref().unwrap_or(text).lines() {
        let Some((at, rest)) = line.strip_prefix("at ").and_then(|rest| rest.split_once(' '))
        else {
            continue;
        };
        let (at, rest) = (parse_micros(at), rest.trim_start());
        if let Some(target) = rest.strip_prefix("members ") {
            commands.push(MembersCommand { requested_at: at, target: names(target) });
        } else if let Some(name) = rest.strip_prefix("leave ") {
            leave_times.insert(name.to_owned(), at);
        }
    }
    RequestedChanges { commands, leave_times }
}

/// Parses `1500ms` or `2s`.
fn parse_micros(time: &str) -> u64 {
    let (digits, unit_micros) = match time.strip_suffix("ms") {
        Some(digits) => (digits, 1_000),
        None => (time.trim_end_matches('s'), 1_000_000),
    };
    digits.parse::<u64>().expect("the time is a whole number of seconds or milliseconds")
        * unit_micros
}

/// Every committed membership, by log index.
fn committed_memberships(session: &Session) -> BTreeMap<u64, MembershipEntry> {
    let mut memberships_by_node: BTreeMap<String, BTreeMap<u64, MembershipEntry>> = BTreeMap::new();
    // Keyed by log index, members and whether the membership is joint.
    let mut first_seen: BTreeMap<(u64, Names, bool), u64> = BTreeMap::new();
    let mut committed = BTreeMap::new();
    let mut last_snapshot_install = BTreeMap::new();
    // Avoid formatting messages and disk writes, which make up most of the trace.
    let mut seqs = Vec::new();
    // `explain` lends the raw trace to a closure. Its result is not needed, so that is left empty.
    drop(session.explain(|view| {
        let events = view.trace.since(0);
        let events = events
            .filter(|event| matches!(event.kind, SimEventKind::Traced(_) | SimEventKind::Fault(_)));
        seqs.extend(events.map(|event| event.seq));
        Vec::new()
    }));
    for event in seqs.into_iter().filter_map(|seq| session.event(seq)) {
        let log = memberships_by_node.entry(event.node_name.clone()).or_default();
        let index_in_text =
            || event.text.split_whitespace().find_map(|word| word.parse::<u64>().ok());
        match event.kind {
            // A restart drops unsynced entries without a truncation event.
            "started" => log.clear(),
            "installed" => {
                last_snapshot_install.insert(event.node_name, event.at);
            }
            // Skip the membership event that accompanies a snapshot install: it is not a new entry,
            // and was already seen in the log of the replica that took the snapshot.
            "members" if last_snapshot_install.get(&event.node_name) == Some(&event.at) => {}
            "members" => {
                if let Some(LoggedMembership { index, mut entry }) =
                    parse_membership(event.at.0, &event.text)
                {
                    let key = (index, entry.members.clone(), entry.is_joint);
                    entry.first_seen_micros =
                        *first_seen.entry(key).or_insert(entry.first_seen_micros);
                    log.insert(index, entry);
                }
            }
            "truncated" => {
                if let Some(after) = index_in_text() {
                    log.retain(|index, _| *index <= after);
                }
            }
            "committed" => {
                if let Some(commit_index) = index_in_text() {
                    let prefix = log.range(..=commit_index);
                    committed.extend(prefix.map(|(index, members)| (*index, members.clone())));
                }
            }
            _ => {}
        }
    }
    committed
}

/// Describes the first removal that was never requested or that replays a completed command.
pub(crate) fn find_unrequested_member_removal(session: &Session) -> Option<String> {
    let RequestedChanges { commands, leave_times } = requested_changes(session.text());
    check_changes(&commands, &leave_times, &committed_memberships(session))
}

fn check_changes(
    commands: &[MembersCommand],
    leave_times: &BTreeMap<String, u64>,
    committed: &BTreeMap<u64, MembershipEntry>,
) -> Option<String> {
    let pairs = committed.iter().zip(committed.iter().skip(1));
    for ((_, before), (index, after)) in pairs {
        let asked_to_leave =
            |name: &String| leave_times.get(name).is_some_and(|at| *at <= after.first_seen_micros);
        let removed: Vec<&String> = before
            .members
            .iter()
            .filter(|name| !after.members.contains(*name) && !asked_to_leave(name))
            .collect();
        let already_applied = |since: u64| {
            committed.range(..index).any(|(_, earlier)| {
                !earlier.is_joint
                    && (since..=after.first_seen_micros).contains(&earlier.first_seen_micros)
                    && earlier.members == after.members
            })
        };
        let is_pending = |MembersCommand { requested_at, target }: &&MembersCommand| {
            *requested_at <= after.first_seen_micros
                && *target == after.members
                && !already_applied(*requested_at)
        };
        if !removed.is_empty() && !commands.iter().any(|command| is_pending(&command)) {
            let text = format!("entry {index} removes {removed:?} without a pending request");
            return Some(text);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses pairs of time and event text.
    fn history(lines: &[(u64, &str)]) -> BTreeMap<u64, MembershipEntry> {
        lines
            .iter()
            .map(|(at, text)| parse_membership(*at, text).expect("the membership should parse"))
            .map(|logged| (logged.index, logged.entry))
            .collect()
    }

    #[test]
    fn replayed_command_is_detected() {
        let commands = [
            MembersCommand { requested_at: 10, target: names("n1 n2 n3") },
            MembersCommand { requested_at: 20, target: names("n1 n2 n3 n4 n5") },
        ];
        let events = [
            (12, "membership as of entry 5: n1 n2 n3 (joint with n1 n2 n3 n4 n5)"),
            (13, "membership as of entry 6: n1 n2 n3"),
            (22, "membership as of entry 9: n1 n2 n3, learners: n4 n5"),
            (24, "membership as of entry 11: n1 n2 n3 n4 n5"),
        ];
        assert_eq!(check_changes(&commands, &BTreeMap::new(), &history(&events)), None);
        // A later leader replays the first command.
        let replayed = [&events[..], &[(30, "membership as of entry 14: n1 n2 n3")]].concat();
        let text = check_changes(&commands, &BTreeMap::new(), &history(&replayed));
        assert!(text.is_some_and(|text| text.contains("entry 14")));
    }

    #[test]
    fn removal_requires_prior_request() {
        let events = [
            (1, "membership as of entry 2: n1 n2 n3 n6"),
            (9, "membership as of entry 7: n1 n2 n3"),
        ];
        let commands = [MembersCommand { requested_at: 50, target: names("n1 n2 n3") }];
        let n6_leaves_at = |at| BTreeMap::from([("n6".to_owned(), at)]);
        assert_eq!(check_changes(&commands, &n6_leaves_at(5), &history(&events)), None);
        assert!(check_changes(&commands, &n6_leaves_at(10), &history(&events)).is_some());
        assert!(check_changes(&commands, &BTreeMap::new(), &history(&events)).is_some());
    }
}

/// Negative control: the check sees the commands and the removals of a scenario without a nemesis.
#[test]
fn removal_is_reported_unless_it_was_requested() {
    let scenario = "raft 5 nodes\nat 1s members n1 n2 n3 n4\nat 3s members n1 n2 n3\nend 5s\n";
    let session = shardlab_testkit::run_headless(LABS, scenario);
    assert_eq!(find_unrequested_member_removal(&session), None);
    let RequestedChanges { commands, leave_times } = requested_changes(scenario);
    assert_eq!(commands.len(), 2);
    let without_second =
        check_changes(&commands[..1], &leave_times, &committed_memberships(&session));
    assert!(without_second.is_some_and(|problem| problem.contains("n4")));
}
