//! The tables, transactions and audits of each workload.
//!
//! A [`Workload`] supplies three things: the set-up statements, the transactions that clients run
//! (see `generator`), and the queries of an audit. An audit looks for rows that break a condition,
//! and reads totals. For example, after 10 transfers the bank must have counted 20 updates.
//!
//! The set-up of a built-in workload only adds what is missing, and each of its totals is zero on
//! fresh tables of any size. Such a workload can therefore be started again on the data that it
//! left. A user's own set-up must ensure this itself.
//!
//! The crate root defines *set-up*, *audit* and *totals*.

mod append;
mod bank;
mod generator;
mod smallbank;
mod templates;
mod tpcc;
mod tpcc_tables;
mod transaction;
mod ycsb;

pub(crate) use generator::Generator;
pub(crate) use templates::Distribution;
pub use templates::Templates;
pub use tpcc::Tpcc;
pub use ycsb::YcsbMix;

use crate::Total;
use crate::script::{Row, first_row, integer, join, text};
use alloc::{format, rc::Rc, string::String, vec, vec::Vec};
use shardlab_base::{number::pluralize, tagged};

/// YCSB's default skew of 0.99, in thousandths.
pub(crate) const YCSB_ZIPF_EXPONENT: u32 = 990;
/// The name of the condition, with which the description of a failed `final-audit` ends.
pub(crate) const FINAL_AUDIT: &str = "the workload's `final-audit`";
/// Keeps each set-up statement short.
const ROWS_PER_LOAD: u64 = 5_000;
/// Columns through which an UPDATE returns the version that it replaced, and audits count writes.
const VERSION_COLUMNS: &str =
    "version bigint default 0, previous bigint default 0, writes int default 0";

/// A built-in benchmark with its size, or the user's own SQL.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Workload {
    Tpcc(Tpcc),
    SmallBank { accounts: u64 },
    Ycsb { mix: YcsbMix, records: u64 },
    Bank { accounts: u64 },
    Append { lists: u64 },
    Templates(Templates),
}

tagged!(Workload {
    0 Tpcc(tpcc),
    1 SmallBank { accounts },
    2 Ycsb { mix, records },
    3 Bank { accounts },
    4 Append { lists },
    5 Templates(templates),
});

/// A [`WeightedKind`] of a built-in workload, in a form that a constant can hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct MixEntry {
    kind: &'static str,
    weight: u64,
}

/// A kind of request. Its share of the requests is its part of the sum of all weights.
#[derive(Debug)]
struct WeightedKind {
    kind: Rc<str>,
    weight: u64,
}

/// Which audit of a workload is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AuditRound {
    /// An audit during the traffic, numbered from 0. It may check only a part of the tables.
    Periodic(u64),
    /// The complete audit after the traffic.
    Final,
}

/// One query of an audit, and how to interpret its rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AuditQuery {
    /// Returns one row with the named totals.
    Totals(&'static [&'static str], String),
    /// Returns the rows that violate the named condition.
    Violations(&'static str, String),
}

impl AuditQuery {
    pub(crate) fn sql(&self) -> &str {
        let (Self::Totals(_, sql) | Self::Violations(_, sql)) = self;
        sql
    }

    /// Interprets the query's result: appends its totals, or describes the violation that
    /// it shows.
    pub(crate) fn read(&self, rows: &[Row], totals: &mut Vec<Total>) -> Result<(), String> {
        match (self, rows) {
            (Self::Totals(names, _), _) => {
                for (column, name) in names.iter().enumerate() {
                    let value = first_row(rows).and_then(|row| integer(row, column));
                    let value = value.map_err(|_| format!("an audit found no value for {name}"))?;
                    totals.push(Total { name, amount: value });
                }
                Ok(())
            }
            (Self::Violations(condition, _), [row, ..]) => {
                let row = join((0..row.len()).map(|column| text(row, column)), ", ");
                Err(format!("an audit found ({row}), which violates {condition}"))
            }
            (Self::Violations(..), []) => Ok(()),
        }
    }
}

impl Workload {
    /// A built-in workload of the default size.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            "tpcc" => {
                // The specification's remote shares of 1 % and 15 %, in millionths.
                Self::Tpcc(Tpcc { warehouses: 4, remote_lines: 10_000, remote_payments: 150_000 })
            }
            "smallbank" => Self::SmallBank { accounts: 1_000 },
            "bank" => Self::Bank { accounts: 100 },
            "append" => Self::Append { lists: 8 },
            _ => Self::Ycsb { mix: YcsbMix::named(name)?, records: 1_000 },
        })
    }

    /// The names of the templates, which metrics take as subjects.
    #[must_use]
    pub fn template_names(&self) -> Vec<&str> {
        if let Self::Templates(templates) = self { templates.names() } else { Vec::new() }
    }

    /// The kinds of request that a `mix` may name.
    pub(crate) fn request_kinds(&self) -> Vec<&str> {
        let mix = match self {
            Self::Tpcc(_) => tpcc::MIX,
            Self::SmallBank { .. } => smallbank::MIX,
            Self::Bank { .. } => bank::MIX,
            Self::Append { .. } => append::MIX,
            Self::Ycsb { mix, .. } => return mix.request_kinds().to_vec(),
            Self::Templates(templates) => return templates.names(),
        };
        mix.iter().map(|entry| entry.kind).collect()
    }

    /// The number of keys among which `keys` and `hot-key` choose, if there is a fixed set.
    pub(crate) fn key_count(&self) -> Option<u64> {
        match self {
            Self::Tpcc(tpcc) => Some(tpcc.warehouses),
            Self::SmallBank { accounts } | Self::Bank { accounts } => Some(*accounts),
            Self::Ycsb { mix, records } => (!mix.prefers_newest()).then_some(*records),
            Self::Append { .. } | Self::Templates(_) => None,
        }
    }

    /// The name of the workload's set of tables. Workloads with the same name share them.
    pub(crate) fn dataset(&self) -> &'static str {
        match self {
            Self::Tpcc(_) => "tpcc",
            Self::SmallBank { .. } => "smallbank",
            Self::Ycsb { .. } => "ycsb",
            Self::Bank { .. } => "bank",
            Self::Append { .. } => "append",
            Self::Templates(_) => "templates",
        }
    }

    /// The dataset of the built-in workload that has a table of this name.
    pub(crate) fn dataset_of_table(table: &str) -> Option<&'static str> {
        Some(match table {
            "warehouse" | "district" | "customer" | "history" | "new_order" | "orders"
            | "order_line" | "item" | "stock" => "tpcc",
            "account_names" | "savings" | "checking" => "smallbank",
            "usertable" => "ycsb",
            "bank" => "bank",
            "lists" => "append",
            _ => return None,
        })
    }

    pub(crate) fn is_built_in(&self) -> bool {
        !matches!(self, Self::Templates(_))
    }

    /// Whether a request of this kind consists of several transactions, and so can be half done.
    pub(crate) fn commits_in_parts(&self, kind: &str) -> bool {
        matches!(self, Self::Templates(templates) if templates.commits_in_parts(kind))
    }

    /// Whether this is a workload of templates, at least one of which is meant to change rows.
    #[must_use]
    pub fn has_writing_template(&self) -> bool {
        matches!(self, Self::Templates(templates) if templates.has_write())
    }

    pub(crate) fn summary(&self) -> String {
        let (name, size, noun) = match self {
            Self::Tpcc(tpcc) => ("tpcc", tpcc.warehouses, "warehouse"),
            Self::SmallBank { accounts } => ("smallbank", *accounts, "account"),
            Self::Ycsb { mix, records } => (mix.name, *records, "record"),
            Self::Bank { accounts } => ("bank", *accounts, "account"),
            Self::Append { lists } => ("append", *lists, "list"),
            Self::Templates(templates) => return pluralize(templates.mix().len(), "SQL template"),
        };
        format!("{name}, {}", pluralize(size, noun))
    }

    /// The statements that create and load the tables.
    #[must_use]
    pub fn setup(&self, shard_count: u32) -> Vec<String> {
        match self {
            Self::Tpcc(tpcc) => tpcc_tables::setup(tpcc.warehouses, shard_count.into()),
            Self::SmallBank { accounts } => smallbank::setup(*accounts),
            Self::Ycsb { records, .. } => ycsb::setup(*records),
            Self::Bank { accounts } => bank::setup(*accounts),
            Self::Append { .. } => vec![append::SETUP.into()],
            Self::Templates(templates) => templates.setup.clone(),
        }
    }

    /// The queries of one audit. The list is empty if the workload has nothing to check.
    pub(crate) fn audit(&self, round: AuditRound) -> Vec<AuditQuery> {
        match self {
            Self::Tpcc(tpcc) => tpcc_tables::audit(tpcc.warehouses, round),
            Self::SmallBank { accounts } => vec![smallbank::audit(*accounts)],
            Self::Ycsb { records, .. } => vec![ycsb::audit(*records)],
            Self::Bank { accounts } => vec![bank::audit(*accounts)],
            Self::Append { .. } => vec![append::audit()],
            Self::Templates(templates) => templates.audit(round == AuditRound::Final),
        }
    }
}

/// Creates a table with `count` rows. `values` are expressions of the row number `i`.
fn create_and_load(table: &str, columns: &str, values: &str, count: u64) -> Vec<String> {
    let mut statements = vec![format!("create table if not exists {table} ({columns})")];
    // Without the WHERE, ON CONFLICT could be read as the condition of a join.
    statements.extend(batches(count, ROWS_PER_LOAD).map(|series| {
        format!(
            "insert into {table} select {values} from {series} as i \
             where true on conflict do nothing"
        )
    }));
    statements
}

/// Calls of `generate_series` that together cover `1..=count`.
fn batches(count: u64, size: u64) -> impl Iterator<Item = String> {
    (1..=count)
        .step_by(size as usize)
        .map(move |first| format!("generate_series({first}, {})", count.min(first + size - 1)))
}

/// The assignments to `VERSION_COLUMNS` in an UPDATE by transaction `id`.
fn set_version(id: u64) -> String {
    format!("previous = version, version = {id}, writes = writes + 1")
}

/// An aggregate that counts how many of the keys `1..=count` are absent.
fn count_missing(key: &str, count: u64) -> String {
    format!("{count} - count(case when {key} <= {count} then 1 end)")
}

/// A uniform number in `1..=count` other than `excluded`: it lies 1 to `count - 1` steps further
/// on, wrapping around. If `count` is 1, there is no other, and the result is 1.
fn other_than(rng: &mut shardlab_base::Rng, excluded: u64, count: u64) -> u64 {
    (excluded + rng.below(count - 1)) % count + 1
}
