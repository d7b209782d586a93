//! Combines declared foreign keys with the relations that joins and names suggest.
//!
//! Many schemas declare few foreign keys, but the search needs relations to co-locate tables. A
//! join that covers a unique key of one table suggests that the other table refers to it. For
//! example, `orders.buyer = users.id` suggests that `buyer` refers to `users`, because `id` is
//! unique there. `relations_by_name` makes further suggestions from naming conventions.
//!
//! Suggestions are considered from the strongest to the weakest: those that a join and a name agree
//! on, then those from joins, then those from names. One is skipped if its columns already have a
//! parent, if it reverses a known relation, or if a sequence fills one of its columns.

use super::{Shape, relations_by_name};
use crate::model::{Evidence, Relation, Schema, Table};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{string::String, vec::Vec};

/// An inferred relation, with tables and columns as positions instead of names.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Reference {
    pub table: usize,
    pub columns: Vec<usize>,
    pub parent: usize,
    pub parent_columns: Vec<usize>,
}

/// The primary key, then the other keys that are unique among all rows.
pub(crate) fn unique_keys(table: &Table) -> Vec<Vec<usize>> {
    let mut indexes: Vec<_> =
        table.indexes.iter().filter(|it| it.is_unique || it.is_primary).collect();
    indexes.retain(|it| it.predicate.is_none() && !it.columns.is_empty());
    indexes.sort_by_key(|it| (!it.is_primary, it.columns.len()));
    indexes
        .iter()
        .filter_map(|index| index.columns.iter().map(|it| table.position(it)).collect())
        .collect()
}

/// All relations of the schema, declared and inferred, grouped by the referring table.
pub(super) fn infer(schema: &Schema, shapes: &[Result<Shape, String>]) -> Vec<Relation> {
    let keys: Vec<_> = schema.tables.iter().map(unique_keys).collect();
    let named = relations_by_name::infer(schema, &keys);
    let joined: BTreeSet<_> =
        shapes.iter().flatten().flat_map(|it| from_joins(it, &keys)).collect();
    let named_parents: BTreeMap<_, _> =
        named.iter().map(|it| ((it.table, &it.columns), it.parent)).collect();
    // Two children of one parent can be joined without either referring to the other.
    let joins_siblings = |it: &Reference| {
        let parent = named_parents.get(&(it.table, &it.columns));
        parent.is_some() && parent == named_parents.get(&(it.parent, &it.parent_columns))
    };
    let mut unnamed: Vec<_> = joined.iter().filter(|it| !joins_siblings(it)).collect();
    // A one-to-one join suggests both directions. An extension table tends to have the longer name.
    unnamed.sort_by_key(|it| schema.tables[it.parent].name.len());
    let confirmed = named.iter().filter(|it| joined.contains(it));
    let by_join = confirmed.chain(unnamed).map(|it| (it, Evidence::Join));
    let mut relations: Vec<_> = schema.tables.iter().map(|it| it.foreign_keys.clone()).collect();
    for (reference, evidence) in by_join.chain(named.iter().map(|it| (it, Evidence::Name))) {
        let new = reference.to_relation(schema, evidence);
        let covers = |columns: &[String]| new.columns.iter().all(|it| columns.contains(it));
        // A known relation makes the new one redundant if it is a declared one to the same parent
        // through the same last column, or if it covers all the new columns. An inferred relation
        // with more columns and another parent does not count.
        let is_known = relations[reference.table].iter().any(|it| {
            let is_declared = it.evidence == Evidence::Declared;
            let is_variant = it.parent == new.parent
                && new.columns.last().is_some_and(|last| it.columns.contains(last));
            is_declared && is_variant
                || covers(&it.columns)
                    && (is_declared
                        || it.parent == new.parent
                        || it.columns.len() == new.columns.len())
        });
        let is_reverse = relations[reference.parent]
            .iter()
            .any(|it| it.parent == new.table && covers(&it.parent_columns));
        let is_generated = reference
            .columns
            .iter()
            .any(|it| schema.tables[reference.table].columns[*it].is_serial);
        if !is_known && !is_reverse && !is_generated {
            relations[reference.table].push(new);
        }
    }
    relations.concat()
}

/// A join that covers a unique key of one side refers to that side.
fn from_joins(shape: &Shape, keys: &[Vec<Vec<usize>>]) -> Vec<Reference> {
    let both_ways: BTreeSet<_> =
        shape.joins.iter().flat_map(|[a, b]| [(*a, *b), (*b, *a)]).collect();
    let references =
        both_ways.into_iter().filter_map(|((child, column), (parent, parent_column))| {
            let (child, parent) = (&shape.accesses[child], &shape.accesses[parent]);
            // Finds the child's column that equals a column of the parent's key. The other columns
            // of a composite key may be equated indirectly, through a shared class.
            let counterpart = |key_column: &usize| {
                if *key_column == parent_column {
                    return Some(column);
                }
                let class = parent.class_of(*key_column)?;
                child.equalities.iter().find(|it| it.1 == class).map(|it| it.0)
            };
            let is_copy = parent.operation == super::Operation::Insert;
            keys[parent.table]
                .iter()
                .filter(|key| !is_copy && key.contains(&parent_column))
                .find_map(|key| {
                    let columns = key.iter().map(counterpart).collect::<Option<_>>()?;
                    Some(Reference {
                        table: child.table,
                        columns,
                        parent: parent.table,
                        parent_columns: key.clone(),
                    })
                })
        });
    references.filter(|it| it.table != it.parent || it.columns != it.parent_columns).collect()
}

impl Reference {
    fn to_relation(&self, schema: &Schema, evidence: Evidence) -> Relation {
        let (table, parent) = (&schema.tables[self.table], &schema.tables[self.parent]);
        let names = |table: &Table, columns: &[usize]| {
            columns.iter().map(|it| table.columns[*it].name.clone()).collect()
        };
        Relation {
            table: table.name.clone(),
            columns: names(table, &self.columns),
            parent: parent.name.clone(),
            parent_columns: names(parent, &self.parent_columns),
            evidence,
            ..Relation::default()
        }
    }
}
