//! Recognizes the metrics of parts and workloads that have no samples.
//!
//! A cache that was never hit has no stale hits, and a backup that never ended has no duration.
//! An expectation on either is untested: it neither passes on the zero nor fails on the absence.
//!
//! A metric without samples shows in one of two ways. A duration or a ratio has no value at all. A
//! count is simply zero, so another metric must reveal whether it could have grown:
//! `lost-increments` had no samples if `buffered-writes` is zero. `keywords::METRICS` describes the
//! metrics.

use shardlab_base::number::Number;

/// Explains why `keyword` has no samples, given the other metrics of its cluster, part or template.
pub(super) fn missing_reason(
    keyword: &str,
    value_of: &dyn Fn(&str) -> Option<Number>,
) -> Option<&'static str> {
    let if_absent = |reason: &'static str| value_of(keyword).is_none().then_some(reason);
    // Gives the reason if all of these metrics are zero. A list that includes `keyword` itself
    // never dismisses a nonzero value, which proves that there was a sample.
    let if_zero = |keywords: &[&str], reason: &'static str| {
        let is_zero = |other: &&str| value_of(other).is_some_and(|value| value.millionths == 0);
        keywords.iter().all(is_zero).then_some(reason)
    };
    match keyword {
        "shards-per-request" | "rows-read-per-request" | "rows-written-per-request" => {
            if_absent("no request of a workload has ended")
        }
        "hottest-shard-share" => if_absent("no shard received a request"),
        "shard-downtime" => if_absent("no shard was migrated"),
        // A resharding that reached its cut-over is a sample, even if it had no row to copy.
        "migrated-share" if value_of("cut-over-pause").is_none() => {
            if_zero(&[keyword, "shard-moves"], "no move or resharding has finished")
        }
        "cut-over-pause" => if_absent("no cut-over began"),
        "backup-time" => if_absent("no backup was completed"),
        "restore-discrepancy" => if_absent("no restored backup was compared"),
        "standby-recovery-time"
            if value_of("standby-promotions").is_none_or(|count| count.millionths == 0) =>
        {
            if_absent("no standby took over")
        }
        "standby-lost-writes" => if_zero(&[keyword, "standby-promotions"], "no standby took over"),
        "schema-change-time" | "schema-change-retries" | "missing-column-errors" => {
            if_zero(&[keyword, "schema-change-time"], "no column migration began")
        }
        "switch-time" => if_absent("no hot key was switched"),
        "expiry-lag" => if_absent("no row has expired"),
        "retry-amplification" => if_absent("no statement ran under a retry policy"),
        "denied-retries" if value_of("retry-amplification").is_none() => {
            if_zero(&[keyword], "no statement ran under a retry policy")
        }
        "memory-hit-rate" => if_absent("no shard with a `memory` limit was scanned"),
        "transfer-cost" => if_absent("no workload request committed in a cluster with regions"),
        "saga-time" | "sagas-open" | "sagas-compensated" => {
            if_zero(&["sagas-completed", "sagas-compensated", "sagas-open"], "no saga began")
        }
        "cache-hit-rate" | "cache-fetches" | "peak-fetch-rate" | "cache-evictions"
        | "stale-sets" => if_zero(&[keyword, "cache-fetches"], "no read reached the cache"),
        "stale-hits" | "cache-staleness" => {
            // Either there was no hit, or there is a cache whose hits could not be checked.
            let has_cache = value_of("cache-hit-rate").is_some();
            if !has_cache {
                return None;
            }
            if_zero(&[keyword, "cache-hit-rate"], "no read hit the cache")
                .or(if_absent("no cache hit could be compared with the committed writes"))
        }
        "writes-per-flush" | "flush-delay" => if_zero(&["writes-per-flush"], "no flush has ended"),
        "lost-increments" | "unflushed-writes" => {
            if_zero(&["buffered-writes"], "no increment was buffered")
        }
        "pool-wait" | "pooled-connections" | "connections-per-shard" => {
            if_zero(&["pooled-connections"], "no connection was opened")
        }
        // The backlog leaves out the backfill, so it is zero even if that never commits.
        "consumer-backlog" => if_zero(&[keyword, "changes-applied"], "no row was changed"),
        "consumer-lag" => {
            if_zero(&[keyword, "changes-applied", "consumer-backlog"], "no row was changed")
        }
        _ => None,
    }
}
