//! Snapshot reads: the newest version of each key at or below a timestamp.

use super::key::{Timestamp, decode, seek};
use crate::disk::{Answer, Cost, Entry, Key, Op};
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct Reading {
    pub(super) ticket: u32,
    pub(super) at: Timestamp,
    pub(super) cost: Cost,
    /// `None` for a point read.
    count: Option<u32>,
    /// The first key whose version is not known yet.
    next: Key,
    found: Vec<Entry>,
}

impl Reading {
    pub(super) fn new(ticket: u32, next: Key, count: Option<u32>, at: Timestamp) -> Self {
        Self { ticket, at, cost: Cost::default(), count, next, found: Vec::new() }
    }

    pub(super) fn op(&self) -> Op {
        Op::Scan(seek(self.next, self.at), self.count.unwrap_or(1))
    }

    /// Consumes scanned entries; returns the response once complete.
    pub(super) fn take(&mut self, entries: &[Entry], cost: Cost) -> Option<Answer> {
        self.cost.looked += cost.looked;
        self.cost.fetched += cost.fetched;
        let mut versions = entries.iter().map(decode);
        let Some(count) = self.count.map(|it| it as usize) else {
            return Some(Answer::Found(
                versions.next().filter(|it| it.key == self.next && it.len.is_some()),
            ));
        };
        for version in versions {
            if version.key >= self.next {
                let is_seen = version.seq <= self.at;
                self.next = version.key + Key::from(is_seen);
                self.found.extend(Some(version).filter(|it| is_seen && it.len.is_some()));
            }
        }
        self.found.truncate(count);
        let is_done = self.found.len() == count || entries.len() < count;
        is_done.then(|| Answer::Scanned(core::mem::take(&mut self.found)))
    }
}
