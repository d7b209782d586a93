//! Workload options: `32 clients increment for update, zipf 0.99, backoff 1ms..50ms`.

use alloc::format;
use alloc::string::String;
use shardlab_base::Span;
use shardlab_base::text::Entry;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{Read, Reader, range};
use shardlab_runtime::client::workload::Choice;

pub const CLIENTS_MAX: u64 = 500;
/// Beyond this limit, inserts become updates.
pub const INSERTS_MAX: usize = 1_500;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Deal {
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
    Least,
    Insert,
}

impl Deal {
    /// Includes the commit.
    #[must_use]
    pub fn steps(self) -> u32 {
        match self {
            Self::Add | Self::Read | Self::Scan | Self::Least | Self::Insert => 2,
            Self::Increment => 3,
            Self::Transfer => 5,
        }
    }
}

const INCREMENT: Entry = ("increment", "read a row, and write one more than was read");
const ADD: Entry = ("add", "have the database add one to a row, without reading it before");
const TRANSFER: Entry = ("transfer", "read two rows, and move an amount from one to the other");

pub const DEALS: &[Entry] = &[
    INCREMENT,
    ADD,
    TRANSFER,
    ("sibench", "half of them look for the least value of all rows, the others add to one row"),
    ("ycsb", "a workload of YCSB, a to f, each operation as a transaction; a if none is named"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Load {
    pub clients: u32,
    pub deal: Deal,
    /// A second transaction kind and its share, in millionths.
    pub other: Option<(Deal, u32)>,
    pub locks: bool,
    pub choice: Choice,
    /// The exponent given in the scenario, in thousandths.
    pub zipf: Option<u32>,
    /// Initial and maximum bound of the retry delay.
    pub backoff: (Span, Span),
}

impl Load {
    /// Parses the text after `N clients`.
    pub fn read(clients: u32, reader: &mut Reader<'_, '_>) -> Read<Self> {
        let Some(token) = reader.take() else {
            return reader.refuse(format!("What do they do? Such as: {clients} clients increment"));
        };
        let mut choice = Choice::Uniform;
        let (deal, other) = match token.raw {
            "increment" => (Deal::Increment, None),
            "add" => (Deal::Add, None),
            "transfer" => (Deal::Transfer, None),
            "sibench" => (Deal::Least, Some((Deal::Add, 500_000))),
            "ycsb" => {
                let is_named = !matches!(reader.ahead(), "" | "," | "for");
                let word = if is_named { reader.word("a to f")? } else { "a" };
                choice = if word == "d" { Choice::Latest(990) } else { Choice::Zipf(990) };
                match word {
                    "a" => (Deal::Read, Some((Deal::Add, 500_000))),
                    "b" => (Deal::Read, Some((Deal::Add, 50_000))),
                    "c" => (Deal::Read, None),
                    "d" => (Deal::Read, Some((Deal::Insert, 50_000))),
                    "e" => (Deal::Scan, Some((Deal::Insert, 50_000))),
                    "f" => (Deal::Read, Some((Deal::Increment, 500_000))),
                    _ => return reader.neither(word, &["a", "b", "c", "d", "e", "f"]),
                }
            }
            _ => return reader.unknown("work", token, DEALS),
        };
        let locks = reader.accept("for");
        if locks && !reader.accept("update") {
            reader.take();
            return reader.refuse(String::from("For what? Such as: increment for update"));
        }
        let backoff = (Span::ZERO, Span::ZERO);
        Ok(Self { clients, deal, other, locks, choice, zipf: None, backoff })
    }

    /// Parses `zipf 0.99` or `backoff 1ms..50ms`. Returns false if neither follows.
    pub fn option(&mut self, reader: &mut Reader<'_, '_>) -> Read<bool> {
        if reader.accept("zipf") {
            let exponent = reader.amount("an exponent, such as 0.99", Unit::Plain)? / 1_000;
            if exponent > 5_000 {
                return reader.refuse(String::from("An exponent is at most 5."));
            }
            self.choice = Choice::Zipf(exponent as u32);
            self.zipf = Some(exponent as u32);
            return Ok(true);
        }
        if !reader.accept("backoff") {
            return Ok(false);
        }
        let word = reader.word("how long a client pauses, such as 1ms..50ms")?;
        let span = |amount: shardlab_base::text::quantity::Quantity| {
            let fits = amount.unit == Unit::Time && (0..=60_000_000).contains(&amount.millionths);
            fits.then_some(Span(amount.millionths as u64))
        };
        let both = range(word).and_then(|(low, high)| Some((span(low)?, span(high)?)));
        let Some(backoff) = both else {
            return reader
                .refuse(format!("{word} is no range of times up to 60s, such as 1ms..50ms."));
        };
        self.backoff = backoff;
        Ok(true)
    }
}
