//! Puts requests, clients and failures into the words of a lesson instead of the simulator's.

use crate::parts::ClientId;
use crate::system::event::{Peer, StatementOutcome, StatementResult};
use crate::system::message::request_kind;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::shard::ShardRequest;

/// Only the clients of a script have names that mean something to the reader.
pub(super) fn client_name(client: &str) -> &str {
    if ClientId::is_scripted(client) { client } else { "the application" }
}

pub(super) fn request_label(request: &ShardRequest) -> &'static str {
    match request {
        ShardRequest::Run { .. } => "query",
        ShardRequest::Probe { .. } => "check key",
        ShardRequest::Prepare => "prepare to commit",
        other => request_kind(other),
    }
}

pub(super) fn outcome_message(outcome: &StatementOutcome) -> String {
    let (summary, silent) = match &outcome.result {
        StatementResult::Partial { unresponsive, .. } => ("Partial result", &unresponsive[..]),
        StatementResult::TimedOut(peers) if !peers.is_empty() => ("Timed out", &peers[..]),
        StatementResult::Unknown(peers) => ("Outcome unknown", &peers[..]),
        _ => return outcome.summary(),
    };
    let name = |peer: &Peer| match peer {
        Peer::Shard(shard) => format!("shard {}", shard.index()),
        Peer::Controller => "the controller".into(),
        Peer::Gateway => "the gateway".into(),
    };
    let names: Vec<String> = silent.iter().map(name).collect();
    format!("{summary}: no reply from {}", names.join(" or "))
}
