//! Shard migration strategies.
//!
//! All use the same chunks and cursor (`chunk`). They differ in when the source stops serving and
//! in what is sent first. The target is unaware of the strategy.

use super::copy::Mark;
use super::data::{Data, Ending, is_next};
use super::stream::Stream;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_storage::Item;

/// Approximate limit, to bound head-of-line blocking.
pub const PIECE: u64 = 32 << 10;
const BRIEF: u64 = 2 << 10;
const LAG: u64 = 16 << 10;
/// Forces a cutover, since clients may write as fast as the copy proceeds.
const ROUNDS: u32 = 8;

#[derive(Clone, Debug)]
pub struct Load {
    pub items: Vec<Item>,
    pub upto: Mark,
    pub ending: Option<Rc<Ending>>,
    pub whole: bool,
}

impl Load {
    /// A final batch that claims all keys were copied. Used by planted bugs.
    #[must_use]
    pub fn without_keys(data: &Data, copy: &Mark) -> Self {
        let upto = data.version();
        let upto = Mark { round: copy.round + 1, from: upto + 1, upto, cursor: None, ..*copy };
        ended(data, Vec::new(), upto, true)
    }
}

pub trait Migrate {
    /// True if the source may stop serving. `awaited` means that the target has adopted the epoch.
    fn may_stop(&self, data: &Data, copy: &Mark, awaited: bool) -> bool;

    /// `stopped` means that the source no longer serves the shard, so its data is frozen.
    fn next(&self, from: Source<'_>, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load>;

    fn copies_in_the_dark(&self) -> bool {
        false
    }

    fn doubles(&self) -> bool {
        false
    }

    fn streams(&self) -> bool {
        false
    }

    fn pauses(&self, _: &Data, _: &Mark, _: bool) -> bool {
        false
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Source<'d> {
    pub data: &'d Data,
    pub stream: Option<&'d Stream>,
    /// Writes from this version on were sent individually.
    pub doubled: Option<u64>,
}

fn lacks_little(data: &Data, copy: &Mark, bytes: u64) -> bool {
    data.lacking(copy, bytes).is_some_and(|(_, upto)| upto.covers(data))
}

/// Attaches the handoff state if this is the final batch.
fn ended(data: &Data, items: Vec<Item>, upto: Mark, stopped: bool) -> Load {
    let whole = stopped && upto.covers(data);
    Load { items, upto, ending: whole.then(|| Rc::new(data.ending())), whole }
}

fn all(data: &Data, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load> {
    let (items, upto) = data.lacking(copy, bytes)?;
    Some(ended(data, items, upto, stopped))
}

/// Stop-and-copy: downtime is proportional to shard size.
struct StopCopy;

impl Migrate for StopCopy {
    fn copies_in_the_dark(&self) -> bool {
        true
    }

    fn may_stop(&self, _: &Data, _: &Mark, _: bool) -> bool {
        true
    }

    fn next(&self, from: Source<'_>, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load> {
        if stopped { all(from.data, copy, stopped, bytes) } else { None }
    }
}

/// Iterative pre-copy: sends the shard and then deltas while serving, and cuts over once the lag is
/// small.
struct CatchUp;

impl Migrate for CatchUp {
    fn may_stop(&self, data: &Data, copy: &Mark, awaited: bool) -> bool {
        awaited && (copy.round >= ROUNDS || lacks_little(data, copy, BRIEF))
    }

    fn next(&self, from: Source<'_>, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load> {
        all(from.data, copy, stopped, bytes)
    }
}

/// Post-copy: the target serves immediately, fetches missing keys on demand and backfills the rest.
struct OnDemand;

impl Migrate for OnDemand {
    fn may_stop(&self, _: &Data, _: &Mark, _: bool) -> bool {
        true
    }

    fn next(&self, from: Source<'_>, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load> {
        let data = from.data;
        match (stopped, copy.round) {
            (false, _) => None,
            (true, 0) => {
                let upto = Mark { round: 1, ..Mark::default() };
                let ending = Some(Rc::new(data.ending()));
                Some(Load { items: Vec::new(), upto, ending, whole: false })
            }
            (true, _) => Some(Load { ending: None, ..all(data, copy, stopped, bytes)? }),
        }
    }
}

/// Pre-copy with each write sent synchronously to both groups.
struct DualWrite;

impl Migrate for DualWrite {
    fn may_stop(&self, data: &Data, copy: &Mark, awaited: bool) -> bool {
        CatchUp.may_stop(data, copy, awaited)
    }

    fn next(&self, from: Source<'_>, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load> {
        let is_sent =
            from.doubled.is_some_and(|first| copy.from >= first || is_next(copy.from, first));
        if !stopped && copy.round > 0 && copy.cursor.is_none() && is_sent {
            // Nothing to send; probe the target's cursor.
            let (items, upto) = (Vec::new(), copy.clone());
            return Some(Load { items, upto, ending: None, whole: false });
        }
        all(from.data, copy, stopped, bytes)
    }

    fn doubles(&self) -> bool {
        true
    }
}

/// A snapshot followed by an ordered write stream. Writes pause while the stream drains, then
/// ownership changes. Modelled on slot migration in Redis 8 and Dragonfly.
struct AtomicSlot;

impl Migrate for AtomicSlot {
    fn may_stop(&self, data: &Data, copy: &Mark, awaited: bool) -> bool {
        // An empty shard never advances the cursor.
        let lacks_nothing =
            |(items, upto): (Vec<Item>, Mark)| items.is_empty() && upto.covers(data);
        awaited && data.lacking(copy, 0).is_some_and(lacks_nothing)
    }

    fn next(&self, from: Source<'_>, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load> {
        let streamed = from.stream.and_then(|stream| stream.behind(copy, bytes));
        // A new leader has no stream and scans for the delta instead.
        let Some((items, upto)) = streamed else { return all(from.data, copy, stopped, bytes) };
        Some(ended(from.data, items, upto, stopped))
    }

    fn streams(&self) -> bool {
        true
    }

    fn pauses(&self, data: &Data, copy: &Mark, awaited: bool) -> bool {
        awaited && copy.round > 0 && copy.cursor.is_none() && lacks_little(data, copy, LAG)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[repr(u8)]
pub enum Way {
    #[default]
    StopCopy = 0,
    CatchUp = 1,
    OnDemand = 2,
    DualWrite = 3,
    AtomicSlot = 4,
}

/// Each strategy with its scenario keyword and description.
pub const WAYS: &[(Way, &str, &str)] = &[
    (Way::StopCopy, "stop-copy", "the old owner stops, then the shard is copied"),
    (
        Way::CatchUp,
        "catch-up",
        "the shard is copied while it is served, then what was written since",
    ),
    (
        Way::OnDemand,
        "on-demand",
        "the new owner serves at once, and fetches each key that is asked for",
    ),
    (
        Way::DualWrite,
        "dual-write",
        "the shard is copied while it is served, and each write goes to both owners",
    ),
    (
        Way::AtomicSlot,
        "atomic-slot",
        "a snapshot goes first, then every write in order; at the end writes wait until all is there",
    ),
];

impl Way {
    #[must_use]
    pub fn word(self) -> &'static str {
        WAYS.iter().find(|(way, ..)| *way == self).map_or("", |(_, word, _)| word)
    }

    #[must_use]
    pub fn migration(self) -> &'static dyn Migrate {
        match self {
            Self::StopCopy => &StopCopy,
            Self::CatchUp => &CatchUp,
            Self::OnDemand => &OnDemand,
            Self::DualWrite => &DualWrite,
            Self::AtomicSlot => &AtomicSlot,
        }
    }
}
