//! The legs that a shard has applied recently. Only the checkers read them, to learn of writes
//! whose trace events were lost. The crate root defines the terms.
//!
//! Each leg has a *position*, which counts all legs that the shard applied before it. To bound its
//! size, the history is divided into three *generations* of consecutive legs, and drops the oldest
//! when a new one begins. The atomicity checker thus has a whole generation's time to copy what it
//! still needs from the oldest.
//!
//! For example, the generations start at positions 0, 40 and 90. When a new one begins at 130, legs
//! 0 to 39 are dropped, and the others keep their positions.

use super::wal::AppliedLeg;
use core::ops::Range;
use shardlab_base::cow_log::CowLog;
use shardlab_base::{Duration, Time};

// A generation ends once it has reached both this age and this size.
const GENERATION_AGE: Duration = Duration::seconds(10);
const GENERATION_LEGS: usize = 32;

/// The latest legs of one shard, in the order in which it applied them.
#[derive(Clone, Debug, Default)]
pub struct LegHistory {
    legs: CowLog<AppliedLeg>,
    /// The first position of each generation, oldest first.
    starts: [usize; 3],
    generation_began_at: Time,
}

impl LegHistory {
    /// The positions of the legs that have not been dropped.
    #[must_use]
    pub fn positions(&self) -> Range<usize> {
        self.starts[0]..self.starts[0] + self.legs.len()
    }

    /// The positions of the legs that will be dropped next.
    pub(crate) fn oldest_generation(&self) -> Range<usize> {
        self.starts[0]..self.starts[1]
    }

    pub(crate) fn get(&self, position: usize) -> Option<&AppliedLeg> {
        self.legs.get(position.checked_sub(self.starts[0])?)
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &AppliedLeg> {
        self.legs.iter_from(0)
    }

    pub(crate) fn push(&mut self, leg: AppliedLeg) {
        self.legs.push(leg);
    }

    /// Begins a new generation if one is due.
    pub(crate) fn advance_to(&mut self, now: Time) {
        let [oldest, middle, newest] = self.starts;
        let end = self.positions().end;
        if now.since(self.generation_began_at) >= GENERATION_AGE && end - newest >= GENERATION_LEGS
        {
            self.legs.drop_front(middle - oldest);
            self.starts = [middle, newest, end];
            self.generation_began_at = now;
        }
    }
}
