//! Database options: `like mysql repeatable-read, x = 10, y = 20`, or `100 rows = 10, 32 clients
//! transfer`.

use super::level::{self, BOOKS, Book};
use super::load::{CLIENTS_MAX, Load};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::Span;
use shardlab_base::text::Entry;
use shardlab_base::text::quantity::{Quantity, Unit};
use shardlab_base::text::reader::{Read, Reader, range};
use shardlab_isolation::{Deadlocks, Level};
use shardlab_raft as raft;

pub const ROWS_MAX: usize = 500;
/// Limit on individually named rows, which are all displayed.
pub const NAMED_MAX: usize = 64;

const REPLICAS_MAX: u64 = 9;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Spec {
    pub book: Book,
    /// The default isolation level.
    pub level: Level,
    /// Initial rows.
    pub rows: Vec<(Arc<str>, i64)>,
    pub load: Option<Load>,
    pub replicas: u32,
    pub election: (Span, Span),
    pub deadlocks: Deadlocks,
    /// Timestamps come from a hybrid logical clock instead of an oracle.
    pub hybrid: bool,
}

impl Default for Spec {
    fn default() -> Self {
        let book = Book::default();
        Self {
            book,
            level: book.usual(),
            rows: Vec::new(),
            load: None,
            replicas: 1,
            deadlocks: Deadlocks::Detect,
            hybrid: false,
            election: raft::Config::default().election,
        }
    }
}

impl Spec {
    /// Parses `like PRODUCT`, a level, or both.
    fn rules(&mut self, reader: &mut Reader<'_, '_>) -> Read<()> {
        if reader.accept("like") {
            let Some(token) = reader.take() else {
                return reader
                    .refuse(String::from("Like what? Such as: like mysql repeatable-read"));
            };
            let said = if token.raw == "postgresql" { "postgres" } else { token.raw };
            let Some((book, _)) = BOOKS.iter().find(|(_, (word, _))| *word == said) else {
                let words: Vec<Entry> = BOOKS.iter().map(|(_, entry)| *entry).collect();
                return reader.unknown("database", token, &words);
            };
            (self.book, self.level) = (*book, book.usual());
            if reader.peek().is_none_or(|next| next.raw == ",") {
                return Ok(());
            }
        }
        let word = level::read(reader)?;
        match self.book.level(word) {
            Some(level) => self.level = level,
            None => {
                let product = self.book.word();
                return reader.refuse(format!("There is no level {word} in {product}."));
            }
        }
        Ok(())
    }

    /// Parses `deadlocks wound-wait`, `timestamps hybrid`, or an isolation level.
    fn choice(&mut self, reader: &mut Reader<'_, '_>) -> Read<()> {
        if reader.accept("deadlocks") {
            self.deadlocks = match reader.word("detect, wound-wait or wait-die")? {
                "detect" => Deadlocks::Detect,
                "wound-wait" => Deadlocks::WoundWait,
                "wait-die" => Deadlocks::WaitDie,
                word => return reader.neither(word, &["detect", "wound-wait", "wait-die"]),
            };
        } else if reader.accept("timestamps") {
            self.hybrid = match reader.word("oracle or hybrid")? {
                "oracle" => false,
                "hybrid" => true,
                word => return reader.neither(word, &["oracle", "hybrid"]),
            };
        } else {
            self.rules(reader)?;
        }
        Ok(())
    }

    pub fn option(&mut self, reader: &mut Reader<'_, '_>) -> Read<()> {
        if reader.ahead().starts_with(|letter: char| letter.is_ascii_digit()) {
            return self.many(reader);
        }
        if let Some(load) = &mut self.load
            && load.option(reader)?
        {
            return Ok(());
        }
        if reader.accept("election") {
            return self.wait(reader);
        }
        let is_row = reader.peek_second().is_some_and(|token| token.raw == "=");
        if !is_row {
            return self.choice(reader);
        }
        let name = name(reader)?;
        reader.accept("=");
        let value = number(reader)?;
        if self.rows.iter().any(|(other, _)| *other == name) {
            return reader.refuse(format!("There is a row {name} already."));
        }
        if self.rows.len() == NAMED_MAX {
            return reader.refuse(format!("A database has at most {NAMED_MAX} rows by name."));
        }
        self.rows.push((name, value));
        Ok(())
    }

    fn wait(&mut self, reader: &mut Reader<'_, '_>) -> Read<()> {
        let word = reader.word("how long a machine waits, such as 300ms..600ms")?;
        let span = |amount: Quantity| {
            let fits =
                amount.unit == Unit::Time && (10_000..=60_000_000).contains(&amount.millionths);
            fits.then_some(Span(amount.millionths as u64))
        };
        let both = range(word).and_then(|(low, high)| Some((span(low)?, span(high)?)));
        let Some(both) = both.filter(|(low, high)| low <= high) else {
            return reader.refuse(format!(
                "{word} is no range of times from 10ms to 60s, such as 300ms..600ms."
            ));
        };
        self.election = both;
        Ok(())
    }

    /// Parses `100 rows = 10`, `32 clients increment` or `3 replicas`.
    fn many(&mut self, reader: &mut Reader<'_, '_>) -> Read<()> {
        if reader.peek_second().is_some_and(|token| matches!(token.raw, "replica" | "replicas")) {
            self.replicas = reader.count("a number of replicas", 1, REPLICAS_MAX)? as u32;
            reader.take();
            return Ok(());
        }
        if reader.peek_second().is_some_and(|token| matches!(token.raw, "client" | "clients")) {
            let clients = reader.count("a number of clients", 1, CLIENTS_MAX)? as u32;
            reader.take();
            self.load = Some(Load::read(clients, reader)?);
            return Ok(());
        }
        let count = reader.count("a number of rows", 1, ROWS_MAX as u64)? as usize;
        if !reader.accept("rows") && !reader.accept("row") {
            reader.take();
            return reader
                .refuse(String::from("What of? Such as: 100 rows = 10, 32 clients increment"));
        }
        let value = if reader.accept("=") { number(reader)? } else { 0 };
        if self.rows.len() + count > ROWS_MAX {
            return reader.refuse(format!("A database has at most {ROWS_MAX} rows here."));
        }
        for at in 1..=count {
            let name: Arc<str> = format!("r{at}").into();
            if self.rows.iter().any(|(other, _)| *other == name) {
                return reader.refuse(format!("There is a row {name} already."));
            }
            self.rows.push((name, value));
        }
        Ok(())
    }
}

const KEPT: [&str; 5] = ["all", "value", "where", "for", "nothing"];

pub fn name(reader: &mut Reader<'_, '_>) -> Read<Arc<str>> {
    let name = reader.text("the name of a row, such as x")?;
    if KEPT.contains(&name) {
        return reader.refuse(format!("A row cannot be called {name}."));
    }
    if name.is_empty() || name.len() > 24 || name.contains(['.', '(', ')']) {
        let message = "The name of a row has 1 to 24 letters, and no dots or brackets.";
        return reader.refuse(String::from(message));
    }
    Ok(name.into())
}

/// Limit on absolute values, so that sums cannot overflow.
const VALUE_MAX: i64 = 1_000_000_000_000;

pub fn number(reader: &mut Reader<'_, '_>) -> Read<i64> {
    let word = reader.word("a whole number")?;
    match word.parse::<i64>() {
        Ok(value) if value.abs() <= VALUE_MAX => Ok(value),
        _ => reader.refuse(format!("{word} is no whole number, such as 10, or it is too large.")),
    }
}
