//! Workload options: `32 clients increment for update, zipf 0.99, backoff 1ms..50ms`.

use alloc::format;
use alloc::string::String;
use shardlab_base::Duration;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ParseResult, Reader, range};
use shardlab_runtime::client::workload::KeyDistribution;

pub const MAX_CLIENTS: u64 = 500;
/// Beyond this limit, inserts become updates.
pub const MAX_INSERTS: usize = 1_500;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TxnKind {
    /// Client-side read-modify-write of one row.
    #[default]
    Increment,
    /// Server-side increment of one row.
    Add,
    /// Reads two rows and moves an amount between them.
    Transfer,
    Read,
    /// Reads up to 100 consecutive rows.
    Scan,
    /// Finds the minimum value of all rows.
    Min,
    Insert,
}

impl TxnKind {
    /// Includes the commit.
    #[must_use]
    pub fn statement_count(self) -> u32 {
        match self {
            Self::Add | Self::Read | Self::Scan | Self::Min | Self::Insert => 2,
            Self::Increment => 3,
            Self::Transfer => 5,
        }
    }
}

const INCREMENT: KeywordDoc = ("increment", "read a row, and write one more than was read");
const ADD: KeywordDoc = ("add", "have the database add one to a row, without reading it before");
const TRANSFER: KeywordDoc =
    ("transfer", "read two rows, and move an amount from one to the other");

pub const WORKLOADS: &[KeywordDoc] = &[
    INCREMENT,
    ADD,
    TRANSFER,
    ("sibench", "half of them look for the least value of all rows, the others add to one row"),
    ("ycsb", "a workload of YCSB, a to f, each operation as a transaction; a if none is named"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TxnWorkload {
    pub clients: u32,
    pub txn_kind: TxnKind,
    /// A second transaction kind and its share, in millionths.
    pub secondary: Option<(TxnKind, u32)>,
    pub for_update: bool,
    pub key_distribution: KeyDistribution,
    /// The exponent given in the scenario, in thousandths.
    pub zipf: Option<u32>,
    /// Initial and maximum bound of the retry delay.
    pub backoff: (Duration, Duration),
}

impl TxnWorkload {
    /// Parses the text after `N clients`.
    pub fn parse(clients: u32, reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let Some(token) = reader.next_token() else {
            return reader.fail(format!("What do they do? Such as: {clients} clients increment"));
        };
        let mut key_distribution = KeyDistribution::Uniform;
        let (txn_kind, secondary) = match token.raw {
            "increment" => (TxnKind::Increment, None),
            "add" => (TxnKind::Add, None),
            "transfer" => (TxnKind::Transfer, None),
            "sibench" => (TxnKind::Min, Some((TxnKind::Add, 500_000))),
            "ycsb" => {
                let is_named = !matches!(reader.peek_text(), "" | "," | "for");
                let word = if is_named { reader.word("a to f")? } else { "a" };
                key_distribution = if word == "d" {
                    KeyDistribution::Latest(990)
                } else {
                    KeyDistribution::Zipf(990)
                };
                match word {
                    "a" => (TxnKind::Read, Some((TxnKind::Add, 500_000))),
                    "b" => (TxnKind::Read, Some((TxnKind::Add, 50_000))),
                    "c" => (TxnKind::Read, None),
                    "d" => (TxnKind::Read, Some((TxnKind::Insert, 50_000))),
                    "e" => (TxnKind::Scan, Some((TxnKind::Insert, 50_000))),
                    "f" => (TxnKind::Read, Some((TxnKind::Increment, 500_000))),
                    _ => return reader.fail_not_one_of(word, &["a", "b", "c", "d", "e", "f"]),
                }
            }
            _ => return reader.unknown("work", token, WORKLOADS),
        };
        let for_update = reader.accept("for");
        if for_update && !reader.accept("update") {
            reader.next_token();
            return reader.fail(String::from("For what? Such as: increment for update"));
        }
        let backoff = (Duration::ZERO, Duration::ZERO);
        Ok(Self { clients, txn_kind, secondary, for_update, key_distribution, zipf: None, backoff })
    }

    /// Parses `zipf 0.99` or `backoff 1ms..50ms`. Returns false if neither follows.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<bool> {
        if reader.accept("zipf") {
            let exponent = reader.amount("an exponent, such as 0.99", Unit::Plain)? / 1_000;
            if exponent > 5_000 {
                return reader.fail(String::from("An exponent is at most 5."));
            }
            self.key_distribution = KeyDistribution::Zipf(exponent as u32);
            self.zipf = Some(exponent as u32);
            return Ok(true);
        }
        if !reader.accept("backoff") {
            return Ok(false);
        }
        let word = reader.word("how long a client pauses, such as 1ms..50ms")?;
        let span = |amount: shardlab_base::text::quantity::Quantity| {
            let is_valid =
                amount.unit == Unit::Time && (0..=60_000_000).contains(&amount.millionths);
            is_valid.then_some(Duration(amount.millionths as u64))
        };
        let bounds = range(word).and_then(|(low, high)| Some((span(low)?, span(high)?)));
        let Some(backoff) = bounds else {
            return reader
                .fail(format!("{word} is no range of times up to 60s, such as 1ms..50ms."));
        };
        self.backoff = backoff;
        Ok(true)
    }
}
