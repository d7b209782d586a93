//! Judges whether a table is often written.
//!
//! A write to a reference table goes to every shard, so only rarely written tables are copied. The
//! share of writes among a table's calls does not always show that rate. Even a fixed list must be
//! filled once, and a test suite inserts and deletes its fixtures for every test. Writes are
//! therefore *inconclusive* if they are only a handful, or if they come from a recording and
//! hardly any of them is an update.
//!
//! For example, a recording may insert into `species` once and read it 16 times. Writes are then
//! 6 % of the table's calls, although production may never add a species. The table is copied if
//! its size and role allow that, and the report asks whether it is rarely written.

use super::profile::Profile;

// A handful of writes is 2 % of all calls, but at least 4 and at most 10. The minimum allows for a
// list of statements without counts, in which even a static table has a few writes.
const FEW_WRITES_SHARE: f64 = 0.02;
const MIN_FEW_WRITES: f64 = 4.0;
const MAX_FEW_WRITES: f64 = 10.0;
/// A table is read-mostly if its writes are at most this share of its own calls.
const MAX_READ_MOSTLY_WRITE_SHARE: f64 = 0.02;
/// A table is also read-mostly if its writes are below this share of the whole workload.
const NEGLIGIBLE_WRITE_SHARE: f64 = 1e-4;

fn is_handful(profile: &Profile<'_>, writes: f64) -> bool {
    writes <= (FEW_WRITES_SHARE * profile.calls).clamp(MIN_FEW_WRITES, MAX_FEW_WRITES)
}

pub(super) fn is_read_mostly(profile: &Profile<'_>, table: usize) -> bool {
    let usage = &profile.usage[table];
    usage.writes <= MAX_READ_MOSTLY_WRITE_SHARE * usage.calls
        || profile.share(usage.writes) < NEGLIGIBLE_WRITE_SHARE
}

/// Whether the table has only a handful of writes. If the workload may be a test suite, only the
/// updates count, because the inserts and deletes may be those of fixtures.
pub(super) fn has_inconclusive_writes(profile: &Profile<'_>, table: usize) -> bool {
    let usage = &profile.usage[table];
    let may_show_tests = profile.input.workload.may_show_tests;
    is_handful(profile, if may_show_tests { usage.updates } else { usage.writes })
}

/// Whether the table's writes are inconclusive and update nothing, as those of seeds and fixtures.
pub(super) fn is_only_seeded(profile: &Profile<'_>, table: usize) -> bool {
    profile.usage[table].updates == 0.0 && has_inconclusive_writes(profile, table)
}

/// Whether the table is read-mostly, or its writes are inconclusive.
pub(super) fn is_rarely_written(profile: &Profile<'_>, table: usize) -> bool {
    is_read_mostly(profile, table) || has_inconclusive_writes(profile, table)
}

/// Whether the table has many writes, even if tests may have made them.
pub(super) fn has_many_writes(profile: &Profile<'_>, table: usize) -> bool {
    !is_read_mostly(profile, table) && !is_handful(profile, profile.usage[table].writes)
}

/// Whether the table's share of writes is high, but may be much lower in production.
pub(super) fn has_doubtful_write_share(profile: &Profile<'_>, table: usize) -> bool {
    !is_read_mostly(profile, table)
        && (profile.input.workload.may_show_tests || has_inconclusive_writes(profile, table))
}
