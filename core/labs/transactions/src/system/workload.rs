//! Describes a generated workload and parses its options, such as
//! `32 clients increment for update, zipf 0.99, backoff 1ms..50ms`. `spec.rs` calls the parser, and
//! `clients.rs` runs the workload. YCSB and SIBENCH are standard benchmarks whose mixes of
//! transactions are imitated here.

use crate::language::spec::MAX_ROWS;
use shardlab_base::Duration;
use shardlab_base::hash::tagged;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::quantity::{Quantity, Unit};
use shardlab_base::text::reader::{ParseResult, Reader, parse_range};
use shardlab_runtime::client::Backoff;
use shardlab_runtime::client::workload::KeyDistribution;

pub const MAX_CLIENTS: u64 = 500;
/// Limit on the rows that a workload inserts. Further inserts increment an existing row instead.
pub const MAX_INSERTS: usize = 1_500;
/// YCSB's default Zipf exponent, 0.99.
const YCSB_ZIPF_THOUSANDTHS: u32 = 990;
const MAX_ZIPF_THOUSANDTHS: u64 = 5_000;
const MAX_BACKOFF_MICROS: i64 = 60_000_000;
/// One percent, in millionths.
const PERCENT: u32 = 10_000;

/// The transactions that workload clients can run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TxnKind {
    /// Client-side read-modify-write of one row.
    #[default]
    Increment,
    /// Server-side increment of one row.
    Add,
    /// Reads two rows and moves an amount between them.
    Transfer,
    /// Reads one row.
    Read,
    /// Reads up to 100 consecutive rows.
    Scan,
    /// Finds the minimum value of all rows.
    Min,
    /// Inserts one new row.
    Insert,
}

tagged!(TxnKind { 0 Increment, 1 Add, 2 Transfer, 3 Read, 4 Scan, 5 Min, 6 Insert });

impl TxnKind {
    /// The number of statements in such a transaction, including the commit.
    #[must_use]
    pub fn statement_count(self) -> u32 {
        match self {
            Self::Add | Self::Read | Self::Scan | Self::Min | Self::Insert => 2,
            Self::Increment => 3,
            Self::Transfer => 5,
        }
    }
}

const INCREMENT: KeywordDoc =
    KeywordDoc::new("increment", "read a row, then write back its value plus one");
const ADD: KeywordDoc = KeywordDoc::new("add", "increment a row in a single update statement");
const TRANSFER: KeywordDoc =
    KeywordDoc::new("transfer", "read two rows and move an amount between them");

/// The keywords that can follow `N clients`, with their help texts.
pub const WORKLOADS: &[KeywordDoc] = &[
    INCREMENT,
    ADD,
    TRANSFER,
    KeywordDoc::new(
        "sibench",
        "SIBENCH, where half of the transactions scan for the minimum value and half \
     update one row",
    ),
    KeywordDoc::new(
        "ycsb",
        "a YCSB workload from a to f (default a), with one transaction per operation",
    ),
];

/// A second kind of transaction that a workload mixes in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SecondaryKind {
    pub kind: TxnKind,
    /// The share of transactions that are of this kind, in parts per million.
    pub share_ppm: u32,
}

/// The kinds of transaction in a workload, and their shares.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct TxnMix {
    pub txn_kind: TxnKind,
    /// `None` if all transactions are of `txn_kind`.
    pub secondary_kind: Option<SecondaryKind>,
    /// Whether reads lock their rows, as with `SELECT ... FOR UPDATE`.
    pub for_update: bool,
}

/// The clients of a workload, and the transactions that they generate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TxnWorkload {
    pub clients: u32,
    pub mix: TxnMix,
    /// If set, the clients use only this many of the initial rows, counted from the first.
    pub active_rows: Option<u32>,
    pub key_distribution: KeyDistribution,
    /// The exponent of an explicit `zipf` option, kept for the UI. Clients use `key_distribution`.
    pub zipf_thousandths: Option<u32>,
    /// The random delay before an aborted transaction is retried.
    pub backoff: Backoff,
}

impl TxnWorkload {
    /// Parses the text after `N clients`.
    pub fn parse(clients: u32, reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let mut change = WorkloadChange::default();
        change.parse_mix(reader)?;
        Ok(Self {
            clients,
            mix: change.mix.unwrap_or_default(),
            active_rows: None,
            key_distribution: change.key_distribution.unwrap_or(KeyDistribution::Uniform),
            zipf_thousandths: None,
            backoff: Backoff::default(),
        })
    }

    /// Parses `zipf 0.99` or `backoff 1ms..50ms`. Returns false if neither follows.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<bool> {
        if reader.accept("zipf") {
            let exponent = parse_zipf_thousandths(reader)?;
            self.key_distribution = KeyDistribution::Zipf(exponent);
            self.zipf_thousandths = Some(exponent);
            return Ok(true);
        }
        if !reader.accept("backoff") {
            return Ok(false);
        }
        let text = reader.word("a backoff range such as `1ms..50ms`")?;
        // A time quantity is in millionths of a second, that is, microseconds.
        let to_duration = |amount: Quantity| {
            let is_valid =
                amount.unit == Unit::Time && (0..=MAX_BACKOFF_MICROS).contains(&amount.millionths);
            is_valid.then_some(Duration(amount.millionths as u64))
        };
        let bounds =
            parse_range(text).and_then(|range| to_duration(range.low).zip(to_duration(range.high)));
        let Some((initial, max)) = bounds else {
            return reader.expected("a duration range within `0s..60s`");
        };
        self.backoff = Backoff { initial, max };
        Ok(true)
    }
}

fn parse_zipf_thousandths(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    // Convert from millionths to thousandths.
    let exponent =
        reader.quantity_millionths("a Zipf exponent such as `0.99`", Unit::Unitless)? / 1_000;
    if exponent > MAX_ZIPF_THOUSANDTHS {
        return reader.expected("a Zipf exponent of at most 5");
    }
    Ok(exponent as u32)
}

/// A command such as `change-workload transfer, zipf 1.2, 8 rows`. Omitted settings are kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkloadChange {
    pub mix: Option<TxnMix>,
    pub key_distribution: Option<KeyDistribution>,
    pub active_rows: Option<u32>,
}

impl WorkloadChange {
    /// Parses the text after `change-workload`.
    pub fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let mut change = Self::default();
        loop {
            if reader.accept("zipf") {
                change.key_distribution =
                    Some(KeyDistribution::Zipf(parse_zipf_thousandths(reader)?));
            } else if reader.peek_second().is_some_and(|noun| matches!(noun.raw, "row" | "rows")) {
                change.active_rows = Some(reader.count("a row count", 1, MAX_ROWS as u64)? as u32);
                reader.next_token();
            } else if WORKLOADS.iter().any(|doc| doc.keyword == reader.peek_text()) {
                change.parse_mix(reader)?;
            } else {
                return reader.expected_next("a setting such as `add`, `zipf 1.2` or `8 rows`");
            }
            if !reader.accept(",") {
                return Ok(change);
            }
        }
    }

    /// Parses `transfer for update` or `ycsb b`. A YCSB workload also sets the key distribution.
    fn parse_mix(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let Some(token) = reader.next_token() else {
            return reader.expected_next("a workload such as `increment`");
        };
        let mixed_with =
            |kind, percent: u32| Some(SecondaryKind { kind, share_ppm: percent * PERCENT });
        let (txn_kind, secondary_kind) = match token.raw {
            "increment" => (TxnKind::Increment, None),
            "add" => (TxnKind::Add, None),
            "transfer" => (TxnKind::Transfer, None),
            "sibench" => (TxnKind::Min, mixed_with(TxnKind::Add, 50)),
            "ycsb" => {
                let has_letter = !matches!(reader.peek_text(), "" | "," | "for");
                let letter =
                    if has_letter { reader.word("a YCSB workload from `a` to `f`")? } else { "a" };
                self.key_distribution = Some(if letter == "d" {
                    // Workload D favors the most recently inserted rows.
                    KeyDistribution::Latest(YCSB_ZIPF_THOUSANDTHS)
                } else {
                    KeyDistribution::Zipf(YCSB_ZIPF_THOUSANDTHS)
                });
                match letter {
                    "a" => (TxnKind::Read, mixed_with(TxnKind::Add, 50)),
                    "b" => (TxnKind::Read, mixed_with(TxnKind::Add, 5)),
                    "c" => (TxnKind::Read, None),
                    "d" => (TxnKind::Read, mixed_with(TxnKind::Insert, 5)),
                    "e" => (TxnKind::Scan, mixed_with(TxnKind::Insert, 5)),
                    "f" => (TxnKind::Read, mixed_with(TxnKind::Increment, 50)),
                    _ => return reader.fail_not_one_of(letter, &["a", "b", "c", "d", "e", "f"]),
                }
            }
            _ => return reader.fail_unknown_keyword("workload", token, WORKLOADS),
        };
        let for_update = reader.accept("for");
        if for_update && !reader.accept("update") {
            return reader.expected_next("`update`");
        }
        self.mix = Some(TxnMix { txn_kind, secondary_kind, for_update });
        Ok(())
    }

    /// Overwrites the settings of `workload` that this change names.
    pub fn apply(&self, workload: &mut TxnWorkload) {
        workload.mix = self.mix.unwrap_or(workload.mix);
        workload.active_rows = self.active_rows.or(workload.active_rows);
        workload.key_distribution = self.key_distribution.unwrap_or(workload.key_distribution);
        // The newest rows may not exist, since an insert can abort. Only reads tolerate that.
        if let KeyDistribution::Latest(exponent) = workload.key_distribution
            && workload.mix.txn_kind != TxnKind::Read
        {
            workload.key_distribution = KeyDistribution::Zipf(exponent);
        }
        if let Some(KeyDistribution::Zipf(exponent)) = self.key_distribution {
            workload.zipf_thousandths = Some(exponent);
        }
    }
}
