//! Lock and transaction counters.

use crate::app::Happened;
use crate::configuration::Reason;
use crate::data::{Fate, Lock};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::Number;

const WORDS: [&str; 6] =
    ["committed-pairs", "locks-met", "locks-forward", "locks-back", "locks-cut", "locks-moved"];

#[derive(Clone, Debug, Default)]
pub struct Locks {
    /// Locks neither committed nor rolled back.
    pub open: Vec<Rc<Lock>>,
    pub set: u64,
    counts: [u64; WORDS.len()],
}

impl Locks {
    #[must_use]
    pub fn committed(&self) -> u64 {
        self.counts[0]
    }

    pub(super) fn fold(&mut self, what: &Happened) {
        let [pairs, met, forward, back, cut, moved] = &mut self.counts;
        match what {
            Happened::Stepped(it) => {
                let Some(lock) = &it.lock else { return };
                self.open.retain(|other| other != lock);
                match it.fate {
                    Fate::Locked(_) => {
                        self.open.push(lock.clone());
                        self.set += 1;
                    }
                    Fate::Committed(..) if lock.is_primary() => *pairs += 1,
                    Fate::Committed(..) => *forward += u64::from(it.resolves()),
                    Fate::RolledBack | Fate::Forgotten => *back += 1,
                }
            }
            Happened::Locked(_) => *met += 1,
            Happened::Adopted(it) => {
                if let Reason::Split(_, new, _) = it.configuration.reason
                    && it.started.contains(&new)
                {
                    let is_behind = |lock: &&Rc<Lock>| it.configuration.shard(&lock.key) == new;
                    *cut += self.open.iter().filter(is_behind).count() as u64;
                }
            }
            Happened::Installed(it) => *moved += it.data.locks().len() as u64,
            _ => {}
        }
    }

    /// Sums a counter over clusters; `None` if none ever held a lock.
    pub(super) fn number(word: &str, each: &mut dyn Iterator<Item = &Self>) -> Option<Number> {
        let at = WORDS.iter().position(|it| *it == word)?;
        let counts = each.filter(|it| it.set > 0).map(|it| it.counts[at]);
        counts.reduce(|sum, one| sum + one).map(Number::count)
    }
}
