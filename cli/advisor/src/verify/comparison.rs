//! Compares what the real servers did for one call with its prediction.
//!
//! The comparison is by table, so that a scatter of one table cannot hide a wrong shard of another.
//! A call confirms its route if each table was used on exactly the predicted shards, and if a
//! lookup table was written exactly when the plan says so.
//!
//! A route is found without the arguments and the rows, so a call can depart from it for a reason
//! that the report could not know. Such an `Exception` normally applies only if the statement
//! allows for it. For example, `WHERE $1 IS NULL OR tenant_id = $1` is a scatter, but the server
//! may prune it to one shard once it knows `$1`. A scatter that does not have its key under an OR
//! must not be pruned.
//!
//! A table that the call only reads may be used on no shard at all, as under `WHERE false`. The
//! same would be observed if the export had lost the table, so this needs separate evidence that
//! the call can do without it.

use super::prediction::{IndexWrite, Place, Prediction, SuppliedKeys, TableShards};
use super::{Exception, Shards};
use shardlab_routing::Route;
use std::collections::{BTreeMap, BTreeSet};

/// The work that the real servers did for one call.
#[derive(Default)]
pub(super) struct Observation {
    /// By the position of a table in the schema, the shards on which it was used.
    pub(super) tables: BTreeMap<usize, Shards>,
    /// The servers that took part. MongoDB numbers the shards of each collection differently, so
    /// this need not be the union of `tables`.
    pub(super) servers: Shards,
    /// The tables that the call is shown not to need, by evidence other than their absence from
    /// `tables`. The list may omit those that were used anyway.
    pub(super) unneeded_tables: BTreeSet<usize>,
    pub(super) writes_index: bool,
    /// The number of rows that the call's only write changed, if that is known.
    pub(super) changed_rows: Option<u64>,
    pub(super) supplied_keys: SuppliedKeys,
}

/// The result of the comparison, from the best to the worst.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    Confirmed,
    Excepted(Exception),
    /// The text describes the difference, without any of the call's values.
    Different(String),
}

/// The prediction and the observation of one call.
pub(super) struct Comparison<'a> {
    /// The route that the analysis gives to the call's template.
    pub(super) route: Route,
    pub(super) prediction: &'a Prediction,
    pub(super) observation: &'a Observation,
    /// The names of the schema's tables.
    pub(super) table_names: &'a [&'a str],
    pub(super) shard_count: usize,
}

impl Comparison<'_> {
    pub(super) fn verdict(&self) -> Verdict {
        if self.route == Route::Refused {
            return Verdict::Different("the servers ran the statement".into());
        }
        let tables: BTreeSet<_> =
            self.prediction.tables.keys().chain(self.observation.tables.keys()).collect();
        let by_table = tables.into_iter().map(|&table| self.table_verdict(table));
        let verdict = by_table.fold(self.index_verdict(), Verdict::max);
        if verdict == Verdict::Confirmed { self.one_shard_verdict() } else { verdict }
    }

    /// The route that describes the observation best, for a call that does not confirm its own.
    pub(super) fn observed_route(&self) -> Route {
        let Observation { tables, servers, writes_index, .. } = self.observation;
        let is_scattered = |(table, shards): (&usize, &Shards)| {
            let is_sharded =
                self.prediction.tables.get(table).is_some_and(|table| table.is_sharded);
            is_sharded && shards.len() == self.shard_count
        };
        if tables.iter().any(is_scattered) {
            Route::Scatter
        } else if *writes_index {
            Route::IndexLookup
        } else if servers.len() > 1 {
            Route::SeveralKeys
        } else {
            Route::OneShard
        }
    }

    /// Compares the shards on which one table was used with the predicted ones. Each known shard
    /// must have been used, and each unknown key may explain one further shard.
    fn table_verdict(&self, table: usize) -> Verdict {
        let (unused, nowhere) = (TableShards::default(), Shards::new());
        let expected = self.prediction.tables.get(&table).unwrap_or(&unused);
        let observed = self.observation.tables.get(&table).unwrap_or(&nowhere);
        if observed.is_empty() {
            return self.unused_table_verdict(table, expected);
        }
        let extra = &(observed - &expected.known) - &self.shards_of_other_writes(table);
        let exception = if extra.len() > expected.unknown {
            expected.may_scatter.filter(|_| observed.len() == self.shard_count)
        } else if observed.is_superset(&expected.known) {
            return Verdict::Confirmed;
        } else {
            expected.may_narrow
        };
        exception.map_or_else(|| self.difference(table, expected, observed), Verdict::Excepted)
    }

    /// Checks a table that the plan names, but that no shard has seen. A server skips a table
    /// altogether only if it has no row to write, or can prove that none matches.
    fn unused_table_verdict(&self, table: usize, expected: &TableShards) -> Verdict {
        // The plan has no shard for a table whose keys are all NULL, or are an empty array.
        let has_no_key = expected.known.is_empty() && expected.unknown == 0;
        let is_unneeded = has_no_key || self.observation.unneeded_tables.contains(&table);
        match self.observation.changed_rows {
            Some(1..) if expected.is_written => self.difference(table, expected, &Shards::new()),
            _ if expected.is_written => Verdict::Excepted(Exception::NoRow),
            _ if is_unneeded => Verdict::Excepted(Exception::Contradiction),
            _ => self.difference(table, expected, &Shards::new()),
        }
    }

    /// The shards on which the call writes other tables. Foreign keys are checked and cascade
    /// within a shard, so any table may be used there.
    fn shards_of_other_writes(&self, table: usize) -> Shards {
        let written = self.prediction.tables.iter().filter(|(_, shards)| shards.is_written);
        let others = written.map(|(other, _)| other).filter(|other| **other != table);
        others.filter_map(|other| self.observation.tables.get(other)).flatten().copied().collect()
    }

    fn difference(&self, table: usize, expected: &TableShards, observed: &Shards) -> Verdict {
        let (name, known) = (self.table_names[table], &expected.known);
        let further = match expected.unknown {
            0 => String::new(),
            count => format!(" and at most {count} more"),
        };
        Verdict::Different(format!(
            "{name} was used on the shards {observed:?}, but the plan names {known:?}{further}"
        ))
    }

    /// Checks that a lookup table was written if the plan requires it, and only if the plan allows
    /// it.
    fn index_verdict(&self) -> Verdict {
        let has_changed_rows = self.observation.changed_rows.is_some_and(|rows| rows > 0);
        match self.prediction.index_write {
            IndexWrite::Never if self.observation.writes_index => {
                Verdict::Different("a lookup table was written, which the plan does not say".into())
            }
            IndexWrite::Never => Verdict::Confirmed,
            _ if self.observation.writes_index => Verdict::Confirmed,
            IndexWrite::ForEachRow if has_changed_rows => {
                Verdict::Different("rows changed, but their lookup table did not".into())
            }
            _ => Verdict::Excepted(Exception::NoIndexEntry),
        }
    }

    /// Checks that a statement for one shard has used only one, given that each of its tables was
    /// used where its keys hash to.
    ///
    /// The analysis may take two parameters for the same key, as in a query that filters two
    /// co-located tables by `tenant_id = $1` and `tenant_id = $2`. If their values differ, two
    /// shards are an exception and not an error.
    fn one_shard_verdict(&self) -> Verdict {
        let servers = self.observation.servers.len();
        if self.route != Route::OneShard || servers <= 1 {
            return Verdict::Confirmed;
        }
        let group_of = |place: &Place| match place {
            Place::Key { group, .. } | Place::ComputedKey { group, .. } => *group,
            Place::FirstShard | Place::IndexEntry(_) => None,
        };
        let places = &self.prediction.places;
        let group = places.first().and_then(group_of);
        let is_one_group = group.is_some() && places.iter().all(|place| group_of(place) == group);
        if is_one_group && places.len() >= servers {
            Verdict::Excepted(Exception::DifferentKeys)
        } else {
            Verdict::Different(format!("a statement for one shard used {servers} of them"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_sql::Value;

    const SHARDS: usize = 3;

    /// A prediction that uses each table on its shards, with one key value for all of them.
    fn predicted(tables: &[&[usize]]) -> Prediction {
        let table = |shards: &&[usize]| TableShards {
            known: shards.iter().copied().collect(),
            is_sharded: true,
            ..TableShards::default()
        };
        let tables = tables.iter().map(table).enumerate().collect();
        Prediction { tables, places: [key(1)].into(), ..Prediction::default() }
    }

    fn key(value: i64) -> Place {
        Place::Key { group: Some(0), value: vec![Value::Integer(value)] }
    }

    fn observed(tables: &[&[usize]]) -> Observation {
        let servers = tables.concat().into_iter().collect();
        let tables = tables.iter().map(|shards| shards.iter().copied().collect());
        Observation { tables: tables.enumerate().collect(), servers, ..Observation::default() }
    }

    fn verdict_of(route: Route, prediction: &Prediction, observation: &Observation) -> Verdict {
        let table_names = &["orders", "items"];
        Comparison { route, prediction, observation, table_names, shard_count: SHARDS }.verdict()
    }

    fn differs(route: Route, prediction: &Prediction, observation: &Observation) -> bool {
        matches!(verdict_of(route, prediction, observation), Verdict::Different(_))
    }

    #[test]
    fn a_key_must_reach_its_own_shard_and_no_other() {
        let prediction = predicted(&[&[1]]);
        assert_eq!(
            verdict_of(Route::OneShard, &prediction, &observed(&[&[1]])),
            Verdict::Confirmed
        );
        assert!(differs(Route::OneShard, &prediction, &observed(&[&[2]])));
        assert!(differs(Route::OneShard, &prediction, &observed(&[&[1, 2]])));
        assert!(differs(Route::Refused, &prediction, &observed(&[&[1]])));
    }

    #[test]
    fn a_table_may_go_unread_only_if_it_is_shown_to_be_unneeded() {
        let prediction = predicted(&[&[1], &[1]]);
        let without_items = |unneeded: &[usize]| Observation {
            unneeded_tables: unneeded.iter().copied().collect(),
            ..observed(&[&[1]])
        };
        assert!(differs(Route::OneShard, &prediction, &without_items(&[])));
        assert!(differs(Route::OneShard, &prediction, &without_items(&[0])));
        let verdict = verdict_of(Route::OneShard, &prediction, &without_items(&[1]));
        assert_eq!(verdict, Verdict::Excepted(Exception::Contradiction));
        let without_key = predicted(&[&[1], &[]]);
        assert!(!differs(Route::OneShard, &without_key, &without_items(&[])));
    }

    #[test]
    fn a_scatter_hides_no_error_in_another_table() {
        let prediction = predicted(&[&[0, 1, 2], &[1]]);
        assert!(differs(Route::Scatter, &prediction, &observed(&[&[0, 1, 2], &[0, 1, 2]])));
    }

    #[test]
    fn a_scatter_may_be_pruned_only_under_an_exception() {
        let (mut prediction, pruned) = (predicted(&[&[0, 1, 2]]), observed(&[&[1]]));
        assert!(differs(Route::Scatter, &prediction, &pruned));
        prediction.tables.get_mut(&0).unwrap().may_narrow = Some(Exception::OptionalFilter);
        let verdict = verdict_of(Route::Scatter, &prediction, &pruned);
        assert_eq!(verdict, Verdict::Excepted(Exception::OptionalFilter));
    }

    #[test]
    fn one_shard_may_become_two_only_if_the_keys_differ() {
        let (mut prediction, both) = (predicted(&[&[0], &[1]]), observed(&[&[0], &[1]]));
        assert!(differs(Route::OneShard, &prediction, &both));
        prediction.places.insert(key(2));
        let verdict = verdict_of(Route::OneShard, &prediction, &both);
        assert_eq!(verdict, Verdict::Excepted(Exception::DifferentKeys));
        prediction.places.insert(Place::FirstShard);
        assert!(differs(Route::OneShard, &prediction, &both));
    }

    #[test]
    fn an_index_is_written_exactly_if_the_plan_says_so_and_a_row_changes() {
        let mut prediction = predicted(&[&[1]]);
        let with_index = Observation { writes_index: true, ..observed(&[&[1]]) };
        assert!(differs(Route::OneShard, &prediction, &with_index));

        prediction.index_write = IndexWrite::ForEachRow;
        let changing = |rows| Observation { changed_rows: Some(rows), ..observed(&[&[1]]) };
        assert_eq!(verdict_of(Route::IndexLookup, &prediction, &with_index), Verdict::Confirmed);
        assert!(differs(Route::IndexLookup, &prediction, &changing(1)));
        let verdict = verdict_of(Route::IndexLookup, &prediction, &changing(0));
        assert_eq!(verdict, Verdict::Excepted(Exception::NoIndexEntry));
    }
}
