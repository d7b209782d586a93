//! The ways in which a shard goes to its new owner.
//!
//! ```text
//!   stop-copy   old  ████████┤ stops                  copy: as long as the shard is large
//!               new          ├── all of it ──┤████████
//!   catch-up    old  ████ copies, goes on ███┤ stops  copy: ahead; dark for what was written last
//!               new                           ├┤██████
//!   on-demand   old  ████████┤ stops                  copy: behind; each key is dark for itself
//!               new           ├┤██ asks for what it lacks
//!   dual-write  old  ████ copies, goes on ███┤ stops  copy: ahead; a write is answered once both have it
//!               new       └─ every write ─┘├┤█████
//!   atomic-slot old  ████ copies, goes on █▒▒┤ stops  copy: a snapshot, then each write in order; at the end
//!               new                          ├┤██████ writes wait until the stream is through
//! ```
//!
//! All send the same pieces, each to go on from where the copy stands (`copy`). They differ in when the old owner
//! may stop, and in what goes first. The new owner does not know the way: the pieces say what to do.

use super::copy::Mark;
use super::data::{Data, Ending, is_next};
use super::stream::Stream;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_storage::Item;

/// A piece has about so many bytes at most, so that nothing else waits long behind it.
pub const PIECE: u64 = 32 << 10;
/// What was written last is so little that the old owner stops.
const BRIEF: u64 = 2 << 10;
/// What of the stream has not come is so little that writes may wait for it.
const LAG: u64 = 16 << 10;
/// After so many rounds it stops in any case: clients may write as fast as it copies.
const ROUNDS: u32 = 8;

/// What goes to the new owner next.
#[derive(Clone, Debug)]
pub struct Load {
    /// Keys with their values.
    pub items: Vec<Item>,
    /// How far the copy is with them.
    pub upto: Mark,
    /// What the new owner needs to begin to serve.
    pub ending: Option<Rc<Ending>>,
    /// Everything is there with it.
    pub whole: bool,
}

impl Load {
    /// What a new owner needs to serve, as if it had all keys.
    #[must_use]
    pub fn without_keys(data: &Data, copy: &Mark) -> Self {
        let upto = data.version();
        let upto = Mark { round: copy.round + 1, from: upto + 1, upto, cursor: None, ..*copy };
        ended(data, Vec::new(), upto, true)
    }
}

/// A way.
pub trait Migrate {
    /// True if the old owner may stop to serve a shard whose copy has come so far. `awaited` if the new owner
    /// waits for it.
    fn may_stop(&self, data: &Data, copy: &Mark, awaited: bool) -> bool;

    /// What goes next, of about so many bytes. `stopped` if the old owner serves the shard no more, so that its
    /// content stays as it is.
    fn next(&self, from: Source<'_>, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load>;

    /// True if all of the copy goes while nobody serves the shard.
    fn copies_in_the_dark(&self) -> bool {
        false
    }

    /// True if each write goes to the new owner at once, and is answered when that has it, too.
    fn doubles(&self) -> bool {
        false
    }

    /// True if the old owner keeps each write in order for the new one.
    fn streams(&self) -> bool {
        false
    }

    /// True if writes should wait now, so that the old owner can stop.
    fn pauses(&self, _: &Data, _: &Mark, _: bool) -> bool {
        false
    }
}

/// What an old owner has of a shard.
#[derive(Clone, Copy, Debug)]
pub struct Source<'d> {
    /// Its content.
    pub data: &'d Data,
    /// What was written since the copy began, if the way keeps that.
    pub stream: Option<&'d Stream>,
    /// From this version on each write was sent to the new owner by itself.
    pub doubled: Option<u64>,
}

/// True if a copy lacks at most so many bytes.
fn lacks_little(data: &Data, copy: &Mark, bytes: u64) -> bool {
    data.lacking(copy, bytes).is_some_and(|(_, upto)| upto.covers(data))
}

/// These keys, and with the last ones what the new owner needs to serve.
fn ended(data: &Data, items: Vec<Item>, upto: Mark, stopped: bool) -> Load {
    let whole = stopped && upto.covers(data);
    Load { items, upto, ending: whole.then(|| Rc::new(data.ending())), whole }
}

/// The next piece of everything, and at its end what the new owner needs to serve.
fn all(data: &Data, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load> {
    let (items, upto) = data.lacking(copy, bytes)?;
    Some(ended(data, items, upto, stopped))
}

/// The old owner stops, and then everything is copied.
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

/// Everything is copied while the old owner serves, then what was written meanwhile, again and again. It stops once
/// little is lacking.
struct CatchUp;

impl Migrate for CatchUp {
    fn may_stop(&self, data: &Data, copy: &Mark, awaited: bool) -> bool {
        awaited && (copy.round >= ROUNDS || lacks_little(data, copy, BRIEF))
    }

    fn next(&self, from: Source<'_>, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load> {
        all(from.data, copy, stopped, bytes)
    }
}

/// The new owner serves at once, and asks for a key that it lacks. The others come behind.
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

/// Everything is copied while the old owner serves, and each write goes to both, so that nothing has to be caught up.
struct DualWrite;

impl Migrate for DualWrite {
    fn may_stop(&self, data: &Data, copy: &Mark, awaited: bool) -> bool {
        CatchUp.may_stop(data, copy, awaited)
    }

    fn next(&self, from: Source<'_>, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load> {
        let is_sent =
            from.doubled.is_some_and(|first| copy.from >= first || is_next(copy.from, first));
        if !stopped && copy.round > 0 && copy.cursor.is_none() && is_sent {
            // There is nothing to add: it only asks how far the copy is.
            let (items, upto) = (Vec::new(), copy.clone());
            return Some(Load { items, upto, ending: None, whole: false });
        }
        all(from.data, copy, stopped, bytes)
    }

    fn doubles(&self) -> bool {
        true
    }
}

/// A snapshot, and behind it every write in order. Once the stream is nearly through, writes wait, and when nothing is
/// left of it the slot changes hands. Redis 8 and Dragonfly move slots so.
struct AtomicSlot;

impl Migrate for AtomicSlot {
    fn may_stop(&self, data: &Data, copy: &Mark, awaited: bool) -> bool {
        // Of an empty shard no piece ever comes.
        let lacks_nothing =
            |(items, upto): (Vec<Item>, Mark)| items.is_empty() && upto.covers(data);
        awaited && data.lacking(copy, 0).is_some_and(lacks_nothing)
    }

    fn next(&self, from: Source<'_>, copy: &Mark, stopped: bool, bytes: u64) -> Option<Load> {
        let streamed = from.stream.and_then(|stream| stream.behind(copy, bytes));
        // A leader that has just been elected has no stream. It makes a snapshot of what was written since.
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

/// Which way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[repr(u8)]
pub enum Way {
    /// Stop, copy, serve.
    #[default]
    StopCopy = 0,
    /// Copy ahead, catch up, switch.
    CatchUp = 1,
    /// Serve, and fetch what is asked for.
    OnDemand = 2,
    /// Copy ahead, and write to both.
    DualWrite = 3,
    /// Snapshot, stream, and hand over.
    AtomicSlot = 4,
}

/// All of them, with the word that the language has for each and what it does.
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
    /// The word for it.
    #[must_use]
    pub fn word(self) -> &'static str {
        WAYS.iter().find(|(way, ..)| *way == self).map_or("", |(_, word, _)| word)
    }

    /// What it does.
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
