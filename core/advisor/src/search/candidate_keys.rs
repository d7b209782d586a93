//! Shortlists the columns of a table that are worth pricing as its shard key.
//!
//! Pricing every combination of columns would be wasteful. Each column therefore gets a rough
//! score, which rises if statements filter by it, if other tables hold the same identifier, and if
//! its definition looks like that of a key. The best columns become candidates, as do the first
//! column of the primary key and any pinned key.
//!
//! A good column may still have too few values or a dominant one. If there are only five
//! warehouses, for example, `warehouse_id` cannot fill four shards evenly. Such a column is also
//! offered in pairs, such as `(warehouse_id, district_id)`, if the target allows composite keys.
//!
//! The parent module defines domains and their owners.

use super::distribution::Distribution;
use super::domains::Domains;
use super::profile::{Profile, is_unique};
use super::{names, optional};
use crate::access::{ColumnId, positions};
use crate::model::{Kind, Pin};
use alloc::{vec, vec::Vec};

const MAX_COLUMN_KEYS: usize = 8;
/// Only this many of the best columns may lead a pair, and each with only a few partners.
const MAX_PAIR_LEADERS: usize = 2;
const MAX_PAIRS_PER_LEADER: usize = 3;
/// A column is uneven if one value exceeds an even split by this part of a shard's capacity.
const MAX_EVEN_EXCESS: f64 = 0.5;

/// The score of a column by which every call on its table filters.
const FILTER_SCORE: f64 = 4.0;
/// Multiplies the logarithm of the number of columns in the domain.
const SHARING_SCORE: f64 = 0.5;
/// The score for each hint in the column's definition, such as leading an index.
const HINT_SCORE: f64 = 0.5;

/// The column positions of each key that a table has without a backfill, possibly with repetitions.
/// The first column of the primary key comes first, because the baseline expects it there.
pub(super) fn list(
    profile: &Profile<'_>,
    domains: &Domains,
    table: usize,
    pin: &Pin,
) -> Vec<Vec<usize>> {
    let definition = &profile.tables[table];
    let baseline = definition.primary_key().first().and_then(|name| definition.position(name));
    let best = best_columns(profile, domains, table);
    let mut keys: Vec<Vec<usize>> = Vec::new();
    keys.extend(baseline.map(|column| vec![column]));
    keys.extend(best.iter().map(|id| vec![id.column]));

    if profile.abilities().has_composite_keys {
        let leaders = best.iter().take(MAX_PAIR_LEADERS);
        // A value of a unique column has one row, which no second column can divide.
        let is_divisible = |id: ColumnId| !is_unique(definition, id.column);
        for &first in leaders.filter(|&&id| is_uneven(profile, id) && is_divisible(id)) {
            // An entity can be subdivided by any column. A mere category, such as a status, adds
            // nothing to a column that spreads well by itself.
            let is_entity = baseline == Some(first.column) || domains.of(first).owner.is_some();
            let helps =
                |&second: &ColumnId| second != first && (is_entity || is_uneven(profile, second));
            for second in best.iter().copied().filter(helps).take(MAX_PAIRS_PER_LEADER) {
                let has_reverse = keys.contains(&vec![second.column, first.column]);
                if !has_reverse {
                    keys.push(vec![first.column, second.column]);
                }
            }
        }
    }
    keys.extend(pin.key.as_ref().and_then(|names| positions(definition, names)));
    keys
}

/// The table's columns with the highest scores, best first.
fn best_columns(profile: &Profile<'_>, domains: &Domains, table: usize) -> Vec<ColumnId> {
    let columns = 0..profile.tables[table].columns.len();
    let scores: Vec<f64> =
        columns.map(|column| score(profile, domains, ColumnId { table, column })).collect();
    let mut columns: Vec<ColumnId> =
        profile.column_ids(table).filter(|id| scores[id.column] > 0.0).collect();
    columns.sort_by(|left, right| scores[right.column].total_cmp(&scores[left.column]));
    columns.truncate(MAX_COLUMN_KEYS);
    columns
}

/// Scores how likely a column is to make a good key; zero if it is not worth pricing.
fn score(profile: &Profile<'_>, domains: &Domains, id: ColumnId) -> f64 {
    let (table, column) = (&profile.tables[id.table], profile.column(id));
    let has_unsuitable_type =
        matches!(column.kind, Kind::Json | Kind::Array | Kind::Float | Kind::Boolean | Kind::Other);
    if has_unsuitable_type || column.generated.is_some() || optional::is_tree_edge(profile, id) {
        return 0.0;
    }
    let filtered_share = profile.column_usage(id).filters / profile.usage[id.table].calls.max(1.0);
    let sharing = libm::log(domains.of(id).members.len() as f64);
    let is_in_primary_key = table.primary_key().contains(&column.name);
    let leads_index = table.indexes.iter().any(|index| index.columns.first() == Some(&column.name));
    let hints = f64::from(is_in_primary_key)
        + f64::from(leads_index)
        + f64::from(names::is_identifier(&column.name));
    FILTER_SCORE * filtered_share + SHARING_SCORE * sharing + HINT_SCORE * hints
}

/// Whether the column has too few values, or a dominant one, to balance the shards by itself.
fn is_uneven(profile: &Profile<'_>, id: ColumnId) -> bool {
    let distribution = Distribution::of(profile, id);
    let excess = distribution.excess_rows.max(distribution.excess_calls);
    distribution.is_coarse(profile.shards()) || excess > MAX_EVEN_EXCESS / profile.shards()
}
