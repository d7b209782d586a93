//! Parses the `traffic` command, which describes a workload: its rate, its mix of operations, its
//! keys and its clients. [`crate::client::workload`] generates the operations.

use super::MAX_CLIENT_NAME_BYTES;
use crate::client::workload::{HotKey, KeyDistribution, WritePattern};
use crate::scenario::ast::TrafficSpec;
use crate::scenario::change::{TrafficChange, TrafficSetting};
use crate::scenario::header::{MAX_VALUE_BYTES, is_number};
use crate::scenario::parse::parse_unitless;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Duration;
use shardlab_base::text::quantity::Unit;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::token::TokenKind;

const MAX_CLIENTS: u64 = 1_000;
const MAX_BACKLOG: u64 = 100;
const MAX_HOT_KEY_BYTES: usize = 256;
const MAX_OPS_PER_SECOND: u64 = 1_000_000;
/// All operations, in parts per million.
const ALL_PPM: u32 = 1_000_000;
/// Zipf exponents are stored in thousandths.
const DEFAULT_ZIPF_EXPONENT: u64 = 1_000;
const MAX_ZIPF_EXPONENT: u64 = 5_000;
/// YCSB's default Zipf exponent of 0.99, in thousandths.
const YCSB_ZIPF_EXPONENT: u32 = 990;

/// Parses the rest of `traffic c: 200/s, 80% get 20% put, keys zipf 1.1, 20 clients`. Every part is
/// optional.
pub(super) fn parse_traffic(reader: &mut Reader<'_, '_>) -> ParseResult<TrafficSpec> {
    parse_settings(reader).map(|settings| settings.values)
}

/// Parses the rest of `change-traffic c: 500/s`, which takes the options of `traffic`.
pub(super) fn parse_traffic_change(reader: &mut Reader<'_, '_>) -> ParseResult<TrafficChange> {
    let change = parse_settings(reader)?;
    if change.named.is_empty() {
        return reader.expected_next("a setting to change, such as `500/s`");
    }
    Ok(change)
}

/// Parses the rest of `change-rate 200/s`, or of `change-rate off`, which gives `None`.
pub(super) fn parse_rate_change(reader: &mut Reader<'_, '_>) -> ParseResult<Option<u64>> {
    if reader.accept("off") {
        return Ok(None);
    }
    match parse_rate_millionths(reader)? {
        rate @ 1_000_000.. => Ok(Some(rate)),
        _ => reader.expected("a rate of at least `1/s`"),
    }
}

/// `hot-key "user:7" gets 50%`, or `no hot-key`.
fn parse_hot_key(reader: &mut Reader<'_, '_>) -> ParseResult<Option<HotKey>> {
    let is_negated = reader.accept("no");
    reader.one_of(&["hot-key"])?;
    if is_negated {
        return Ok(None);
    }
    let key = String::from(reader.text("a key, such as `\"user:7\"`")?);
    if key.len() > MAX_HOT_KEY_BYTES {
        return reader.fail(format!("hot key is too long (at most {MAX_HOT_KEY_BYTES} bytes)"));
    }
    reader.accept("gets");
    Ok(Some(HotKey { key, share_ppm: reader.fraction("the hot key's share")? }))
}

/// Parses the options as a change of the default traffic.
fn parse_settings(reader: &mut Reader<'_, '_>) -> ParseResult<TrafficChange> {
    let mut named = Vec::new();
    let mut spec = default_traffic();
    if reader.peek_second().is_some_and(|token| token.raw == ":") {
        spec.name = String::from(reader.word("a name")?);
        reader.accept(":");
        if spec.name.len() > MAX_CLIENT_NAME_BYTES {
            return reader
                .fail(format!("traffic name is too long (at most {MAX_CLIENT_NAME_BYTES} bytes)"));
        }
    }
    let mut has_rate = false;
    while let Some(token) = reader.peek() {
        match token.raw {
            "keys" => {
                reader.next_token();
                parse_distribution(reader, &mut spec)?;
                named.push(TrafficSetting::Keys);
            }
            "hot-key" | "no" => {
                spec.hot_key = parse_hot_key(reader)?;
                named.push(TrafficSetting::HotKey);
            }
            "values" | "value" => {
                reader.next_token();
                spec.value_bytes = Some(reader.bytes("a value size", MAX_VALUE_BYTES)? as u32);
                named.push(TrafficSetting::ValueSize);
            }
            // Closed-loop clients wait for each response before their next operation.
            "closed" => {
                reader.next_token();
                let has_think_time = reader.accept("think");
                let think_time =
                    if has_think_time { reader.duration("a think time")? } else { Duration::ZERO };
                spec.think_time = Some(think_time);
                named.push(TrafficSetting::Pace);
            }
            "steady" => {
                reader.next_token();
                spec.is_steady = true;
                named.push(TrafficSetting::Spacing);
            }
            "backlog" => {
                reader.next_token();
                spec.backlog = Some(reader.count("a number of requests", 0, MAX_BACKLOG)? as u32);
                named.push(TrafficSetting::Backlog);
            }
            "ycsb" => {
                reader.next_token();
                parse_ycsb(reader, &mut spec)?;
                named.extend([TrafficSetting::Mix, TrafficSetting::Keys]);
            }
            "on" => {
                reader.next_token();
                spec.cluster = Some(String::from(reader.word("a cluster name")?));
            }
            _ if token.kind == TokenKind::Word && token.raw.ends_with("/s") => {
                spec.rate_millionths = parse_rate_millionths(reader)?;
                has_rate = true;
                named.push(TrafficSetting::Pace);
            }
            _ if token.raw.ends_with('%') => {
                parse_mix(reader, &mut spec)?;
                named.push(TrafficSetting::Mix);
            }
            _ => {
                let count = reader.count("a number of clients", 1, MAX_CLIENTS)?;
                if !reader.accept("clients") && !reader.accept("client") {
                    return reader.expected_next("`clients` after the count");
                }
                spec.clients = count as u32;
                named.push(TrafficSetting::Clients);
            }
        }
        if !reader.accept(",") {
            break;
        }
    }
    if has_rate && spec.think_time.is_some() {
        reader.warn(String::from("the rate has no effect on `closed` traffic; set a `think` time"));
    }
    Ok(TrafficChange { values: spec, named })
}

/// Ten clients, named `c1` to `c10`, that together issue 80 gets and 20 puts per second.
fn default_traffic() -> TrafficSpec {
    TrafficSpec {
        name: String::from("c"),
        cluster: None,
        rate_millionths: 100_000_000,
        think_time: None,
        is_steady: false,
        backlog: None,
        get_ppm: 800_000,
        put_ppm: 200_000,
        append_ppm: 0,
        compare_and_swap_ppm: 0,
        scan_ppm: 0,
        write_pattern: WritePattern::Blind,
        distribution: KeyDistribution::Uniform,
        key_count: None,
        hot_key: None,
        clients: 10,
        value_bytes: None,
    }
}

/// Parses a rate such as `200/s`, in millionths of an operation per second.
fn parse_rate_millionths(reader: &mut Reader<'_, '_>) -> ParseResult<u64> {
    let rate = reader.quantity_millionths("a rate, such as `200/s`", Unit::Rate)?;
    if rate == 0 || rate > MAX_OPS_PER_SECOND * 1_000_000 {
        return reader
            .fail(format!("rate must be greater than 0/s and at most {MAX_OPS_PER_SECOND}/s"));
    }
    Ok(rate)
}

/// The operations of a YCSB core workload. The share that gets and puts leave goes to scans.
struct YcsbMix {
    get_ppm: u32,
    put_ppm: u32,
    write_pattern: WritePattern,
}

/// `ycsb a`: the operation mix and key distribution of a YCSB core workload.
fn parse_ycsb(reader: &mut Reader<'_, '_>, spec: &mut TrafficSpec) -> ParseResult<()> {
    let workload = reader.word("a YCSB workload from `a` to `f`")?;
    let mix = match workload.to_ascii_lowercase().as_str() {
        "a" => YcsbMix { get_ppm: 500_000, put_ppm: 500_000, write_pattern: WritePattern::Blind },
        "b" | "d" => {
            YcsbMix { get_ppm: 950_000, put_ppm: 50_000, write_pattern: WritePattern::Blind }
        }
        "c" => YcsbMix { get_ppm: ALL_PPM, put_ppm: 0, write_pattern: WritePattern::Blind },
        "e" => YcsbMix { get_ppm: 0, put_ppm: 50_000, write_pattern: WritePattern::Inserts },
        "f" => YcsbMix {
            get_ppm: 500_000,
            put_ppm: 500_000,
            write_pattern: WritePattern::ReadModifyWrite,
        },
        _ => return reader.fail_not_one_of(workload, &["a", "b", "c", "d", "e", "f"]),
    };
    spec.get_ppm = mix.get_ppm;
    spec.put_ppm = mix.put_ppm;
    spec.append_ppm = 0;
    spec.compare_and_swap_ppm = 0;
    spec.scan_ppm = ALL_PPM - mix.get_ppm - mix.put_ppm;
    spec.write_pattern = mix.write_pattern;
    spec.distribution = if workload.eq_ignore_ascii_case("d") {
        KeyDistribution::Latest(YCSB_ZIPF_EXPONENT)
    } else {
        KeyDistribution::Zipf(YCSB_ZIPF_EXPONENT)
    };
    Ok(())
}

/// Parses an operation mix, such as `80% get 20% put`.
fn parse_mix(reader: &mut Reader<'_, '_>, spec: &mut TrafficSpec) -> ParseResult<()> {
    let (mut gets, mut puts) = (0, 0);
    let (mut appends, mut compare_and_swaps, mut scans) = (0, 0, 0);
    let mut total = 0;
    // Stopping above 100 % keeps a long list from overflowing the sums.
    while total <= ALL_PPM && reader.peek_text().ends_with('%') {
        let share = reader.fraction("a percentage of operations")?;
        total += share;
        match reader.word("an operation, such as `get` or `put`")? {
            "get" | "gets" | "read" | "reads" => gets += share,
            "put" | "puts" | "write" | "writes" => puts += share,
            // The share of deletes is not stored: it is whatever the others leave.
            "delete" | "deletes" => {}
            "append" | "appends" => appends += share,
            "cas" => compare_and_swaps += share,
            "scan" | "scans" => scans += share,
            other => {
                return reader
                    .fail_not_one_of(other, &["get", "put", "delete", "append", "cas", "scan"]);
            }
        }
    }
    if total != ALL_PPM {
        return reader.fail(String::from("operation percentages must sum to 100%"));
    }
    spec.get_ppm = gets;
    spec.put_ppm = puts;
    spec.append_ppm = appends;
    spec.compare_and_swap_ppm = compare_and_swaps;
    spec.scan_ppm = scans;
    Ok(())
}

/// `keys zipf 1.1 of 1000`: a Zipf distribution with exponent 1.1 over 1,000 keys.
fn parse_distribution(reader: &mut Reader<'_, '_>, spec: &mut TrafficSpec) -> ParseResult<()> {
    spec.distribution = match reader.word("`uniform`, `zipf`, `latest`, `sequential` or `hot`")? {
        "uniform" => KeyDistribution::Uniform,
        "sequential" => KeyDistribution::Sequential,
        word @ ("zipf" | "latest") => {
            let has_exponent = is_number(reader.peek_text());
            let exponent_thousandths = if has_exponent {
                parse_unitless(reader, "an exponent, such as `1.1`")? / 1_000
            } else {
                DEFAULT_ZIPF_EXPONENT
            };
            if exponent_thousandths > MAX_ZIPF_EXPONENT {
                return reader.expected("an exponent of at most 5");
            }
            match word {
                "zipf" => KeyDistribution::Zipf(exponent_thousandths as u32),
                _ => KeyDistribution::Latest(exponent_thousandths as u32),
            }
        }
        // `hot 10% gets 90%`: 10 % of the keys receive 90 % of the operations.
        "hot" => {
            let keys = reader.fraction("a percentage of hot keys")?;
            reader.accept("gets");
            let share = reader.fraction("a percentage of operations on hot keys")?;
            KeyDistribution::Hot { keys, share }
        }
        other => {
            return reader
                .fail_not_one_of(other, &["uniform", "zipf", "latest", "sequential", "hot"]);
        }
    };
    if reader.accept("of") {
        spec.key_count = Some(reader.count("a number of keys", 1, 10_000_000)? as u32);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::lab::Registry;
    use crate::scenario::parse;
    use alloc::format;

    #[test]
    fn a_long_operation_mix_is_rejected_without_overflow() {
        let text = format!("traffic {}", "100% get ".repeat(5_000));
        let diagnostics = parse(Registry::default(), &text).diagnostics;
        assert_eq!(diagnostics[0].message, "operation percentages must sum to 100%");
    }
}
