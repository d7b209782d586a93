//! Measures the lag of change feeds, including those of asynchronous indexes.
//!
//! A feed's cursor is a logical timestamp, which says nothing about time. This module therefore
//! queues each commit with the time at which a shard applied it, and removes it when the cursor
//! passes. The lag is the age of the oldest commit in any queue. For example, if commits at 1 s and
//! 2 s are both consumed at 5 s, the lag peaks at 4 s.

use alloc::collections::BTreeMap;
use alloc::string::String;
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::Number;
use shardlab_base::{Duration, Time};
use shardlab_sql::metadata::{FeedPosition, Metadata};
use shardlab_sql::shard::SharedChange;
use shardlab_sql::txn::Timestamp;

/// The unconsumed commits of each change feed, by the feed's name.
#[derive(Clone, Debug, Default)]
pub(super) struct FeedLag {
    feeds: BTreeMap<String, Backlog>,
    /// The peak up to the last change of a cursor; `None` until a feed exists.
    peak: Option<Duration>,
    /// Whether any feed has ever had a commit to consume. Until then, a lag of zero proves nothing.
    pub(super) has_samples: bool,
}

#[derive(Clone, Debug)]
struct Backlog {
    table: String,
    cursor: Timestamp,
    /// Unconsumed commits, ascending in both timestamp and time. A commit that is applied after one
    /// with a higher timestamp is left out, because it can never be the oldest.
    commits: CowLog<Commit>,
}

#[derive(Clone, Copy, Debug)]
struct Commit {
    timestamp: Timestamp,
    applied_at: Time,
}

impl FeedLag {
    /// `changes` are the writes of one commit on one shard.
    pub(super) fn on_changes(&mut self, changes: &[SharedChange], at: Time) {
        for Backlog { table, cursor, commits } in self.feeds.values_mut() {
            let newest = commits.last().map_or(*cursor, |commit| commit.timestamp);
            let change = changes
                .iter()
                .find(|change| *change.table == **table && change.images().next().is_some());
            if let Some(change) = change.filter(|change| change.timestamp > newest) {
                commits.push(Commit { timestamp: change.timestamp, applied_at: at });
                self.has_samples = true;
            }
        }
    }

    /// Takes over the feeds and cursors of newly committed metadata.
    pub(super) fn on_metadata(&mut self, metadata: &Metadata, at: Time) {
        self.peak = self.peak.max(self.lag(at));
        let mut old = core::mem::take(&mut self.feeds);
        for FeedPosition { name, table, cursor } in metadata.feeds() {
            let mut commits = old.remove(name).map_or_default(|backlog| backlog.commits);
            let consumed =
                commits.iter_from(0).take_while(|commit| commit.timestamp <= cursor).count();
            commits.drop_front(consumed);
            self.feeds.insert(name.into(), Backlog { table: table.into(), cursor, commits });
        }
    }

    /// The current lag; `None` if there is no feed.
    fn lag(&self, now: Time) -> Option<Duration> {
        let oldest_commit =
            |backlog: &Backlog| backlog.commits.get(0).map_or(now, |commit| commit.applied_at);
        let oldest = self.feeds.values().map(oldest_commit).min()?;
        Some(now.since(oldest))
    }

    pub(super) fn get(&self, keyword: &str, now: Time) -> Option<Number> {
        let lag = match keyword {
            "feed-lag" => self.peak.max(self.lag(now)),
            "feed-lag-now" => self.lag(now),
            _ => None,
        };
        lag.map(|lag| Number::time(lag.0))
    }
}
