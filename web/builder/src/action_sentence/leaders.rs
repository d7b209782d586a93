//! Findings about the leaders of Raft groups: outages, recoveries and handovers.
//!
//! One crash can leave many groups without a leader, each for a different time. A sentence names
//! them by their shards and gives the longest time, as in "Shards 0 and 4 had no leader for up to
//! 1.3 s". An *epilogue* then says who took over, or why nobody could.

use super::{ActionKind, Finding, MAX_LISTED, Outage, Subject, is_change, list, time};
use shardlab_runtime::lab::{GroupName, GroupStatus};
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::{ClusterCondition, Duration, LeaderOutage, NodeId};
use std::collections::BTreeSet;

/// A planned transfer of leadership leaves a gap of a round trip or two, which is no outage.
const MAX_HANDOVER: Duration = Duration::millis(100);

fn length(subject: &Subject<'_>, outage: &LeaderOutage) -> Duration {
    outage.until.unwrap_or(subject.now).since(outage.from)
}

/// A group that is joining or has left holds no shards, so nobody misses its leader.
fn is_in_use(group: &GroupStatus) -> bool {
    !matches!(group.name, GroupName::Numbered(_)) || !group.shards.is_empty()
}

/// The outages to report. Those that last displace those that have ended, and those of the data
/// displace that of the controller, which serves few requests.
fn notable<'a>(subject: &Subject<'a>) -> Vec<&'a LeaderOutage> {
    let is_notable = |outage: &&LeaderOutage| {
        let is_immediate = outage.from == subject.action.at && outage.until != Some(outage.from);
        is_in_use(&outage.group) && (is_immediate || length(subject, outage) > MAX_HANDOVER)
    };
    let rank = |outage: &LeaderOutage| {
        (outage.group.name != GroupName::Controller, outage.until.is_none())
    };
    let mut outages: Vec<_> = subject.effect.outages.iter().filter(is_notable).collect();
    let highest = outages.iter().copied().map(rank).max();
    outages.retain(|outage| Some(rank(outage)) == highest);
    outages
}

/// A noun phrase, with its grammatical number.
struct Noun {
    text: String,
    is_plural: bool,
}

/// Names groups by their shards, which are what a user's requests need.
fn name_groups<'g>(subject: &Subject<'_>, groups: impl Iterator<Item = &'g GroupStatus>) -> Noun {
    let (mut shards, mut others) = (BTreeSet::<u16>::new(), BTreeSet::new());
    for group in groups {
        shards.extend(&group.shards);
        others.insert(match group.name {
            GroupName::Sole => String::from("the cluster"),
            GroupName::Controller => String::from("the controller"),
            GroupName::Numbered(number) => format!("Group {number}"),
            GroupName::Server(node) if subject.name(node) == "coordinator" => {
                String::from("the coordinator's group")
            }
            GroupName::Server(node) => format!("the group of {}", subject.name(node)),
        });
    }
    if shards.is_empty() {
        return Noun { is_plural: others.len() > 1, text: list(&Vec::from_iter(others), "groups") };
    }
    Noun { is_plural: shards.len() > 1, text: name_shards(&shards) }
}

/// `Shard 1`, `Shards 1 and 4` or `6 shards`.
pub(super) fn name_shards(shards: &BTreeSet<u16>) -> String {
    let numbers: Vec<String> = shards.iter().map(u16::to_string).collect();
    let prefix = match numbers.len() {
        1 => "Shard ",
        2..=MAX_LISTED => "Shards ",
        _ => "",
    };
    format!("{prefix}{}", list(&numbers, "shards"))
}

pub(super) fn name_nodes(subject: &Subject<'_>, nodes: &BTreeSet<NodeId>) -> String {
    list(&nodes.iter().map(|node| subject.name(*node)).collect::<Vec<_>>(), "machines")
}

/// The group as it is at the end of the window.
pub(super) fn later<'a>(subject: &Subject<'a>, group: &GroupStatus) -> Option<&'a GroupStatus> {
    subject.effect.after.groups.iter().find(|later| later.name == group.name)
}

/// The number of shards whose leader is `node`.
pub(super) fn shards_led(condition: &ClusterCondition, node: NodeId) -> usize {
    let led = condition.groups.iter().filter(|group| group.leader == Some(node));
    led.map(|group| group.shards.len()).sum()
}

/// The outage that the strip shades. `outage` takes its length from here, so that the two agree.
pub(super) fn longest_outage(subject: &Subject<'_>) -> Option<Outage> {
    let longest = notable(subject).into_iter().max_by_key(|outage| length(subject, outage))?;
    Some(Outage {
        from: longest.from,
        until: longest.until.unwrap_or(subject.now),
        is_ongoing: longest.until.is_none(),
        label: format!("no leader for {}", time(length(subject, longest))),
    })
}

/// The outage as clients see it if the new leader is across a partition and nothing completes. The
/// election does not end this outage, so it takes the place of `longest_outage`.
pub(super) fn client_outage(subject: &Subject<'_>) -> Option<Outage> {
    let strands_clients = |condition: &ClusterCondition| {
        condition.groups.iter().any(|group| group.is_cut_off_from_clients && is_in_use(group))
    };
    let from = longest_outage(subject).filter(|election| !election.is_ongoing)?.from;
    let requests = subject.effect.after.traffic.requests;
    let is_stalled = requests.completed == 0 && requests.failed > 0;
    let is_cause =
        !strands_clients(&subject.effect.before) && strands_clients(&subject.effect.after);
    if !(is_stalled && is_cause) {
        return None;
    }
    let mut changes = subject.later.iter().filter(|action| is_change(action));
    let cure = changes.find(|action| !strands_clients(&action.effects[subject.cluster].after));
    let until = cure.map_or(subject.now, |action| action.at);
    let label = format!("no reachable leader for {}", time(until.since(from)));
    Some(Outage { from, until, is_ongoing: cure.is_none(), label })
}

pub(super) fn outage(subject: &Subject<'_>) -> Option<Finding> {
    if let Some(Outage { is_ongoing, label, .. }) = client_outage(subject) {
        let verb = if is_ongoing { "have had" } else { "had" };
        return Some(Finding::harm(format!("clients {verb} {label}")));
    }
    let (outages, longest) = (notable(subject), longest_outage(subject)?);
    let Noun { text: groups, is_plural } =
        name_groups(subject, outages.iter().map(|outage| &outage.group));
    if longest.until == longest.from {
        return Some(Finding::harm(format!(
            "{groups} just lost {}",
            if is_plural { "their leader" } else { "its leader" }
        )));
    }
    let duration = time(longest.until.since(longest.from));
    let are_equal = outages.iter().all(|outage| time(length(subject, outage)) == duration);
    let bound = if are_equal { "" } else { "up to " };
    let present_perfect = if is_plural { "have had" } else { "has had" };
    let verb = if longest.is_ongoing { present_perfect } else { "had" };
    let distinct: BTreeSet<GroupName> = outages.iter().map(|outage| outage.group.name).collect();
    let repeats = if outages.len() > distinct.len() { " at a time" } else { "" };
    Some(Finding::harm(format!("{groups} {verb} no leader for {bound}{duration}{repeats}")))
}

/// Says who ended the outages, or why nobody could.
pub(super) fn epilogue(subject: &Subject<'_>) -> Option<String> {
    let outages = notable(subject);
    let mut unresolved = outages.iter().filter(|outage| outlasts_window(subject, outage));
    if let Some(reason) = unresolved.find_map(|outage| missing_majority(subject, &outage.group)) {
        return Some(reason);
    }
    let isolated = isolated_leaders(subject, &outages);
    let replaced = outages.iter().filter(|outage| outage.successor != outage.group.leader);
    let successors: BTreeSet<NodeId> = replaced.filter_map(|outage| outage.successor).collect();
    if successors.is_empty() {
        return isolated;
    }
    // A sentence about the clients' outage has not yet said how long the election took.
    let delay = client_outage(subject)
        .and_then(|_| longest_outage(subject))
        .map_or_else(String::new, |election| {
            format!(" after {}", time(election.until.since(election.from)))
        });
    let takeover = format!("{} took over{delay}", name_nodes(subject, &successors));
    let strands_clients = outages
        .iter()
        .filter_map(|outage| later(subject, &outage.group))
        .any(|group| group.is_cut_off_from_clients);
    Some(match isolated {
        Some(isolated) if strands_clients => {
            format!("{isolated}, so {takeover}, out of the clients' reach")
        }
        Some(isolated) => format!("{isolated}, so {takeover}"),
        None => takeover,
    })
}

fn outlasts_window(subject: &Subject<'_>, outage: &LeaderOutage) -> bool {
    outage.until.is_none_or(|until| until >= subject.action.until)
}

/// Names the leaders that a partition deposed although they kept running.
fn isolated_leaders(subject: &Subject<'_>, outages: &[&LeaderOutage]) -> Option<String> {
    let is_partition = subject.has_command(|command| matches!(command, Command::Partition { .. }));
    let deposed: BTreeSet<NodeId> = outages
        .iter()
        .filter(|outage| outage.from == subject.action.at)
        .filter_map(|outage| outage.group.leader)
        .filter(|leader| !subject.effect.after.stopped_nodes.contains(leader))
        .collect();
    (is_partition && !deposed.is_empty())
        .then(|| format!("{} could not reach a majority", name_nodes(subject, &deposed)))
}

fn has_standby(subject: &Subject<'_>) -> bool {
    let name = &subject.session.scenario().clusters[subject.cluster].name;
    subject.session.scenario().statements.iter().any(|statement| {
        let Command::Lab(targeted) = &statement.command else { return false };
        targeted.keyword == "standby" && targeted.cluster.as_ref().is_none_or(|other| other == name)
    })
}

fn missing_majority(subject: &Subject<'_>, group: &GroupStatus) -> Option<String> {
    let (running, total) = (later(subject, group)?.running_voters, group.voters.len());
    if total == 1 {
        // A standby takes over without an election.
        return (!has_standby(subject)).then(|| {
            format!("there {} no other voting replica to elect", subject.tense("is", "was"))
        });
    }
    let needed = total / 2 + 1;
    let survivors = if running == 0 { "none".to_owned() } else { format!("only {running}") };
    let verb = if running > 1 { subject.tense("are", "were") } else { subject.tense("is", "was") };
    (running < needed).then(|| {
        format!("an election needs {needed} of {total} replicas, but {survivors} {verb} running")
    })
}

/// The groups that had no leader from before the action until the end of its window.
pub(super) fn leaderless_throughout<'a>(subject: &Subject<'a>) -> Vec<&'a GroupStatus> {
    let inherited = subject.effect.inherited_outages.iter();
    let lasting = inherited.filter(|outage| !is_cured(subject, outage));
    lasting.map(|outage| &outage.group).filter(|group| is_in_use(group)).collect()
}

/// An outage that ends at the very instant of the next action was cured by that action.
fn is_cured(subject: &Subject<'_>, outage: &LeaderOutage) -> bool {
    outage.until == Some(subject.action.at) || !outlasts_window(subject, outage)
}

/// The outages that a cure has failed to end.
pub(super) fn still_leaderless(subject: &Subject<'_>) -> Option<Finding> {
    let leaderless = leaderless_throughout(subject);
    if subject.kind != ActionKind::Cure || leaderless.is_empty() {
        return None;
    }
    let groups = name_groups(subject, leaderless.into_iter());
    let verb = subject.tense(if groups.is_plural { "have" } else { "has" }, "had");
    Some(Finding::harm(format!("{} still {verb} no leader", groups.text)))
}

/// The outages that a cure has ended.
pub(super) fn recovery(subject: &Subject<'_>) -> Option<Finding> {
    if subject.kind != ActionKind::Cure {
        return None;
    }
    let inherited = subject.effect.inherited_outages.iter();
    let ended = inherited.filter(|outage| is_in_use(&outage.group) && is_cured(subject, outage));
    let last_end = ended.clone().filter_map(|outage| outage.until).max()?;
    let groups = name_groups(subject, ended.map(|outage| &outage.group)).text;
    Some(Finding::help(match last_end.since(subject.action.at) {
        Duration::ZERO => format!("{groups} had a leader again at once"),
        delay => format!("{groups} had a leader again after {}", time(delay)),
    }))
}

/// A leader can commit, but the action has left clients on the other side of a partition.
pub(super) fn unreachable(subject: &Subject<'_>) -> Option<Finding> {
    let reachable_before = subject
        .effect
        .before
        .groups
        .iter()
        .filter(|group| !group.is_cut_off_from_clients && group.name != GroupName::Controller);
    let cut_off: Vec<&GroupStatus> = reachable_before
        .filter_map(|group| later(subject, group))
        .filter(|group| group.is_cut_off_from_clients && is_in_use(group))
        .collect();
    let requests = subject.effect.during.requests;
    let is_felt = requests.failed + requests.retried > 0
        || subject.effect.after.traffic.requests.completed == 0;
    // After an outage, the failed requests say more.
    let is_notable = subject.kind == ActionKind::Fault && notable(subject).is_empty() && is_felt;
    (is_notable && !cut_off.is_empty()).then(|| {
        let groups = name_groups(subject, cut_off.into_iter()).text;
        Finding::harm(format!("clients were cut off from the leader of {groups}"))
    })
}

/// Leadership changed hands without an outage.
pub(super) fn handover(subject: &Subject<'_>) -> Option<Finding> {
    let moved: Vec<&GroupStatus> = subject
        .effect
        .before
        .groups
        .iter()
        .filter_map(|group| {
            let later = later(subject, group)?;
            (group.leader? != later.leader? && is_in_use(later)).then_some(later)
        })
        .collect();
    (!moved.is_empty() && notable(subject).is_empty()).then(|| {
        let leaders = name_nodes(subject, &moved.iter().filter_map(|group| group.leader).collect());
        Finding::neutral(format!(
            "{leaders} took the lead of {}",
            name_groups(subject, moved.into_iter()).text
        ))
    })
}
