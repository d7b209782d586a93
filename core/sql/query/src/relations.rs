//! Looks up relations by name, for the binder and for DDL. As in PostgreSQL, a *relation* is
//! anything in the one namespace that tables, partitions, views, indexes and sequences share.
//! Change feeds are in that namespace too.

use crate::catalog::{Catalog, Column, Table};
use crate::plan::Expr;
use crate::sequence::{Sequence, SequenceOwner, for_each_call};
use alloc::{format, rc::Rc, string::String, vec::Vec};
use shardlab_sql_syntax::relation_name;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value};

impl Catalog {
    /// The table called `name`. For the name of a partition, returns a copy of its root table in
    /// which `target_partition` is set.
    #[must_use]
    pub fn table(&self, name: &str) -> Option<Rc<Table>> {
        self.tables.get(name).cloned().or_else(|| {
            let root = self
                .tables
                .values()
                .find(|table| table.partitions.partitions.contains_key(name))?;
            Some(Rc::new(Table { target_partition: Some(name.into()), ..(**root).clone() }))
        })
    }

    /// The word that messages use for the relation `name`, or `None` if there is no such relation.
    pub fn relation_kind(&self, name: &str) -> Option<&'static str> {
        let kinds = [
            ("table", self.table(name).is_some()),
            ("view", self.views.contains_key(name)),
            ("index", self.index(name).is_some()),
            ("sequence", self.sequences.contains_key(name)),
            ("changefeed", self.feeds.contains_key(name)),
        ];
        kinds.into_iter().find_map(|(kind, exists)| exists.then_some(kind))
    }

    /// The error for a relation that is missing, or whose [`Self::relation_kind`] is not `kind`.
    pub fn not_a(&self, kind: &str, name: &str) -> SqlError {
        match self.relation_kind(name) {
            Some(_) => {
                let article = if kind == "index" { "an" } else { "a" };
                let message = format!("\"{name}\" is not {article} {kind}");
                SqlError::new(SqlState::WrongObjectType, message)
            }
            None => SqlError::new(
                SqlState::UndefinedTable,
                format!("relation \"{name}\" does not exist"),
            ),
        }
    }

    pub fn sequence(&self, name: &str) -> SqlResult<&Rc<Sequence>> {
        self.sequences.get(name).ok_or_else(|| self.not_a("sequence", name))
    }

    /// The name of the sequence that is dropped together with `column`, such as that of a SERIAL.
    pub(crate) fn owned_sequence(&self, table: &Table, column: &str) -> Option<String> {
        let owner =
            Some(SequenceOwner { table_created_at: table.created_at, column: column.into() });
        self.sequences
            .iter()
            .find(|(_, sequence)| sequence.owner == owner)
            .map(|(name, _)| name.clone())
    }
}

impl Column {
    /// The names of the sequences that the column's default passes to `nextval` and its relatives.
    pub fn sequences(&self) -> Vec<String> {
        let mut names = Vec::new();
        for_each_call(&self.default.expr, &mut |args| {
            if let Some(Expr::Literal(Value::Text(name))) = args.first() {
                names.extend(relation_name(name));
            }
        });
        names
    }
}
