//! Parses the options of a scenario's `database` statement, such as
//! `like mysql repeatable-read, x = 10, y = 20` (a model of MySQL with two named rows) or
//! `100 rows = 10, 32 clients transfer` (rows `r1` to `r100` of value 10, and a transfer workload).

use crate::system::level::{self, DatabaseProduct, PRODUCTS};
use crate::system::message::NamedRow;
use crate::system::workload::{MAX_CLIENTS, TxnWorkload};
use alloc::format;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::quantity::{Quantity, Unit};
use shardlab_base::text::reader::{ParseResult, Reader, parse_range};
use shardlab_isolation::{DeadlockPolicy, IsolationLevel};
use shardlab_raft as raft;

/// Limit on the rows of a database, apart from those that a workload inserts.
pub const MAX_ROWS: usize = 500;
/// Limit on rows declared as `x = 10`. It is below `MAX_ROWS` because the UI lists each of them.
pub const MAX_NAMED_ROWS: usize = 64;

const MAX_REPLICAS: u64 = 9;
/// Maximum length of a row or savepoint name.
pub(crate) const MAX_NAME_BYTES: usize = 24;
const ELECTION_TIMEOUT_MICROS: core::ops::RangeInclusive<i64> = 10_000..=60_000_000;

/// A database as its `database` statement declares it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spec {
    /// The real database whose isolation behavior is modeled.
    pub product: DatabaseProduct,
    /// The default isolation level.
    pub level: IsolationLevel,
    /// The level as the scenario named it, if it did. Its meaning depends on the product, which may
    /// be named later, as in `serializable, like mysql`.
    level_keyword: Option<&'static str>,
    /// The initial rows.
    pub rows: Vec<NamedRow>,
    /// How many of the `rows` were declared one by one, as in `x = 10`.
    named_row_count: usize,
    pub workload: Option<TxnWorkload>,
    pub replicas: u32,
    /// Bounds of the randomized Raft election timeout.
    pub election_timeout: raft::ElectionTimeout,
    pub deadlock_policy: DeadlockPolicy,
    /// Timestamps come from a hybrid logical clock instead of a central timestamp oracle.
    pub hybrid_clock: bool,
}

impl Default for Spec {
    fn default() -> Self {
        let product = DatabaseProduct::default();
        Self {
            product,
            level: product.default_level(),
            level_keyword: None,
            rows: Vec::new(),
            named_row_count: 0,
            workload: None,
            replicas: 1,
            deadlock_policy: DeadlockPolicy::Detect,
            hybrid_clock: false,
            election_timeout: raft::Config::default().election_timeout,
        }
    }
}

impl Spec {
    /// Parses `like PRODUCT`, a level, or both.
    fn parse_isolation(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if reader.accept("like") {
            let Some(token) = reader.next_token() else {
                return reader.expected_next("a database product such as `mysql`");
            };
            let name = if token.raw == "postgresql" { "postgres" } else { token.raw };
            let Some((product, _)) = PRODUCTS.iter().find(|(_, doc)| doc.keyword == name) else {
                let keywords: Vec<KeywordDoc> = PRODUCTS.iter().map(|(_, entry)| *entry).collect();
                return reader.fail_unknown_keyword("database product", token, &keywords);
            };
            self.product = *product;
            self.level = product.default_level();
            if reader.peek().is_none_or(|next| next.raw == ",") {
                return self.resolve_level(reader);
            }
        }
        self.level_keyword = Some(level::parse(reader)?);
        // If the product is still to come, its `like` option resolves the level.
        let is_product_named_later = reader.line().tokens[reader.position()..]
            .windows(2)
            .any(|pair| pair[0].raw == "like" && pair[1].raw != "=");
        if is_product_named_later { Ok(()) } else { self.resolve_level(reader) }
    }

    /// Selects the product's level of the name that the scenario gave, if it gave one.
    fn resolve_level(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let Some(keyword) = self.level_keyword else { return Ok(()) };
        match self.product.level(keyword) {
            Some(level) => self.level = level,
            None => {
                let product_name = self.product.keyword();
                return reader.fail(format!(
                    "`{product_name}` does not support isolation level `{keyword}`"
                ));
            }
        }
        Ok(())
    }

    /// Parses `deadlocks wound-wait`, `timestamps hybrid`, or an isolation level.
    fn parse_concurrency_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if reader.accept("deadlocks") {
            self.deadlock_policy = match reader.word("`detect`, `wound-wait` or `wait-die`")? {
                "detect" => DeadlockPolicy::Detect,
                "wound-wait" => DeadlockPolicy::WoundWait,
                "wait-die" => DeadlockPolicy::WaitDie,
                keyword => {
                    return reader.fail_not_one_of(keyword, &["detect", "wound-wait", "wait-die"]);
                }
            };
        } else if reader.accept("timestamps") {
            self.hybrid_clock = match reader.word("`oracle` or `hybrid`")? {
                "oracle" => false,
                "hybrid" => true,
                keyword => return reader.fail_not_one_of(keyword, &["oracle", "hybrid"]),
            };
        } else {
            self.parse_isolation(reader)?;
        }
        Ok(())
    }

    /// Parses one of the statement's comma-separated options.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if reader.peek_text().starts_with(|letter: char| letter.is_ascii_digit()) {
            return self.parse_option_with_count(reader);
        }
        // Rows go before keywords, because a row may be named like an option.
        if reader.peek_second().is_some_and(|token| token.raw == "=") {
            return self.parse_named_row(reader);
        }
        if let Some(workload) = &mut self.workload
            && workload.parse_option(reader)?
        {
            return Ok(());
        }
        if reader.accept("election") {
            return self.parse_election_timeout(reader);
        }
        if let keyword @ ("zipf" | "backoff") = reader.peek_text() {
            reader.next_token();
            return reader
                .fail(format!("`{keyword}` must follow a workload such as `8 clients add`"));
        }
        self.parse_concurrency_option(reader)
    }

    /// Parses `x = 10`.
    fn parse_named_row(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let name = parse_row_name(reader)?;
        reader.accept("=");
        let value = parse_value(reader)?;
        if self.named_row_count == MAX_NAMED_ROWS {
            return reader.fail(format!("a database can have at most {MAX_NAMED_ROWS} named rows"));
        }
        self.named_row_count += 1;
        self.check_room_for(1, reader)?;
        self.add_row(name, value, reader)
    }

    fn check_room_for(&self, row_count: usize, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if self.rows.len() + row_count > MAX_ROWS {
            return reader.fail(format!("a database can have at most {MAX_ROWS} rows"));
        }
        Ok(())
    }

    fn add_row(
        &mut self,
        name: Arc<str>,
        value: i64,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<()> {
        if self.rows.iter().any(|row| row.name == name) {
            return reader.fail(format!("duplicate row `{name}`"));
        }
        self.rows.push(NamedRow { name, value });
        Ok(())
    }

    fn parse_election_timeout(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let text = reader.word("an election timeout range such as `300ms..600ms`")?;
        // A time quantity is in millionths of a second, that is, microseconds.
        let to_duration = |amount: Quantity| {
            let is_valid =
                amount.unit == Unit::Time && ELECTION_TIMEOUT_MICROS.contains(&amount.millionths);
            is_valid.then_some(Duration(amount.millionths as u64))
        };
        let bounds =
            parse_range(text).and_then(|range| to_duration(range.low).zip(to_duration(range.high)));
        let Some((min, max)) = bounds.filter(|(low, high)| low <= high) else {
            return reader.expected("a duration range within `10ms..60s`");
        };
        self.election_timeout = raft::ElectionTimeout { min, max };
        Ok(())
    }

    /// Parses `100 rows = 10`, `32 clients increment` or `3 replicas`.
    fn parse_option_with_count(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if reader.peek_second().is_some_and(|token| matches!(token.raw, "replica" | "replicas")) {
            self.replicas = reader.count("a replica count", 1, MAX_REPLICAS)? as u32;
            reader.next_token();
            return Ok(());
        }
        if reader.peek_second().is_some_and(|token| matches!(token.raw, "client" | "clients")) {
            let clients = reader.count("a client count", 1, MAX_CLIENTS)? as u32;
            reader.next_token();
            if self.workload.is_some() {
                return reader.fail("a database can have only one workload".into());
            }
            self.workload = Some(TxnWorkload::parse(clients, reader)?);
            return Ok(());
        }
        let count = reader.count("a row count", 1, MAX_ROWS as u64)? as usize;
        if !reader.accept("rows") && !reader.accept("row") {
            return reader.expected_next("`rows`, `clients` or `replicas`");
        }
        let value = if reader.accept("=") { parse_value(reader)? } else { 0 };
        self.check_room_for(count, reader)?;
        for number in 1..=count {
            self.add_row(format!("r{number}").into(), value, reader)?;
        }
        Ok(())
    }
}

/// Words that cannot name a row, because a step such as `read all` would be ambiguous.
const RESERVED_NAMES: [&str; 5] = ["all", "value", "where", "for", "nothing"];

/// Parses a row name. Dots and parentheses are forbidden because metrics use them, as in
/// `last-read(t1.x)`.
pub fn parse_row_name(reader: &mut Reader<'_, '_>) -> ParseResult<Arc<str>> {
    let name = reader.text("a row name")?;
    if RESERVED_NAMES.contains(&name) {
        return reader.fail(format!("`{name}` is reserved and cannot be a row name"));
    }
    if name.is_empty() || name.len() > MAX_NAME_BYTES || name.contains(['.', '(', ')']) {
        return reader.expected(&format!(
            "a row name of 1 to {MAX_NAME_BYTES} bytes without dots or parentheses"
        ));
    }
    Ok(name.into())
}

/// Limit on absolute values, so that sums cannot overflow.
const MAX_VALUE: i64 = 1_000_000_000_000;

pub fn parse_value(reader: &mut Reader<'_, '_>) -> ParseResult<i64> {
    let text = reader.word("an integer")?;
    match text.parse::<i64>() {
        Ok(value) if (-MAX_VALUE..=MAX_VALUE).contains(&value) => Ok(value),
        _ => reader.fail(format!("expected an integer within ±{MAX_VALUE}, found `{text}`")),
    }
}
