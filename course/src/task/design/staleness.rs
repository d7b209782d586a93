//! Bounds how long a design can hide an acknowledged write from its readers.
//!
//! A write buffer and a cache each delay a write, and their delays add up. With `flush 900ms` and
//! `ttl 900ms`, a reader can cache the old value just before the flush, and others then see it for
//! 1.8 s after the write. An audit at a fixed time rarely meets that worst case, so the bound is
//! computed from the parts' options. A standby or a consumer likewise lags by its poll interval.

use shardlab_base::text::token::tokenize;

use super::options;
use super::part::Part;
use crate::Micros;

/// The delay of a part that does not state its interval. Only the simulator knows the default, so a
/// challenge that grades staleness lists the interval among the part's `required` options.
const UNBOUNDED: Micros = Micros(u64::MAX);

/// The largest sum of the delays on one table. The time for messages and queues is not included.
pub(super) fn worst_case(parts: &[Part]) -> Micros {
    let total_delay = |table: &str| {
        let on_table = parts.iter().filter(|part| part.name.eq_ignore_ascii_case(table));
        on_table.map(|part| delay(part).0).fold(0, u64::saturating_add)
    };
    Micros(parts.iter().map(|part| total_delay(&part.name)).max().unwrap_or(0))
}

fn delay(part: &Part) -> Micros {
    let lines = tokenize(&part.statement);
    let settings = Vec::from_iter(lines.iter().flat_map(|line| options(&line.tokens).skip(1)));
    // As in the simulator, the last occurrence of an option wins.
    let find =
        |word: &str| settings.iter().rfind(|option| option[0].raw.eq_ignore_ascii_case(word));
    let has = |word: &str| find(word).is_some();
    let interval = match part.keyword.as_str() {
        "buffer" if !has("ack-after-flush") => find("flush"),
        // Without leases, a slow reader can cache the old value just after its invalidation.
        "cache" if !(has("invalidate") && has("leases")) => find("ttl"),
        "standby" | "consumer" => find("poll"),
        _ => return Micros(0),
    };
    let Some(option) = interval else { return UNBOUNDED };
    let text = String::from_iter(option[1..].iter().map(|token| token.raw));
    Micros::try_from(text).unwrap_or(UNBOUNDED)
}
