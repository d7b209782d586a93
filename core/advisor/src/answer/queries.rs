//! Finds the statements that should change under the recommended design.
//!
//! The cost model's plan tells whether a statement needs several shards, and its shape tells why.
//! Four kinds of problem are reported: a write that the design affects, a join across shards, a
//! missing shard key, and a list of keys. Each comes with the most specific remedy that applies.
//!
//! For example, if `orders` is sharded by `customer_id`, a lookup by its primary key `id` goes to
//! every shard. The advice is to pass `customer_id` along with `id` and to filter by both.

use super::{list, total_calls};
use crate::Advisor;
use crate::access::{Access, Binding, Operation, Shape, unique_keys};
use crate::model::{Design, Placement, QueryAdvice, Table, TableDesign, Target};
use crate::search::{Evaluation, Plan, Route};
use alloc::{collections::BTreeSet, format, string::String, vec::Vec};

const MAX_FINDINGS_PER_STATEMENT: usize = 3;

/// A problem and the change that solves it.
type Finding = (String, String);

/// One template's shape, with its plan under the recommended design.
struct Statement<'a> {
    advisor: &'a Advisor,
    design: &'a Design,
    shape: &'a Shape,
    plan: &'a Plan,
}

/// Advice for each statement that has a problem, with the most frequent statement first.
pub(super) fn queries(
    advisor: &Advisor,
    design: &Design,
    evaluation: &Evaluation,
) -> Vec<QueryAdvice> {
    let templates = &advisor.input.workload.templates;
    let calls = total_calls(templates).max(1) as f64;
    let mut advice = Vec::new();
    for ((template, shape), plan) in
        templates.iter().zip(&advisor.analysis.shapes).zip(&evaluation.plans)
    {
        let (Ok(shape), Some(plan)) = (shape, plan) else { continue };
        let (problems, mut changes): (Vec<_>, Vec<_>) =
            Statement { advisor, design, shape, plan }.findings().into_iter().unzip();
        changes.dedup();
        if !problems.is_empty() {
            advice.push(QueryAdvice {
                sql: template.sql.clone(),
                share: template.calls as f64 / calls,
                problem: problems.join(" "),
                change: changes.join(" "),
            });
        }
    }
    advice.sort_by(|a, b| b.share.total_cmp(&a.share));
    advice
}

fn key_filter(design: &TableDesign) -> String {
    design
        .key
        .iter()
        .map(|it| format!("{}.{it} = ?", design.table))
        .collect::<Vec<_>>()
        .join(" AND ")
}

impl Statement<'_> {
    fn findings(&self) -> Vec<Finding> {
        let accesses = || self.shape.accesses.iter();
        let writes = accesses().filter_map(|it| self.write(it));
        // Tables that are joined on their keys need only one filter.
        let mut keys = BTreeSet::new();
        let unrouted = accesses().filter(|it| {
            self.is_unrouted(it) && self.key_classes(it).is_none_or(|it| keys.insert(it))
        });
        let mut problems = BTreeSet::new();
        let findings =
            writes.chain(self.distributed_join()).chain(unrouted.map(|it| self.missing_key(it)));
        findings
            .chain(accesses().find_map(|it| self.key_list(it)))
            .filter(|it| problems.insert(it.0.clone()))
            .take(MAX_FINDINGS_PER_STATEMENT)
            .collect()
    }

    fn table(&self, access: &Access) -> (&Table, &TableDesign) {
        (&self.advisor.input.schema.tables[access.table], &self.design.tables[access.table])
    }

    /// The class of each shard key column of an access, or `None` if one of them is equated with
    /// nothing. Two sharded accesses with the same classes are joined on their keys.
    fn key_classes(&self, access: &Access) -> Option<Vec<usize>> {
        let (table, design) = self.table(access);
        design.key.iter().map(|it| access.class_of(table.position(it)?)).collect()
    }

    /// Whether an access lacks its shard key, and so scatters or needs a global index.
    fn is_unrouted(&self, access: &Access) -> bool {
        let is_given = |class: &usize| self.shape.classes[*class] != Binding::Free;
        (self.plan.unrouted_tables.contains(&access.table) || self.global_index(access).is_some())
            && !self.key_classes(access).is_some_and(|it| it.iter().all(is_given))
    }

    fn includes_key(&self, access: &Access, columns: &[usize]) -> bool {
        let (table, design) = self.table(access);
        columns.iter().any(|it| design.key.contains(&table.columns[*it].name))
    }

    /// The problem of a write that lacks a backfilled key, assigns the shard key, or changes a
    /// reference table.
    fn write(&self, access: &Access) -> Option<Finding> {
        let TableDesign { table, key, placement, backfill, .. } = self.table(access).1;
        let key = list(key);
        match (access.operation, backfill) {
            (Operation::Read, _) => None,
            (Operation::Insert, Some(relation)) => Some((
                format!("The insert lacks the new column {table}.{key}."),
                format!(
                    "Supply {key}, from the {} row that {} refers to.",
                    relation.parent,
                    list(&relation.columns)
                ),
            )),
            _ if self.includes_key(access, &access.updated) => Some((
                format!("Assigning {table}.{key} can move the row to another shard."),
                format!(
                    "Remove {key} from SET. If it must change, delete the row and insert it again."
                ),
            )),
            _ if *placement == Placement::Reference => Some((
                format!("The write goes to every copy of {table}."),
                format!(
                    "Batch such writes outside busy transactions, or pin {table} as unsharded."
                ),
            )),
            _ => None,
        }
    }

    /// The problem of the first join whose two sides may be on different shards.
    fn distributed_join(&self) -> Option<Finding> {
        let joins = self.shape.joins.iter().filter(|_| self.plan.has_distributed_join);
        let mut pairs = joins.map(|join| join.map(|it| &self.shape.accesses[it.0]));
        let pair = pairs.find(|pair| {
            let [left, right] = pair.map(|it| self.key_classes(it));
            pair.iter().all(|it| self.table(it).1.placement != Placement::Reference)
                && (left.is_none() || left != right)
        })?;
        let [left, right] = pair.map(|it| self.table(it).1);
        let (a, b) = (&left.table, &right.table);
        // A key that is joined with some other column names a second owner, such as a followee.
        let has_two_owners = [pair, [pair[1], pair[0]]].iter().any(|[one, other]| {
            self.key_classes(one).is_some_and(|key| {
                key.iter().all(|class| other.equalities.iter().any(|it| it.1 == *class))
            })
        });
        let change = if pair.iter().any(|it| it.operation == Operation::Insert) {
            "Read the rows first, then insert them with explicit keys.".into()
        } else if a == b {
            format!("Also equate {} on both sides, if the matching rows share it.", list(&left.key))
        } else if left.group == right.group && !has_two_owners {
            let terms: Vec<_> = left
                .key
                .iter()
                .zip(&right.key)
                .map(|(x, y)| format!("{a}.{x} = {b}.{y}"))
                .collect();
            format!("Add {} to the join, if the matching rows share it.", terms.join(" AND "))
        } else {
            format!("Query {a} and {b} separately, or store the needed columns in one of them.")
        };
        Some((format!("Rows of {a} are matched with rows of {b} across shards."), change))
    }

    /// The problem of a statement that gives several values for the shard key, as with IN.
    fn key_list(&self, access: &Access) -> Option<Finding> {
        if self.plan.route != Route::MultiShard || access.operation == Operation::Insert {
            return None;
        }
        let is_list = |class: &usize| {
            matches!(self.shape.classes[*class], Binding::List(_) | Binding::Array(_))
        };
        let design = self.table(access).1;
        let (table, key) = (&design.table, list(&design.key));
        let change = if access.operation == Operation::Read {
            "Keep the list short or cache the rows; a long list reaches every shard."
        } else {
            "Run it once for each value, so that it commits on one shard."
        };
        let problem = format!("The listed values of {table}.{key} can be on different shards.");
        self.key_classes(access)?.iter().any(is_list).then(|| (problem, change.into()))
    }

    /// The column of a global index through which the access can find its rows.
    fn global_index(&self, access: &Access) -> Option<&String> {
        let (table, design) = self.table(access);
        let may_use =
            self.plan.route >= Route::GlobalIndex && access.operation != Operation::Insert;
        let is_given = |column| may_use && *self.shape.binding(access, column) != Binding::Free;
        design.global_indexes.iter().find(|name| table.position(name).is_some_and(is_given))
    }

    fn missing_key(&self, access: &Access) -> Finding {
        let (table, design) = self.table(access);
        let (name, key) = (&table.name, list(&design.key));
        if let Some(index) = self.global_index(access) {
            let change = match self.advisor.options.target {
                Target::Vitess | Target::CockroachDb => {
                    format!("Add {} where it is known.", key_filter(design))
                }
                _ => format!("Look up {key} in the index first, then add {}.", key_filter(design)),
            };
            return (
                format!("Finding {name} by {index} takes a read of the global index."),
                change,
            );
        }
        (
            format!("Without a value for {name}.{key}, it goes to every shard."),
            self.scatter_remedy(access),
        )
    }

    fn scatter_remedy(&self, access: &Access) -> String {
        let (table, design) = self.table(access);
        let (key, filter) = (list(&design.key), key_filter(design));
        let is_given = |column: &usize| *self.shape.binding(access, *column) != Binding::Free;
        let filtered =
            list((0..table.columns.len()).filter(is_given).map(|it| &table.columns[it].name));
        let unique_key = unique_keys(table).into_iter().find(|key| key.iter().all(is_given));
        if access.operation == Operation::Insert {
            format!("Insert the rows of one {key} at a time.")
        } else if self.includes_key(access, &access.optional) {
            format!("Only some branches of the OR give {key}; run those as a separate statement.")
        } else if self.includes_key(access, &access.ranges) {
            format!("Hashing scatters a range of {key}; list its values with IN if they are few.")
        } else if let Some(columns) = unique_key {
            let columns = list(columns.iter().map(|it| &table.columns[*it].name));
            format!("Pass {key} along with {columns}, and add {filter}.")
        } else if self.shape.accesses.iter().any(|it| it.operation != Operation::Read) {
            format!("Add {filter} and run it once for each value, so that it commits on one shard.")
        } else if !filtered.is_empty() {
            format!("Add {filter} if it is known; otherwise keep a lookup table by {filtered}.")
        } else if self.shape.classes.iter().any(|it| *it != Binding::Free) {
            format!("Add {filter} if the caller needs only one value; otherwise cache the result.")
        } else {
            format!("Add {filter}, or run it on an analytics copy if it must cover all rows.")
        }
    }
}
