//! Foreign key checks and referential actions.
//!
//! As in PostgreSQL, both run as generated statements in the same transaction. Inserting a child
//! row locks its parent FOR KEY SHARE, which blocks a concurrent delete.

use super::Gateway;
use super::write::Change;
use crate::catalog::{Catalog, Foreign, Table};
use crate::operator::{Comparison, Infix};
use crate::parse::ast::{
    Busy, Expr, ExprKind, From, Item, Locking, Name, Part, Query, Select, Source, SourceKind,
    Strength,
};
use crate::parse::statement::{Delete, Orphan, Statement, Update};
use crate::problem::{Outcome, Problem, Span};
use crate::step::Keys;
use crate::value::{Row, Value};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// A generated statement that checks a foreign key or cascades a write.
#[derive(Clone, Debug)]
pub(super) struct Follow {
    pub(super) statement: Statement,
    /// For a check: the required row count, and the error to raise otherwise.
    pub(super) wants: Option<(usize, Problem)>,
}

impl Catalog {
    /// Returns the foreign keys that reference `table`, with their child tables.
    fn naming<'c>(&'c self, table: &'c str) -> impl Iterator<Item = (&'c Rc<Table>, &'c Foreign)> {
        let all = self.tables.values().flat_map(|it| it.foreign.iter().map(move |key| (it, key)));
        all.filter(move |(_, key)| key.table == table)
    }

    /// Whether the table is the parent or child of any foreign key.
    #[must_use]
    pub fn is_linked(&self, table: &str) -> bool {
        self.tables.values().any(|it| {
            let named = it.foreign.iter().any(|key| key.table == table);
            named || it.name == table && !it.foreign.is_empty()
        })
    }
}

fn name(text: &str) -> Name {
    Name { text: text.into(), span: Span::default() }
}

fn expr(kind: ExprKind) -> Expr {
    Expr { kind, span: Span::default(), height: 4 }
}

fn column(table: &Table, at: usize) -> Expr {
    expr(ExprKind::Column(None, name(&table.columns[at].name)))
}

/// Builds the predicate `(columns) IN (keys)`.
fn having(table: &Table, columns: &[usize], keys: &[Vec<Value>]) -> Expr {
    if let [at] = columns {
        let keys = keys.iter().map(|key| expr(ExprKind::Literal(key[0].clone())));
        return expr(ExprKind::In(column(table, *at).into(), keys.collect(), false));
    }
    let equal = |(at, value): (&usize, &Value)| {
        let value = expr(ExprKind::Literal(value.clone()));
        let rest = vec![(Infix::Compare(Comparison::Equal), value)];
        expr(ExprKind::Chain(column(table, *at).into(), rest))
    };
    let all = |key: &Vec<Value>| expr(ExprKind::All(columns.iter().zip(key).map(equal).collect()));
    expr(ExprKind::Any(keys.iter().map(all).collect()))
}

fn rows(table: &Table, columns: &[usize], keys: &[Vec<Value>], most: Option<i64>) -> Statement {
    let span = Span::default();
    let kind = SourceKind::Named(name(&table.name));
    let source = Source { kind, alias: None, columns: Vec::new(), lateral: false, span };
    let select = Select {
        distinct: false,
        first_of: Vec::new(),
        items: columns.iter().map(|at| Item::Expr(column(table, *at), None)).collect(),
        from: vec![From { first: source, joins: Vec::new() }],
        filter: Some(having(table, columns, keys)),
        group: Vec::new(),
        having: None,
        windows: Vec::new(),
        span,
    };
    let (strength, busy) = (Strength::KeyShare, Busy::Wait);
    Statement::Query(Query {
        with: Vec::new(),
        first: Part::Select(select.into()),
        rest: Vec::new(),
        order: Vec::new(),
        limit: most.map(|most| expr(ExprKind::Literal(Value::Integer(most)))),
        offset: None,
        locks: vec![Locking { span, strength, of: Vec::new(), busy }],
    })
}

fn update(table: &Table, set: Vec<(Name, Expr)>, filter: Expr) -> Statement {
    Statement::Update(Update {
        with: Vec::new(),
        table: name(&table.name),
        alias: None,
        set,
        from: Vec::new(),
        filter: Some(filter),
        conflict: crate::parse::statement::Conflict::Fail,
        returning: Vec::new(),
    })
}

/// Returns the distinct keys without NULLs, as a list and as a set.
fn keys<'r>(rows: impl Iterator<Item = &'r Row>, columns: &[usize]) -> (Vec<Vec<Value>>, Keys) {
    let (mut all, mut known) = (Vec::new(), Keys::default());
    for row in rows {
        let key: Vec<Value> = columns.iter().map(|at| row[*at].clone()).collect();
        if !key.iter().any(Value::is_null) && known.enter(&key).1 {
            all.push(key);
        }
    }
    (all, known)
}

impl Gateway {
    /// Whether the statement writes to either side of a foreign key, and so needs a transaction.
    #[must_use]
    pub fn is_linked(&self, statement: &Statement) -> bool {
        let table = match statement {
            Statement::Insert(insert) => &insert.table,
            Statement::Update(update) => &update.table,
            Statement::Delete(delete) => &delete.table,
            _ => return false,
        };
        self.catalog.is_linked(&table.text)
    }

    pub(super) fn follows(&self, table: &Table, change: &Change, verb: &str) -> Vec<Follow> {
        let mut all = Vec::new();
        let old = || change.old.iter().chain(&change.was);
        for foreign in &table.foreign {
            let Some(other) = self.catalog.tables.get(&foreign.table) else { continue };
            // Keys that were already referenced need no check.
            let (_, known) = keys(old(), &foreign.columns);
            let (mut new, _) = keys(change.come.iter(), &foreign.columns);
            new.retain(|key| known.find(key).is_none());
            if !new.is_empty() {
                let message = format!(
                    "insert or update on table \"{}\" violates foreign key constraint \"{}\"",
                    table.name, foreign.name
                );
                let hint = format!("{} has no such row", other.name);
                let wants = Some((new.len(), Problem::new(message).hint(hint)));
                let statement = rows(other, &foreign.targets, &new, None);
                all.push(Follow { statement, wants });
            }
        }
        for (other, foreign) in self.catalog.naming(&table.name) {
            let (_, stays) = keys(change.come.iter(), &foreign.targets);
            let gone: Vec<&Row> = old()
                .filter(|row| {
                    let key = foreign.targets.iter().map(|at| row[*at].clone()).collect::<Vec<_>>();
                    stays.find(&key).is_none()
                })
                .collect();
            let (lost, _) = keys(gone.iter().copied(), &foreign.targets);
            if lost.is_empty() {
                continue;
            }
            let deletes = verb == "DELETE";
            let orphan = if deletes { foreign.on_delete } else { foreign.on_update };
            match orphan {
                Orphan::Refuse => {
                    let message = format!(
                        "update or delete on table \"{}\" violates foreign key constraint \"{}\" on table \"{}\"",
                        table.name, foreign.name, other.name
                    );
                    let statement = rows(other, &foreign.columns, &lost, Some(1));
                    all.push(Follow { statement, wants: Some((0, Problem::new(message))) });
                }
                Orphan::Null => {
                    let set = foreign.columns.iter().map(|at| {
                        (name(&other.columns[*at].name), expr(ExprKind::Literal(Value::Null)))
                    });
                    let filter = having(other, &foreign.columns, &lost);
                    let statement = update(other, set.collect(), filter);
                    all.push(Follow { statement, wants: None });
                }
                Orphan::Cascade if deletes => {
                    let filter = Some(having(other, &foreign.columns, &lost));
                    let table = name(&other.name);
                    let (from, returning) = (Vec::new(), Vec::new());
                    let delete =
                        Delete { with: Vec::new(), table, alias: None, from, filter, returning };
                    all.push(Follow { statement: Statement::Delete(delete), wants: None });
                }
                Orphan::Cascade => {
                    for row in gone {
                        let new =
                            change.come.iter().find(|it| it.last() == row.get(table.columns.len()));
                        let Some(new) = new else { continue };
                        let set =
                            foreign.columns.iter().zip(&foreign.targets).map(|(at, target)| {
                                let value = expr(ExprKind::Literal(new[*target].clone()));
                                (name(&other.columns[*at].name), value)
                            });
                        let old = foreign.targets.iter().map(|at| row[*at].clone()).collect();
                        let filter = having(other, &foreign.columns, &[old]);
                        let statement = update(other, set.collect(), filter);
                        all.push(Follow { statement, wants: None });
                    }
                }
            }
        }
        all
    }

    pub(super) fn foreign(
        &self,
        table: &Table,
        create: &crate::parse::statement::CreateTable,
    ) -> Outcome<Vec<Foreign>> {
        let mut all = Vec::with_capacity(create.foreign.len());
        for spec in &create.foreign {
            let own = spec.table.text == table.name;
            let other = if own { Rc::new(table.clone()) } else { self.table(&spec.table)? };
            let columns = spec.columns.iter().map(|it| super::change::place(table, it));
            let columns = columns.collect::<Outcome<Vec<usize>>>()?;
            let targets = if spec.targets.is_empty() {
                let primary = other.indexes.iter().find(|it| it.primary);
                primary.map_or_else(Vec::new, |it| it.columns.clone())
            } else {
                let targets = spec.targets.iter().map(|it| super::change::place(&other, it));
                targets.collect::<Outcome<Vec<usize>>>()?
            };
            let same = |columns: &[usize]| {
                columns.len() == targets.len() && targets.iter().all(|it| columns.contains(it))
            };
            let is_unique = other.indexes.iter().any(|it| it.is_key() && same(&it.columns));
            if !is_unique || targets.len() != columns.len() {
                let message = format!("nothing in {} is unique in these columns", other.name);
                return Err(Problem::at(spec.table.span, message)
                    .hint("a foreign key names a primary key, or other columns that are unique"));
            }
            let names: Vec<&str> = spec.columns.iter().map(|it| it.text.as_str()).collect();
            let name = format!("{}_{}_fkey", table.name, names.join("_"));
            let (on_delete, on_update) = (spec.on_delete, spec.on_update);
            let table = other.name.clone();
            all.push(Foreign { name, columns, table, targets, on_delete, on_update });
        }
        Ok(all)
    }

    pub(super) fn needs_no(&self, table: &Name) -> Outcome<()> {
        let mut naming = self.catalog.naming(&table.text).filter(|(it, _)| it.name != table.text);
        match naming.next() {
            None => Ok(()),
            Some((other, _)) => {
                let message = format!("rows of {} name those of {}", other.name, table.text);
                Err(Problem::at(table.span, message).hint("drop that table first"))
            }
        }
    }
}
