//! Parser of the `workload` command.
//!
//! The command is an optional built-in workload followed by options in any order. Most options do
//! not begin with a keyword, so their first two tokens decide what they are:
//!
//! ```text
//! 200/s                       a rate
//! 16 clients                  a count
//! 80% reads "select ..."      a template, whose share and name are optional
//! k zipf of 1000              a parameter and its distribution
//! isolation serializable      an option with a keyword
//! ```

use super::change::{HotKey, Setting, WorkloadChange};
use crate::keywords::{DISTRIBUTIONS, OPTIONS, WORKLOADS};
use crate::workloads::{Distribution, YCSB_ZIPF_EXPONENT};
use crate::{Isolation, Templates, Tpcc, TrafficSpec, Workload, read_sql};
use alloc::collections::BTreeMap;
use alloc::{format, string::String, vec::Vec};
use shardlab_base::Time;
use shardlab_base::text::{ParseResult, Reader, TokenKind, Unit, parse_quantity};

const MILLION: u64 = 1_000_000;
const MAX_CLIENTS: u64 = 1_024;
const MAX_BACKLOG: u64 = 100;
const MAX_RATE: u64 = 100_000;
const MAX_WAREHOUSES: u64 = 128;
const MAX_ROWS: u64 = 100_000;
const MAX_COUNT: u64 = 1_000_000_000;
/// In thousandths.
const MAX_ZIPF_EXPONENT: u64 = 4_000;
const COUNTED_NOUNS: [&str; 6] =
    ["clients", "transactions", "warehouses", "accounts", "records", "lists"];

impl TrafficSpec {
    /// Parses the text after `workload`. Returns `None` for `workload off`.
    pub fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Option<Self>> {
        if reader.accept("off") {
            return Ok(None);
        }
        let named = Workload::named(reader.peek_text());
        if named.is_some() {
            reader.next_token();
        }
        let mut spec = Self::new(named.unwrap_or(Workload::Templates(Templates::default())));
        while reader.peek().is_some() {
            if !reader.accept(",") {
                spec.parse_option(reader)?;
            }
        }
        if let Workload::Templates(templates) = &mut spec.workload {
            templates.finish().or_else(|message| reader.fail(message))?;
        }
        if spec.check.is_some()
            && matches!(spec.workload, Workload::Tpcc(_) | Workload::Templates(_))
        {
            return reader
                .fail("`check` needs a history, which this workload does not record".into());
        }
        spec.check_overrides().or_else(|message| reader.fail(message))?;
        Ok(Some(spec))
    }

    fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if reader.peek().is_some_and(|token| token.kind == TokenKind::Quoted) {
            return self.parse_template(reader, /* share */ None);
        }
        // A template or a parameter may have the name of an override.
        if self.workload.is_built_in()
            && let Some(setting) = parse_override(reader)?
        {
            self.set(setting);
            return Ok(());
        }
        let second = reader.peek_second().map_or("", |token| token.raw);
        // Old links may have templates with the names of these two options.
        let first = reader.peek_text();
        let is_option = !matches!(first, "steady" | "backlog")
            && OPTIONS.iter().any(|doc| doc.keyword == first);
        let unit = parse_quantity(reader.peek_text()).map(|quantity| quantity.unit);
        match (unit, second) {
            (Some(Unit::Fraction), _) | (Some(_), "%") => {
                let share = reader.fraction("a share")?;
                self.parse_template(reader, Some(share))
            }
            (Some(Unit::Rate), _) | (Some(_), "/s") => {
                self.rate_millionths = Some(parse_rate(reader)?);
                Ok(())
            }
            (Some(Unit::Time), _) => reader.expected_next("`for` before a duration"),
            (Some(_), noun) => self.parse_count(reader, noun),
            // A word before quoted SQL is a template's name, unless it is an option such as
            // `setup`.
            (None, _) if second.starts_with('"') && !is_option => {
                self.parse_template(reader, /* share */ None)
            }
            (None, _) if DISTRIBUTIONS.iter().any(|doc| doc.keyword == second) => {
                self.parse_parameter(reader)
            }
            (None, _) => self.parse_keyword_option(reader),
        }
    }

    /// Parses an option such as `16 clients`, whose second token is `noun`.
    fn parse_count(&mut self, reader: &mut Reader<'_, '_>, noun: &str) -> ParseResult<()> {
        let singular = noun.trim_suffix('s');
        let mut count = |low, high| reader.count(&format!("a number of {singular}s"), low, high);
        match (singular, &mut self.workload) {
            ("client", _) => self.clients = count(1, MAX_CLIENTS)? as u32,
            ("transaction", _) => self.max_requests = Some(count(1, MAX_COUNT)?),
            ("warehouse", Workload::Tpcc(tpcc)) => tpcc.warehouses = count(1, MAX_WAREHOUSES)?,
            ("account", Workload::Bank { accounts } | Workload::SmallBank { accounts }) => {
                *accounts = count(2, MAX_ROWS)?;
            }
            ("record", Workload::Ycsb { records, .. }) => *records = count(1, MAX_ROWS)?,
            ("list", Workload::Append { lists }) => *lists = count(1, MAX_ROWS)?,
            // The noun is either unknown, which `one_of` reports, or belongs to another workload.
            _ => {
                reader.next_token();
                reader.one_of(&COUNTED_NOUNS)?;
                let workload = self.workload.summary();
                return reader
                    .fail(format!("`{noun}` does not apply to this workload ({workload})"));
            }
        }
        reader.next_token();
        Ok(())
    }

    fn parse_keyword_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let Some(token) = reader.next_token() else { return Ok(()) };
        match token.raw {
            "isolation" => self.isolation = parse_level(reader)?,
            "steady" => self.overrides.is_steady = true,
            "backlog" => {
                let backlog = reader.count("a number of requests", 0, MAX_BACKLOG)?;
                self.overrides.backlog = Some(backlog as usize);
            }
            "check" => self.check = Some(parse_level(reader)?),
            "for" => self.duration = Some(reader.duration("a duration")?),
            "remote-lines" => self.tpcc(reader)?.remote_lines = reader.fraction("a share")?,
            "remote-payments" => self.tpcc(reader)?.remote_payments = reader.fraction("a share")?,
            "from" => self.start = Some(Time::ZERO + reader.duration("a start time")?),
            "audit" | "final-audit" => {
                let sql = read_sql(reader)?;
                let is_final = token.raw == "final-audit";
                self.templates(reader)?
                    .add_audit(&sql, is_final)
                    .or_else(|message| reader.fail(message))?;
            }
            "setup" => {
                let sql = read_sql(reader)?;
                self.templates(reader)?.add_setup(&sql).or_else(|message| reader.fail(message))?;
            }
            word if COUNTED_NOUNS.contains(&word) => {
                return reader.fail(format!("the number comes first, as in `8 {word}`"));
            }
            word if Workload::named(word).is_some() => {
                return reader.fail(format!("`{word}` must directly follow `workload`"));
            }
            _ => {
                return reader.fail_unknown_keyword(
                    "workload or option",
                    token,
                    &[WORKLOADS, OPTIONS].concat(),
                );
            }
        }
        Ok(())
    }

    /// Parses an optional name and quoted SQL. `share` is the template's share of the requests, in
    /// millionths.
    fn parse_template(
        &mut self,
        reader: &mut Reader<'_, '_>,
        share: Option<u32>,
    ) -> ParseResult<()> {
        let is_named = reader.peek().is_some_and(|token| token.kind == TokenKind::Word);
        let name = if is_named { Some(reader.word("a template name")?) } else { None };
        let sql = read_sql(reader)?;
        self.templates(reader)?.add(name, share, &sql).or_else(|message| reader.fail(message))
    }

    fn parse_parameter(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let name = reader.word("a parameter name")?;
        let templates = self.templates(reader)?;
        templates.define(name, parse_distribution(reader)?).or_else(|message| reader.fail(message))
    }

    /// The user's templates; an error if the workload is a built-in one.
    fn templates(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<&mut Templates> {
        match &mut self.workload {
            Workload::Templates(templates) => Ok(templates),
            _ => reader.fail("a built-in workload takes neither SQL nor parameters".into()),
        }
    }

    fn tpcc(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<&mut Tpcc> {
        match &mut self.workload {
            Workload::Tpcc(tpcc) => Ok(tpcc),
            _ => reader.fail("only `tpcc` has remote warehouses".into()),
        }
    }
}

impl WorkloadChange {
    /// Parses the text after `change-workload`.
    pub fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let tokens = &reader.line().tokens[reader.position()..];
        let words: Vec<&str> = tokens.iter().map(|token| token.raw).collect();
        let mut settings = Vec::from([parse_setting(reader)?]);
        while reader.peek().is_some() {
            reader.accept(",");
            settings.push(parse_setting(reader)?);
        }
        Ok(Self { settings, text: words.join(" ").replace(" ,", ",") })
    }
}

fn parse_setting(reader: &mut Reader<'_, '_>) -> ParseResult<Setting> {
    if let Some(setting) = parse_override(reader)? {
        return Ok(setting);
    }
    let first = reader.peek_text();
    let second = reader.peek_second().map_or("", |token| token.raw);
    if first.ends_with("/s") || second == "/s" {
        Ok(Setting::Rate(Some(parse_rate(reader)?)))
    } else if matches!(second, "client" | "clients") && parse_quantity(first).is_some() {
        let count = reader.count("a number of clients", 1, MAX_CLIENTS)?;
        reader.next_token();
        Ok(Setting::Clients(count as u32))
    } else if DISTRIBUTIONS.iter().any(|doc| doc.keyword == second) {
        let name = reader.word("a parameter name")?;
        Ok(Setting::Parameter(name.into(), parse_distribution(reader)?))
    } else if let Some(Workload::Ycsb { mix, .. }) = Workload::named(first)
        && !mix.prefers_newest()
    {
        reader.next_token();
        Ok(Setting::Mix(mix.shares()))
    } else {
        reader.expected_next(
            "a rate, `closed`, a number of clients, `mix`, `keys`, `hot-key` or a parameter \
             (any other change needs a new `workload`)",
        )
    }
}

/// Parses an option of `OVERRIDES`, if one follows.
fn parse_override(reader: &mut Reader<'_, '_>) -> ParseResult<Option<Setting>> {
    let setting = if reader.accept("closed") {
        Setting::Rate(None)
    } else if reader.accept("mix") {
        Setting::Mix(parse_mix(reader)?)
    } else if reader.accept("keys") {
        let is_uniform = reader.one_of(&["uniform", "zipf"])? == "uniform";
        Setting::Keys(match parse_quantity(reader.peek_text()) {
            _ if is_uniform => 0,
            Some(_) => parse_exponent(reader)?,
            None => YCSB_ZIPF_EXPONENT,
        })
    } else if reader.accept("hot-key") {
        let key = reader.count("a key", 1, MAX_ROWS)?;
        reader.accept("gets");
        Setting::HotKey(Some(HotKey { key, share: reader.fraction("the hot key's share")? }))
    } else if reader.accept("no") {
        reader.one_of(&["hot-key"])?;
        Setting::HotKey(None)
    } else {
        return Ok(None);
    };
    Ok(Some(setting))
}

/// Parses `80% read 20% update` into shares in millionths.
fn parse_mix(reader: &mut Reader<'_, '_>) -> ParseResult<BTreeMap<String, u32>> {
    let mut shares: BTreeMap<String, u32> = BTreeMap::new();
    while shares.is_empty() || reader.peek_text().ends_with('%') {
        let share = reader.fraction("a share")?;
        let kind = reader.word("a kind of request")?;
        if shares.insert(kind.into(), share).is_some() {
            return reader.fail(format!("`{kind}` is in the mix twice"));
        }
    }
    if shares.values().copied().map(u64::from).sum::<u64>() != MILLION {
        return reader.fail("the shares of a mix must add up to 100%".into());
    }
    Ok(shares)
}

/// Parses a Zipf exponent, in thousandths.
fn parse_exponent(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    match reader.quantity_millionths("an exponent or `of`", Unit::Unitless)? / 1_000 {
        thousandths @ 0..=MAX_ZIPF_EXPONENT => Ok(thousandths as u32),
        _ => reader.expected("an exponent from 0 to 4"),
    }
}

/// Parses a rate, in millionths of a request per second.
fn parse_rate(reader: &mut Reader<'_, '_>) -> ParseResult<u64> {
    match reader.quantity_millionths("a rate such as `200/s`", Unit::Rate)? {
        rate if (1..=MAX_RATE * MILLION).contains(&rate) => Ok(rate),
        _ => reader.expected(&format!("a positive rate of at most {MAX_RATE}/s")),
    }
}

fn parse_level(reader: &mut Reader<'_, '_>) -> ParseResult<Isolation> {
    match reader.word("an isolation level")? {
        "read" if reader.accept("committed") => Ok(Isolation::ReadCommitted),
        "repeatable" if reader.accept("read") => Ok(Isolation::RepeatableRead),
        "read-committed" => Ok(Isolation::ReadCommitted),
        "repeatable-read" | "snapshot" => Ok(Isolation::RepeatableRead),
        "serializable" => Ok(Isolation::Serializable),
        word => {
            reader.fail_not_one_of(word, &["read committed", "repeatable read", "serializable"])
        }
    }
}

fn parse_distribution(reader: &mut Reader<'_, '_>) -> ParseResult<Distribution> {
    let exponent = match reader.word("a distribution")? {
        "client" => return Ok(Distribution::Client),
        "unique" if reader.accept("from") => {
            return reader.count("a first value", 0, MAX_COUNT).map(Distribution::Unique);
        }
        "unique" => return Ok(Distribution::Unique(1)),
        "time" => return Ok(Distribution::Time),
        "hot" => {
            let share = reader.fraction("the hot key's share")?;
            reader.one_of(&["of"])?;
            return Ok(Distribution::Hot {
                share,
                count: reader.count("a number of values", 2, MAX_COUNT)?,
            });
        }
        // The rest are Zipf distributions, whose exponent is in thousandths. Zero is uniform.
        "uniform" => 0,
        // The caller has seen one of `DISTRIBUTIONS`, so only `zipf` remains.
        _ if reader.peek_text() == "of" => YCSB_ZIPF_EXPONENT,
        _ => parse_exponent(reader)?,
    };
    reader.one_of(&["of"])?;
    Ok(Distribution::Zipf { exponent, count: reader.count("a number of values", 1, MAX_COUNT)? })
}
