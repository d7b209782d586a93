//! etcd's `quorum` tests: commit indexes and vote results of majority and joint quorums.
//!
//! During a membership change, Raft needs a majority of the *incoming* voters and a majority of the
//! *outgoing* ones. In etcd's format, `cfg` lists the former and `cfgj` the latter (`zero` for
//! none). `votes` or `idx` gives each voter's vote or match index, with `_` for no response.
//!
//! For example, `committed cfg=(1,2,3) idx=(5,7,_)` must answer 5, the highest index that two of
//! the three voters have reached. Like etcd's own harness, this one also checks that the answer
//! does not change when the two sets of voters are swapped.

use std::collections::BTreeMap;

use shardlab::base::NodeId;
use shardlab::raft::quorum::{self, VoteResult};

use super::parser::TestEntry;
use super::{EntryError, unexpected};

/// One voter's vote or match index, as the entry spells it.
struct Response<'a> {
    voter: NodeId,
    token: &'a str,
}

/// Each voter's match index, or `None` if it has not responded.
type MatchIndexes = BTreeMap<NodeId, Option<u64>>;

/// The voters of one half of a joint configuration, deduplicated, in input order.
fn voters(entry: &TestEntry, name: &str) -> Result<Vec<NodeId>, EntryError> {
    let mut voters = Vec::new();
    for token in entry.argument(name).unwrap_or(&[]).iter().filter(|token| *token != "zero") {
        let id = token.parse().map_err(|_| unexpected("a node ID", token))?;
        if !voters.contains(&NodeId(id)) {
            voters.push(NodeId(id));
        }
    }
    Ok(voters)
}

/// Returns the output that etcd would print for a `vote` or `committed` entry.
pub(super) fn evaluate(entry: &TestEntry) -> Result<String, EntryError> {
    let incoming = voters(entry, "cfg")?;
    let outgoing = voters(entry, "cfgj")?;
    let mut all_voters = incoming.clone();
    all_voters.extend(outgoing.iter().filter(|voter| !incoming.contains(voter)));
    let argument_name = if entry.command == "vote" { "votes" } else { "idx" };
    let values = entry.argument(argument_name).unwrap_or(&[]);
    if values.len() != all_voters.len() {
        return Err(EntryError::ValueCount { voters: all_voters.len(), values: values.len() });
    }
    let responses: Vec<Response<'_>> = all_voters
        .into_iter()
        .zip(values)
        .map(|(voter, token)| Response { voter, token })
        .collect();
    match entry.command.as_str() {
        "vote" => vote(&incoming, &outgoing, &responses),
        _ => committed(&incoming, &outgoing, &responses),
    }
}

fn vote(
    incoming: &[NodeId],
    outgoing: &[NodeId],
    responses: &[Response<'_>],
) -> Result<String, EntryError> {
    let mut votes = BTreeMap::new();
    for Response { voter, token } in responses {
        let is_granted = match *token {
            "y" => Some(true),
            "n" => Some(false),
            "_" => None,
            other => return Err(unexpected("`y`, `n` or `_`", other)),
        };
        votes.insert(*voter, is_granted);
    }
    let vote_of = |node: NodeId| votes.get(&node).copied().flatten();
    let tally = quorum::joint_tally(incoming, outgoing, vote_of);
    if tally != quorum::joint_tally(outgoing, incoming, vote_of) {
        return Err(EntryError::Asymmetric);
    }
    if outgoing.is_empty() && tally != quorum::tally(incoming, vote_of) {
        return Err(EntryError::EmptyOutgoingChangesVote);
    }
    Ok(match tally {
        VoteResult::Won => "VoteWon",
        VoteResult::Lost => "VoteLost",
        VoteResult::Pending => "VotePending",
    }
    .into())
}

fn committed(
    incoming: &[NodeId],
    outgoing: &[NodeId],
    responses: &[Response<'_>],
) -> Result<String, EntryError> {
    let mut indexes = MatchIndexes::new();
    for Response { voter, token } in responses {
        let index = match *token {
            "_" => None,
            token => Some(token.parse().map_err(|_| unexpected("a log index", token))?),
        };
        indexes.insert(*voter, index);
    }
    let match_index_of = |node: NodeId| indexes.get(&node).copied().flatten().unwrap_or(0);
    // `majority_value` is the highest index that a majority has reached. An empty configuration
    // imposes no limit, which is represented as `u64::MAX`.
    let min_majority_index = quorum::majority_value(incoming, match_index_of)
        .min(quorum::majority_value(outgoing, match_index_of));
    let joint = quorum::joint_majority_index(incoming, outgoing, match_index_of).0;
    if joint != quorum::joint_majority_index(outgoing, incoming, match_index_of).0 {
        return Err(EntryError::Asymmetric);
    }
    if min_majority_index != u64::MAX && min_majority_index != joint {
        return Err(EntryError::JointIndex { expected: min_majority_index, found: joint });
    }
    let commit_index =
        if min_majority_index == u64::MAX { "∞".into() } else { joint.to_string() };
    Ok(render_indexes(&indexes) + &commit_index)
}

/// Reproduces etcd's bar chart of match indexes.
fn render_indexes(indexes: &MatchIndexes) -> String {
    if indexes.is_empty() {
        return "<empty majority quorum>".into();
    }
    let width = indexes.len();
    let mut text = format!("{}    idx\n", " ".repeat(width));
    for (node, index) in indexes {
        let value = index.unwrap_or(0);
        // The bar length is the number of voters with a lower index.
        let bar_length = indexes.values().filter(|other| other.unwrap_or(0) < value).count();
        let bar = match index {
            Some(_) => format!("{}>{}", "x".repeat(bar_length), " ".repeat(width - bar_length)),
            None => format!("?{}", " ".repeat(width)),
        };
        text += &format!("{bar} {value:>5}    (id={})\n", node.0);
    }
    text
}
