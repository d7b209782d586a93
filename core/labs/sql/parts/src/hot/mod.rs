//! Hot keys: detecting them, salting their counters, and copying their rows to every shard.
//!
//! Sharding spreads keys, but all requests for one key still reach one shard. A key is *hot* if it
//! gets many times the requests of the others, as a viral post does. `detect` reports such keys.
//! `salt` spreads a key's increments over several rows, its *sub-keys*, which reads add up. `copy`
//! spreads its reads by keeping a copy of the row on every shard.
//!
//! `salt` and `copy` keep their data in a *side table*, such as `posts_salts` or `posts_copies`,
//! next to the *base table* `posts`. A key's rows there are its *side rows*. To *switch* a key is
//! to start using the side table for it under traffic.
//!
//! - `router` intercepts the statements on a node, and `statement` classifies them. `request`
//!   answers those on the base table, and `unrecognized` those that the node's catalog does not
//!   connect with it.
//! - `detector` finds the hot keys, and `switch` moves them to the side table.
//! - `salt` and `copy` generate the SQL of those two parts, and a `job` runs it.
//! - `schema_change` keeps the side table usable when the base table is altered.
//! - `observer` passes each `event` and commit to the checkers in the `check_` modules.
//! - `keywords` describes the three commands.

mod check_copies;
mod check_counters;
mod check_detection;
mod check_repeats;
mod copy;
mod detector;
mod event;
mod job;
mod keywords;
mod observer;
mod request;
mod router;
mod salt;
mod schema_change;
mod statement;
mod switch;
mod unrecognized;

pub(super) use keywords::{COPY, DETECT, SALT};
pub(super) use salt::salted_counter;
pub(super) use statement::row_count;
pub use statement::shard_key;

use super::{Deployment, Observer, Part, PartContext, PartKind, PartSpec};
use crate::{ClusterOptions, Impact, ImpactKind, unhandled_option};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_base::text::{ParseResult, Reader};
use shardlab_sql::catalog::{Catalog, Table};

/// Follows the name of a table in that of the side table with its sub-keys.
pub(super) const SALT_TABLE_SUFFIX: &str = "_salts";
/// The largest number of sub-keys per salted key.
const MAX_WAYS: u64 = 256;
/// The most keys that one part salts or copies.
const MAX_HOT_KEYS: usize = 32;
const DEFAULT_WAYS: u64 = 8;
const DEFAULT_THRESHOLD: u64 = 5;
const DEFAULT_WINDOW: Duration = Duration::millis(250);

/// The three hot key parts, which share one implementation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Only reports the hot keys.
    Detect,
    /// Spreads the increments of a hot key over sub-keys.
    Salt,
    /// Serves the reads of a hot key from a copy on every shard.
    Copy,
}

impl Mode {
    fn kind(self) -> &'static PartKind {
        match self {
            Self::Detect => &DETECT,
            Self::Salt => &SALT,
            Self::Copy => &COPY,
        }
    }

    /// The name of the table that holds the sub-keys or copies of `table`. Detection needs none.
    pub fn side_table(self, table: &str) -> Option<String> {
        match self {
            Self::Detect => None,
            Self::Salt => Some(format!("{table}{SALT_TABLE_SUFFIX}")),
            Self::Copy => Some(format!("{table}_copies")),
        }
    }

    /// The reason why the part cannot work on this table. `counter` is the column to salt, if
    /// known.
    pub fn obstacle(self, table: &Table, counter: Option<&str>) -> Option<String> {
        let key = match table.sharding.columns[..] {
            [key] if !table.is_reference() => key,
            _ => return Some("the table must be sharded by one column".into()),
        };
        match self {
            Self::Detect => None,
            _ if !table.is_unique_column(key) => Some("the shard key must be unique".into()),
            // The router recognizes a change of the key only by an assignment to its column.
            _ if table.columns[key].generated.is_some() => {
                Some("a generated shard key could change unnoticed".into())
            }
            _ if table.foreign_keys.iter().any(statement::cascades) => {
                Some("a foreign key action could change its rows unnoticed".into())
            }
            Self::Salt => salt::counter_obstacle(table, counter?),
            Self::Copy => None,
        }
    }
}

/// The settings of a `detect`, `salt` or `copy` command.
#[derive(Debug)]
struct HotSpec {
    mode: Mode,
    table: Rc<str>,
    /// The keys that the scenario declares hot. Empty if the detector chooses the keys.
    keys: Vec<String>,
    /// A key is hot at this multiple of the other keys' mean request count.
    threshold: u64,
    /// The period over which the detector counts requests.
    window: Duration,
    /// The number of sub-keys per salted key.
    ways: u64,
    /// The column to salt, or `None` for the first one to be incremented.
    counter: Option<String>,
}

impl HotSpec {
    /// Whether the detector chooses the hot keys, because the scenario has named none.
    fn detects_keys(&self) -> bool {
        self.keys.is_empty()
    }

    /// The harm of salting the column `counter` while `other` is deployed.
    fn counter_conflict(&self, counter: &str, other: &Deployment) -> Option<&'static str> {
        let is_expiry_column =
            other.name == self.table && other.footprint().age_column == Some(counter);
        is_expiry_column.then_some("rows cannot expire by a column that is spread over sub-keys")
    }

    fn parse(
        mode: Mode,
        table: Rc<str>,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<Rc<dyn PartSpec>> {
        let mut spec = Self {
            mode,
            table,
            keys: Vec::new(),
            threshold: DEFAULT_THRESHOLD,
            window: DEFAULT_WINDOW,
            ways: DEFAULT_WAYS,
            counter: None,
        };
        let options = Vec::from_iter(mode.kind().options.iter().map(|option| option.keyword));
        while reader.accept(",") {
            match reader.one_of(&options)? {
                "ways" => spec.ways = reader.count("a number of sub-keys", 2, MAX_WAYS)?,
                "counter" => spec.counter = Some(reader.text("a column")?.into()),
                "threshold" => spec.threshold = parse_threshold(reader)?,
                "window" => spec.window = reader.duration("a detection window")?,
                "key" => spec.keys.push(parse_key(reader)?),
                other => return unhandled_option(other, reader),
            }
            if !(Duration::millis(10)..=Duration::seconds(60)).contains(&spec.window) {
                return reader.expected("a window from 10ms to 60s");
            }
            if spec.keys.len() > MAX_HOT_KEYS {
                return reader.fail(format!("expected at most {MAX_HOT_KEYS} keys"));
            }
        }
        Ok(Rc::new(spec))
    }
}

fn parse_threshold(reader: &mut Reader<'_, '_>) -> ParseResult<u64> {
    let Ok(multiple @ 2..=10_000) = reader.peek_text().trim_end_matches('x').parse::<u64>() else {
        return reader.expected_next("a whole multiple of the mean, from `2x` to `10000x`");
    };
    reader.next_token();
    Ok(multiple)
}

/// Reads a value of the shard key as text, which may be an integer, a word or a quoted string.
fn parse_key(reader: &mut Reader<'_, '_>) -> ParseResult<String> {
    let text = reader.peek_text();
    if text.parse::<i64>().is_err() {
        return reader.text("a shard key value").map(String::from);
    }
    reader.next_token();
    Ok(text.into())
}

impl PartSpec for HotSpec {
    fn misconfiguration(&self, _: &ClusterOptions) -> Option<String> {
        None
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        self.counter_conflict(self.counter.as_deref()?, other)
    }

    fn is_blocked_by(&self, impact: &Impact, catalog: &Catalog) -> bool {
        use ImpactKind::{Drop, Recompute, RemovePartition, Rename, Shift};
        if self.mode == Mode::Detect || impact.relation != *self.table {
            return false;
        }
        let Some(column) = &impact.column else {
            return matches!(impact.kind, Drop | Rename | RemovePartition);
        };
        let Some(table) = catalog.table(&self.table) else { return false };
        let Some(position) = table.column_position(column) else { return false };
        if table.sharding.columns.contains(&position) {
            return !impact.kind.only_restricts_writes();
        }
        if self.mode == Mode::Copy {
            return matches!(impact.kind, Recompute | Shift);
        }
        let may_be_counter = match &self.counter {
            Some(counter) => counter == column,
            None => table.columns[position].data_type.is_integer(),
        };
        may_be_counter && impact.kind != Shift
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        // Only `clients` detects keys, but every node must allow for sub-keys and copies, and
        // report the statements that the detector does not see.
        Some(Box::new(router::Router::start(self, cx)))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(observer::HotObserver::new(self))
    }
}
