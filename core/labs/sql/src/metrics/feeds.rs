//! The lag of change feeds, including those of asynchronous indexes.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::number::Number;
use shardlab_base::{Duration, Time};
use shardlab_sql::metadata::{FeedPosition, Metadata};
use shardlab_sql::shard::Change;
use shardlab_sql::txn::Timestamp;

#[derive(Clone, Debug, Default)]
pub(super) struct FeedLag {
    feeds: BTreeMap<String, Backlog>,
    /// The peak up to the last change of a cursor; `None` until a feed exists.
    peak: Option<Duration>,
}

#[derive(Clone, Debug)]
struct Backlog {
    table: String,
    cursor: Timestamp,
    /// Unconsumed commits and when a shard applied them, both ascending. A commit that is applied
    /// after one with a higher timestamp is left out, because it can never be the oldest.
    commits: VecDeque<(Timestamp, Time)>,
}

impl FeedLag {
    /// `changes` are the writes of one commit on one shard.
    pub(super) fn on_changes(&mut self, changes: &[Rc<Change>], at: Time) {
        for Backlog { table, cursor, commits } in self.feeds.values_mut() {
            let newest = commits.back().map_or(*cursor, |(timestamp, _)| *timestamp);
            let change =
                changes.iter().find(|it| *it.table == **table && it.images().next().is_some());
            commits.extend(change.filter(|it| it.timestamp > newest).map(|it| (it.timestamp, at)));
        }
    }

    pub(super) fn on_metadata(&mut self, metadata: &Metadata, at: Time) {
        self.peak = self.peak.max(self.lag(at));
        let mut old = core::mem::take(&mut self.feeds);
        for FeedPosition { name, table, cursor } in metadata.feeds() {
            let mut commits = old.remove(name).map(|it| it.commits).unwrap_or_default();
            while commits.pop_front_if(|(timestamp, _)| *timestamp <= cursor).is_some() {}
            self.feeds.insert(name.into(), Backlog { table: table.into(), cursor, commits });
        }
    }

    fn lag(&self, now: Time) -> Option<Duration> {
        let oldest = self.feeds.values().map(|it| it.commits.front().map_or(now, |(_, at)| *at));
        oldest.min().map(|at| now.since(at))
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
