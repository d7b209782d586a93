//! Human-readable descriptions of placement changes.

use super::finding::{Finding, Revision};
use super::message::{Message, Note, Request, Timer};
use alloc::format;
use alloc::string::String;
use shardlab_base::number::many;
use shardlab_base::number::{Number, Reading};
use shardlab_base::told::{Lane, Mark, Told};
use shardlab_base::{NodeId, NodeTable};

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    match *message {}
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {}
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Revise(_) => String::from("change the paper"),
    }
}

#[must_use]
pub fn finding_text(finding: &Finding) -> String {
    let change = change_text(finding);
    if matches!(finding.revision, Revision::Start) {
        return change;
    }
    let millionths = i64::from(finding.moved) * 1_000_000 / i64::from(finding.keys.max(1));
    format!("{change} ({})", Number { millionths, unit: Reading::Share }.shown())
}

#[must_use]
pub fn change_text(finding: &Finding) -> String {
    let moved = format!("{} of {} keys move", finding.moved, finding.keys);
    match &finding.revision {
        Revision::Start => {
            format!("{} on {}", many(finding.keys, "key"), many(finding.nodes.len(), "node"))
        }
        Revision::Join(name, _) => format!("{name} comes: {moved}"),
        Revision::Leave(name) => format!("{name} goes: {moved}"),
        Revision::Weight(name, weight) => {
            format!("{name} weighs {}.{:02}: {moved}", weight / 100, weight % 100)
        }
        Revision::Split(at) => format!("split at {at}: {moved}"),
        Revision::Merge(at) => format!("merge at {at}: {moved}"),
        Revision::Give(key, name) => format!("{key} goes to {name}: {moved}"),
    }
}

#[must_use]
pub fn note(note: &Note, _: &NodeTable) -> Told {
    match note {
        Note::Surveyed(finding) => Told::new(Lane::Note, "surveyed", finding_text(finding)),
    }
}

/// This lab has no `when` triggers.
#[must_use]
pub fn happening(note: &Note, _: NodeId) -> Option<(&'static str, NodeId)> {
    match note {
        Note::Surveyed(_) => None,
    }
}

/// Markers omit the key counts, which differ between analyses of the same change.
#[must_use]
pub fn mark(note: &Note) -> Mark {
    match note {
        Note::Surveyed(finding) if finding.revision == Revision::Start => Mark::Quiet,
        Note::Surveyed(_) => Mark::Head,
    }
}
