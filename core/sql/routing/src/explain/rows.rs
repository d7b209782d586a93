//! The findings on how a statement finds its rows, and how it combines those of several tables.

use super::{Explainer, Finding};
use crate::shape::{Access, Binding, Operation};
use crate::{Index, Joins, Keys, Reach, Refusal, Route, Step};
use alloc::{format, string::String, vec::Vec};
use shardlab_sql_value::Type;

impl Explainer<'_> {
    pub(super) fn row_findings(&self) -> Vec<Finding> {
        // A join comes first, because fixing it may also give a table the key that it lacks. A
        // lookup join and a refused one have findings of their own.
        let is_lookup = |step: &Step| matches!(step.reach, Reach::Join { .. });
        let is_refused = |refusal: &Refusal| matches!(refusal, Refusal::Join { .. });
        let is_explained =
            self.plan.steps.iter().any(is_lookup) || self.plan.refusals.iter().any(is_refused);
        let mut findings = Vec::from_iter(self.separate_sites().filter(|_| !is_explained));
        // Tables that share a site need only one filter, so one of them is reported.
        let mut reported_sites = Vec::new();
        for (access, step) in self.shape.accesses.iter().zip(&self.plan.steps) {
            if !reported_sites.contains(&(step.site, step.reach))
                && let Some(finding) = self.reach_finding(access, step.reach)
            {
                reported_sites.push((step.site, step.reach));
                findings.push(finding);
            }
        }
        findings
    }

    fn reach_finding(&self, access: &Access, reach: Reach) -> Option<Finding> {
        let (table, key) = (self.name(access), self.key(access));
        let filter = self.key_filter(access);
        let (problem, change) = match reach {
            Reach::AnyShard | Reach::FirstShard | Reach::Key(Keys::One) | Reach::Colocated => {
                return None;
            }
            Reach::Key(Keys::Several) | Reach::Computed
                if access.operation == Operation::Insert =>
            {
                (
                    format!("The new rows of {table} can have different values of {key}."),
                    format!(
                        "Insert the rows of one {key} at a time, unless they already share it."
                    ),
                )
            }
            Reach::Key(Keys::Several) | Reach::Computed => (
                format!("The listed values of {table}.{key} can be on different shards."),
                list_remedy(access).into(),
            ),
            Reach::Range
                if self.router.sharding(access).is_some_and(|key| key.partition_columns > 0) =>
            {
                (
                    format!("A part of the key {table}.{key} leaves several shards."),
                    format!("Use {filter} where the whole key is known."),
                )
            }
            Reach::Range => (
                format!("A range of {table}.{key} can span several shards."),
                "Keep the range narrow.".into(),
            ),
            Reach::Index { column, .. } => (
                format!(
                    "Finding {table} by {} takes a read of the global index.",
                    self.column(access, column)
                ),
                format!("Add {filter} where it is known."),
            ),
            Reach::Join { source, .. } => {
                let source = &self.shape.accesses[source];
                let problem = format!(
                    "The rows of {table} are looked up by the {key} that {} supplies, and can be \
                     on other shards.",
                    self.name(source)
                );
                (problem, self.join_remedy(source, access))
            }
            Reach::EveryShard { lookup_column } => self.scatter(access, lookup_column),
        };
        Some(Finding { route: reach.route(), problem, change })
    }

    /// The problem and the remedy of an access that goes to every shard.
    fn scatter(&self, access: &Access, lookup_column: Option<usize>) -> (String, String) {
        let (key, filter) = (self.key(access), self.key_filter(access));
        let target = self.router.abilities.name;
        let problem =
            format!("Without a value for {}, it goes to every shard.", self.qualified_key(access));
        let key_columns = self.key_columns(access);
        // A key is implied if the statement gives it, whether or not the target can see that. It
        // is stated if the values also reach the planner as constants.
        let is_implied =
            !key_columns.is_empty() && key_columns.iter().all(|&column| self.gives(access, column));
        let is_stated =
            |&column: &usize| access.constants.iter().any(|constant| constant.column == column);
        let has_key = |columns: &[usize]| key_columns.iter().any(|column| columns.contains(column));
        if is_implied && has_key(&access.converted) {
            let problem = format!(
                "{} is converted to another type before it is compared, so {target} asks every \
                 shard.",
                self.qualified_key(access)
            );
            (
                problem,
                format!("Cast the value to the type of {key}, and leave the column as it is."),
            )
        } else if has_key(&access.null_tests) && !self.router.abilities.routes_null_keys {
            let problem =
                format!("{target} has no shard for a {key} that is NULL, and asks every shard.");
            (problem, format!("Give those rows a reserved value of {key}, and search for that."))
        } else if is_implied && key_columns.iter().all(is_stated) {
            let problem = format!(
                "{target} does not combine a list with the other columns of the key {}, and asks \
                 every shard.",
                self.qualified_key(access)
            );
            (problem, "Run it once for each key, or join those statements by UNION ALL.".into())
        } else if is_implied && !self.is_key_joined(access) {
            let problem = format!(
                "The condition on {} has a form that {target} cannot evaluate while it plans, so \
                 it asks every shard.",
                self.qualified_key(access)
            );
            (problem, format!("Put {filter} next to the table, with a plain parameter."))
        } else if is_implied {
            let problem = format!(
                "The values of {} follow from a join or a subquery, but {target} does not infer \
                 them, and asks every shard.",
                self.qualified_key(access)
            );
            (problem, format!("Repeat the condition on {key} for {}.", self.name(access)))
        } else if let Some(column) = lookup_column {
            let column = self.column(access, column);
            (
                format!(
                    "{problem} The global index on {column} is a table that {target} does not \
                     consult by itself."
                ),
                format!("Look up {key} in the index first, then add {filter}."),
            )
        } else {
            (problem, self.scatter_remedy(access))
        }
    }

    /// Whether the shard key of an access is equated with columns of another one.
    fn is_key_joined(&self, access: &Access) -> bool {
        let mut others = self.shape.accesses.iter().filter(|other| !core::ptr::eq(*other, access));
        others.any(|other| self.is_key_joined_with(access, other))
    }

    fn gives(&self, access: &Access, column: usize) -> bool {
        *self.shape.binding(access, column) != Binding::Free
    }

    /// The most specific change that would keep an access from going to every shard.
    fn scatter_remedy(&self, access: &Access) -> String {
        let table = self.router.table(access);
        let (key, filter) = (self.key(access), self.key_filter(access));
        let includes_key = |columns: &[usize]| {
            columns.iter().any(|column| self.key_columns(access).contains(column))
        };
        // Sorting by name keeps the advice from depending on the order of the definitions.
        let mut given: Vec<usize> =
            (0..table.columns.len()).filter(|&column| self.gives(access, column)).collect();
        given.sort_by_key(|&column| &table.columns[column].name);
        let is_partial_match = |index: &Index| {
            let is_searched = index.columns.first().is_some_and(|column| given.contains(column));
            index.is_global && index.is_partial && is_searched
        };
        let is_write = self.shape.accesses.iter().any(|other| other.operation != Operation::Read);
        let gives_any_value = self.shape.classes.iter().any(|binding| *binding != Binding::Free);

        if includes_key(&access.optional) {
            format!("Only some branches of the OR give {key}; run those as a separate statement.")
        } else if includes_key(&access.ranges) {
            format!("Hashing scatters a range of {key}; list its values with IN if they are few.")
        } else if let Some(index) = table.indexes.iter().find(|index| is_partial_match(index)) {
            format!(
                "The global index on {} is partial, and only a complete one counts as a route. \
                 Remove its WHERE condition, or add {filter}.",
                self.columns(access, &index.columns)
            )
        } else if let Some(columns) = table.unique_key(|column| given.contains(&column)) {
            self.unique_search_remedy(access, columns)
        } else if let Some(source) = self.source_of_key(access) {
            let source = self.name(source);
            format!("Read {source} first, then add {filter} with the values that it returns.")
        } else if is_write {
            format!("Add {filter} and run it once for each value, so that it commits on one shard.")
        } else if !given.is_empty() {
            let filtered = self.columns(access, &given);
            format!(
                "Add {filter} if it is known; otherwise, if each value has few rows, index {filtered} globally."
            )
        } else if gives_any_value {
            format!("Add {filter} if the caller needs only one value; otherwise cache the result.")
        } else {
            format!("Add {filter}, or run it on an analytics copy if it must cover all rows.")
        }
    }

    /// The remedy for a search by a unique key. An ID usually comes from an earlier result, which
    /// had the shard key too. A name or an e-mail address comes from a person, as in a login, and
    /// the search is then the way to learn the shard key.
    fn unique_search_remedy(&self, access: &Access, columns: &[usize]) -> String {
        let (key, filter) = (self.key(access), self.key_filter(access));
        let searched = self.columns(access, columns);
        let is_id = |&column: &usize| {
            let data_type = self.router.table(access).columns[column].data_type;
            data_type.is_some_and(|data_type| data_type.is_integer() || data_type == Type::Uuid)
        };
        if columns.iter().all(is_id) && !self.router.is_key_unique(access) {
            format!("Pass {key} along with {searched}, and add {filter}.")
        } else {
            format!(
                "Index {searched} globally, unless the caller knows {key} and can add {filter}."
            )
        }
    }

    /// The access from whose rows the application could take the key, in place of a lookup join.
    fn source_of_key(&self, access: &Access) -> Option<&Access> {
        let others = self.shape.accesses.iter().zip(&self.plan.steps);
        let filtered = others.filter(|(_, step)| matches!(step.reach, Reach::Key(_)));
        filtered.map(|(other, _)| other).find(|other| self.is_key_joined_with(access, other))
    }

    /// Whether each column of the shard key of `keyed` is equated with some column of `other`.
    fn is_key_joined_with(&self, keyed: &Access, other: &Access) -> bool {
        let key = self.key_columns(keyed);
        let is_joined = |&column: &usize| {
            keyed.class_of(column).is_some_and(|class| other.column_in(class).is_some())
        };
        !key.is_empty() && key.iter().all(is_joined)
    }

    /// The problem of the first two accesses that need different shards. A pair that is joined is
    /// preferred, because the remedy can then name the missing condition.
    fn separate_sites(&self) -> Option<Finding> {
        let (accesses, steps) = (&self.shape.accesses, &self.plan.steps);
        let are_apart = |&(left, right): &(usize, usize)| {
            let sites = steps[left].site.zip(steps[right].site);
            sites.is_some_and(|(left_site, right_site)| left_site != right_site)
        };
        let joins = self.shape.joins.iter().map(|join| (join.left.access, join.right.access));
        let joined = joins.map(|(left, right)| (left.min(right), left.max(right)));
        let all = (0..steps.len()).flat_map(|right| (0..right).map(move |left| (left, right)));
        let (left, right) =
            joined.filter(are_apart).min().or_else(|| all.filter(are_apart).min())?;
        let route = steps[left].reach.route().max(steps[right].reach.route());
        let (left, right) = (&accesses[left], &accesses[right]);
        Some(Finding {
            route: route.max(Route::SeveralKeys),
            problem: format!(
                "Rows of {} are combined with rows of {} across shards.",
                self.name(left),
                self.name(right)
            ),
            change: self.join_remedy(left, right),
        })
    }

    /// The change that would let two accesses meet on one shard, or make their distance harmless.
    pub(super) fn join_remedy(&self, left: &Access, right: &Access) -> String {
        let abilities = self.router.abilities;
        // In `e.manager_id = m.id`, the key `m.id` is already joined with another column, so the
        // rows have different keys. Equating the keys as well would change the result.
        let has_two_keys =
            self.is_key_joined_with(left, right) || self.is_key_joined_with(right, left);
        let colocation = self.router.colocation(left.table);
        let are_colocated =
            colocation.is_some() && colocation == self.router.colocation(right.table);
        // PostgreSQL does not carry a value out of every subquery, so a join may not be enough.
        let needs_own_filter = abilities.joins == Joins::OnCoordinator && left.block != right.block;

        if [left.operation, right.operation].contains(&Operation::Insert) {
            "Read the rows first, then insert them with explicit keys.".into()
        } else if left.table == right.table && (has_two_keys || self.router.is_key_unique(left)) {
            "Query the two sides separately, or store the needed columns in the referring row."
                .into()
        } else if left.table == right.table {
            format!("Also equate {} on both sides, if the matching rows share it.", self.key(left))
        } else if are_colocated && !has_two_keys && needs_own_filter {
            format!(
                "Filter by both {} and {}, if the matching rows share the value.",
                self.key_filter(left),
                self.key_filter(right)
            )
        } else if are_colocated && !has_two_keys {
            format!(
                "Add {} to the join, if the matching rows share it.",
                self.key_join(left, right)
            )
        } else if abilities.colocates_tables {
            "Query the tables separately, or make the smaller one a reference table.".into()
        } else {
            format!(
                "{} does not co-locate tables, so store the needed columns in one of them if this \
                 must be one request.",
                abilities.name
            )
        }
    }

    /// The condition that would join two co-located tables on their shard keys.
    fn key_join(&self, left: &Access, right: &Access) -> String {
        let qualified = |access, column| self.qualified_column(access, column);
        let pairs = self.key_columns(left).iter().zip(self.key_columns(right));
        let conditions = pairs.map(|(&left_column, &right_column)| {
            format!("{} = {}", qualified(left, left_column), qualified(right, right_column))
        });
        conditions.collect::<Vec<_>>().join(" AND ")
    }
}

/// The remedy for a filter that lists several values of the shard key.
fn list_remedy(access: &Access) -> &'static str {
    if access.operation == Operation::Read {
        "Keep the list short or cache the rows; a long list reaches every shard."
    } else {
        "Run it once for each value, so that it commits on one shard."
    }
}
