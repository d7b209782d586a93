//! Atomicity checker for two-key transactions. Tracks locks independently of splits and migrations.
//!
//! Once a primary commits, its secondary must commit at the same timestamp before any request or
//! snapshot observes that key. The history and snapshot checkers cover other read anomalies.

use crate::app::Happened;
use crate::data::{Fate, Lock, Stamp};
use crate::store::Stepped;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_runtime::client::Outcome;
use shardlab_storage::Key;

/// Commit timestamp and trace event.
type Due = (Stamp, u32);

#[derive(Clone, Debug, Default)]
pub(super) struct Pairs {
    open: Vec<(Rc<Lock>, Option<Due>)>,
    /// First violation and its trace events.
    pub(super) wrong: Option<(Rc<str>, [u32; 2])>,
}

impl Pairs {
    pub(super) fn applied(&mut self, what: &Happened, seq: u32) {
        match what {
            Happened::Stepped(it) => self.stepped(it, seq),
            Happened::Read(read) => {
                self.passed(&|key, at| at <= read.at && read.covers(key), "a snapshot lacks", seq);
            }
            Happened::Done {
                again: false,
                outcome: Outcome::Found(item) | Outcome::Written(item),
                ..
            } => self.passed(&|key, _| *key == item.key, "a call has missed", seq),
            _ => {}
        }
    }

    pub(super) fn due(&self) -> usize {
        self.open.iter().filter(|(_, due)| due.is_some()).count()
    }

    /// Reports a violation if `predicate` matches the unwritten secondary of a committed primary.
    fn passed(&mut self, is_it: &dyn Fn(&Key, Stamp) -> bool, what: &str, seq: u32) {
        for (lock, due) in &self.open {
            if let Some((_, before)) = due.filter(|(at, _)| is_it(&lock.key, *at)) {
                let (key, primary) = (lock.key.text(), lock.primary.text());
                let why = format!(
                    "{primary} and {key} were committed together, and {what} the write of {key}"
                );
                self.wrong.get_or_insert((why.into(), [before, seq]));
            }
        }
    }

    fn stepped(&mut self, it: &Stepped, seq: u32) {
        let (pair, key) = ((it.call.client, it.call.op), &it.call.what.key);
        let place = self.open.iter().position(|(lock, _)| lock.pair == pair);
        let is_whole = match (it.fate, &it.lock, place) {
            (Fate::Locked(_), Some(lock), _) if !lock.is_primary() => {
                return self.open.push((lock.clone(), None));
            }
            (Fate::Committed(at, _), Some(lock), Some(place)) if lock.is_primary() => {
                self.open[place].1.replace((at, seq)).is_none()
            }
            (Fate::Committed(at, _), Some(_), Some(place)) => {
                self.open.remove(place).1.is_some_and(|(due, _)| due == at)
            }
            (Fate::Committed(..), Some(_), None) => false,
            (Fate::RolledBack | Fate::Forgotten, _, Some(place))
                if self.open[place].0.key == *key =>
            {
                if self.open[place].1.is_some() {
                    self.passed(&|due, _| due == key, "its group has lost", seq);
                }
                self.open.remove(place);
                true
            }
            _ => true,
        };
        if !is_whole {
            let why = format!("{} was committed without the other key of its pair", key.text());
            self.wrong.get_or_insert((why.into(), [seq, seq]));
        }
    }
}
