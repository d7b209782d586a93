//! Tells the lab's checker which old schemas the observers of backups may still read.
//!
//! A backup is compared with the tables under each catalog that was current while it was taken.
//! The checker normally forgets a replaced catalog after a minute, which may be too early. It
//! therefore keeps all catalogs since the start of the oldest backup that has yet to be checked.
//! For example, a backup from 10 s to 12 s holds them back for about two minutes, by when its
//! observer has reached a final verdict.

use super::Event;
use crate::pruning::{IN_DOUBT_RETENTION, RETENTION};
use crate::{PartId, Payload};
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::EventMeta;

/// One attempt at a backup, which is running or has completed.
#[derive(Clone, Debug)]
struct Attempt {
    part: PartId,
    worker: NodeId,
    started_at: Time,
    completed_at: Option<Time>,
}

/// The periods of the backups whose observers may not have reached a final verdict.
#[derive(Clone, Debug, Default)]
pub struct BackupPeriods {
    /// In the order of their starts.
    attempts: Vec<Attempt>,
}

impl BackupPeriods {
    /// Follows an event of any part.
    pub fn on_event(&mut self, meta: EventMeta, part: PartId, event: &dyn Payload) {
        let is_running = |attempt: &Attempt| attempt.part == part && attempt.completed_at.is_none();
        match event.get::<Event>() {
            Some(Event::Started) => {
                self.attempts.retain(|attempt| !is_running(attempt));
                self.attempts.push(Attempt {
                    part,
                    worker: meta.node,
                    started_at: meta.at,
                    completed_at: None,
                });
            }
            Some(Event::Abandoned) => self.attempts.retain(|attempt| !is_running(attempt)),
            Some(Event::Completed(..)) => {
                if let Some(index) = self.attempts.iter().position(is_running) {
                    self.attempts[index].completed_at = Some(meta.at);
                }
            }
            Some(Event::Copied { .. }) | None => {}
        }
    }

    /// Forgets the backups that have been checked, and the attempts that a crash has ended.
    pub fn prune(&mut self, now: Time, is_up: impl Fn(NodeId) -> bool) {
        self.attempts.retain(|attempt| match attempt.completed_at {
            // The observer waits for at most `IN_DOUBT_RETENTION`, and then for its next pruning.
            Some(completed_at) => now.since(completed_at) < IN_DOUBT_RETENTION + RETENTION,
            None => is_up(attempt.worker),
        });
    }

    /// The time since which all catalogs must be kept, if any backup needs them.
    #[must_use]
    pub fn oldest_start(&self) -> Option<Time> {
        self.attempts.first().map(|attempt| attempt.started_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Duration;

    #[test]
    fn a_backup_holds_catalogs_until_it_is_checked_or_its_worker_crashes() {
        let meta = EventMeta { at: Time(5), seq: 0, node: NodeId::WORLD };
        let (mut periods, end) = (BackupPeriods::default(), meta.at + Duration::seconds(600));
        periods.on_event(meta, PartId(0), &Event::Started);
        periods.prune(end, |_| true);

        let mut crashed = periods.clone();
        crashed.prune(end, |_| false);
        assert_eq!(crashed.oldest_start(), None);

        periods.attempts[0].completed_at = Some(end);
        periods.prune(end + IN_DOUBT_RETENTION, |_| false);
        assert_eq!(periods.oldest_start(), Some(meta.at));
        periods.prune(end + IN_DOUBT_RETENTION + RETENTION, |_| true);
        assert_eq!(periods.oldest_start(), None);
    }
}
