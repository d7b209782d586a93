//! Human-readable descriptions of timers and trace events.

use super::message::Did;
use super::{Message, Note, Request, Timer};
use alloc::format;
use alloc::string::String;
use shardlab_base::number::{Number, many};
use shardlab_base::told::{Lane, Mark, Told};
use shardlab_base::{NodeId, NodeTable};
use shardlab_storage::disk::{Answer, Work};

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    match *message {}
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Open => "the engine is open",
        Timer::Next(_) => "a worker begins with an operation",
        Timer::Fetched(_) => "blocks have come from the disk",
        Timer::Landed => "writes are safe",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match *request {}
}

fn bytes(count: u64) -> String {
    Number::bytes(count).shown()
}

fn did(did: &Did) -> (&'static str, String) {
    let Did { worker, key, took, answer, .. } = did;
    let (kind, what) = match answer {
        Answer::Written(entry) if entry.len.is_none() => ("deleted", format!("deletes key {key}")),
        Answer::Written(_) => ("written", format!("writes key {key}")),
        Answer::Found(Some(_)) => ("read", format!("reads key {key}")),
        Answer::Found(None) => ("read", format!("finds no key {key}")),
        Answer::Scanned(found) => {
            ("scanned", format!("scans {} from {key} on", many(found.len(), "key")))
        }
    };
    if did.versions.of_snapshot.is_some() {
        return (kind, format!("the reader of the snapshot {what} in {took}"));
    }
    (kind, format!("worker {} {what} in {took}", worker + 1))
}

fn work(work: Work) -> (&'static str, String) {
    match work {
        Work::Stalled => ("stalled", String::from("has no room: writes wait")),
        Work::Resumed => ("resumed", String::from("has room again: writes go on")),
        Work::Flushed(size) => ("flushed", format!("has written a memtable of {}", bytes(size))),
        Work::Compacts(from, size) => {
            ("compacts", format!("merges {} of level {from} into level {}", bytes(size), from + 1))
        }
        Work::Compacted(from, size) => {
            ("merged", format!("has merged {} into level {}", bytes(size), from + 1))
        }
        Work::Checkpoints(pages) => {
            ("checkpoint", format!("begins a checkpoint of {}", many(pages, "changed page")))
        }
        Work::Checkpointed(pages) => {
            ("checkpointed", format!("has {} in place", many(pages, "changed page")))
        }
    }
}

#[must_use]
pub fn note(note: &Note, _: &NodeTable) -> Told {
    match note {
        Note::Opened(opened) if opened.again => {
            let (read, found) = (bytes(opened.read), many(opened.found.len(), "key"));
            let text = format!("is open again: has read {read}, and finds {found}");
            Told::new(Lane::Note, "opened", text)
        }
        Note::Opened(_) => Told::new(Lane::Wire, "opened", String::from("is open, and empty")),
        Note::Snapshot(Some(at)) => Told::new(
            Lane::Note,
            "snapshot",
            format!("a reader opens a snapshot at timestamp {at}"),
        ),
        Note::Snapshot(None) => {
            Told::new(Lane::Note, "snapshot", String::from("the reader closes its snapshot"))
        }
        Note::Did(it) => {
            let (kind, text) = did(it);
            Told::new(Lane::Operation, kind, text)
        }
        Note::Works(it, _) => {
            let (kind, text) = work(*it);
            Told::new(Lane::Note, kind, text)
        }
    }
}

/// The `when` keyword that an event triggers, and the node it concerns.
#[must_use]
pub fn happening(note: &Note, node: NodeId) -> Option<(&'static str, NodeId)> {
    let word = match note {
        Note::Works(Work::Stalled, _) => "stalled",
        Note::Works(Work::Flushed(_), _) => "flushed",
        Note::Works(Work::Compacted(..), _) => "merged",
        Note::Works(Work::Checkpointed(_), _) => "checkpointed",
        Note::Works(Work::Resumed | Work::Compacts(..) | Work::Checkpoints(_), _)
        | Note::Opened(_)
        | Note::Snapshot(_)
        | Note::Did(_) => return None,
    };
    Some((word, node))
}

#[must_use]
pub fn mark(note: &Note) -> Mark {
    match note {
        Note::Opened(opened) if opened.again => Mark::Placed,
        Note::Works(Work::Stalled, _) | Note::Snapshot(_) => Mark::Placed,
        Note::Opened(_) | Note::Did(_) | Note::Works(..) => Mark::Quiet,
    }
}
