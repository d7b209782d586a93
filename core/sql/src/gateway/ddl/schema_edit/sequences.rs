//! CREATE and ALTER SEQUENCE, and the sequences that serial and identity columns create implicitly.
//! This module edits only their definitions in the catalog; `dml::sequence_calls` hands out
//! their values.

use super::{SchemaEdit, choose_name};
use crate::gateway::ddl::user_types::install_type;
use crate::gateway::dml::plan::column_position;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Column, Table};
use shardlab_sql_query::executor::Executor;
use shardlab_sql_query::plan::{Expr, Function};
use shardlab_sql_query::sequence::{Sequence, SequenceId, SequenceOwner, has_call};
use shardlab_sql_query::types::{UserType, UserTypeKind};
use shardlab_sql_syntax::schema::{
    ColumnDefault, DefineSequence, QualifiedColumn, SequenceOptions,
};
use shardlab_sql_syntax::{SequenceFunction, ast, parse_expression, quote_regclass};
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value};

/// The default CACHE of a column's sequence, which spares most inserts a round trip.
const COLUMN_CACHE: i64 = 1_000;

/// Fails unless the column's default is just a call of `nextval`, cast to the column's type.
fn require_plain_nextval(column: &Column) -> SqlResult<()> {
    match &column.default.expr {
        Expr::Cast(call, _)
            if matches!(**call, Expr::Call(Function::Sequence(SequenceFunction::Next), _)) =>
        {
            Ok(())
        }
        _ => Err(unsupported(format_args!(
            "this change to the computed default of \"{}\"",
            column.name
        ))),
    }
}

/// The name of the sequence behind an identity column, or any other whose default is a plain call
/// of `nextval`. Such a default names exactly one.
fn only_sequence(column: &Column) -> String {
    column.sequences().into_iter().next().unwrap_or_default()
}

fn nextval_call(sequence: &str) -> SqlResult<ast::Expr> {
    parse_expression(&format!("nextval({})", quote_regclass(sequence)))
}

impl SchemaEdit<'_, '_> {
    /// Runs CREATE or ALTER SEQUENCE. `is_conditional` stands for IF NOT EXISTS or IF EXISTS.
    pub(super) fn define_sequence(&mut self, define: &DefineSequence) -> SqlResult<JobState> {
        let DefineSequence { name, options, .. } = define;
        if !define.is_new {
            self.cx.check_visible(&name.text)?;
            if !define.is_conditional || self.cx.gateway.catalog.relation_kind(&name.text).is_some()
            {
                self.alter_sequence(&name.text, options)?;
            }
            return Ok(command_complete("ALTER SEQUENCE"));
        }
        self.cx.check_persistence(name, define.is_temporary)?;
        if !self.cx.gateway.check_name_conflict(name, define.is_conditional)? {
            let id = SequenceId { created_at: self.cx.txn_id(), original_name: name.text.clone() };
            let mut sequence = Sequence::new(id, options)?;
            sequence.is_temporary = self.cx.claim_if(define.is_temporary).is_some();
            self.store_sequence(&name.text, sequence, options)?;
        }
        Ok(command_complete("CREATE SEQUENCE"))
    }

    pub(super) fn alter_sequence(
        &mut self,
        name: &str,
        options: &SequenceOptions,
    ) -> SqlResult<()> {
        let mut sequence = Sequence::clone(self.cx.gateway.catalog.sequence(name)?);
        sequence.alter(options)?;
        self.cx.gateway.check_position(&sequence)?;
        self.store_sequence(name, sequence, options)
    }

    /// Applies any OWNED BY option, and puts the sequence into the catalog.
    fn store_sequence(
        &mut self,
        name: &str,
        mut sequence: Sequence,
        options: &SequenceOptions,
    ) -> SqlResult<()> {
        let columns = self.cx.gateway.catalog.tables.values().flat_map(|table| &table.columns);
        let mut identities = columns.filter(|column| column.identity.is_some());
        // The outer `None` means that the statement has no OWNED BY, and the inner one OWNED BY
        // NONE.
        match &options.owner {
            None => {}
            Some(_) if identities.any(|column| column.sequences() == [name]) => {
                return Err(unsupported("changing the owner of an identity sequence"));
            }
            Some(None) => sequence.owner = None,
            Some(Some(QualifiedColumn { table, column })) => {
                let table = self.cx.resolve_table(table)?;
                column_position(&table, column)?;
                let is_temporary =
                    sequence.is_temporary || self.cx.gateway.catalog.temporary_id(name).is_some();
                if is_temporary != table.is_temporary {
                    return Err(unsupported("OWNED BY between temporary and permanent relations"));
                }
                sequence.owner = Some(SequenceOwner {
                    table_created_at: table.created_at,
                    column: column.text.clone(),
                });
            }
        }
        self.cx.gateway.catalog.sequences.insert(name.into(), Rc::new(sequence));
        Ok(())
    }

    /// Creates the sequence behind a serial or identity column.
    pub(super) fn add_column_sequence(
        &mut self,
        table: &mut Table,
        position: usize,
        default: &ColumnDefault,
    ) -> SqlResult<()> {
        let column = &mut table.columns[position];
        let mut options = SequenceOptions::default();
        if let ColumnDefault::Identity(identity, declared) = default {
            column.identity = Some(*identity);
            options = (**declared).clone();
        }
        // The sequence takes the type of its column, so an AS option would be a second one.
        if options.data_type.is_some() {
            return Err(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options"));
        }
        options.data_type = Some(column.data_type);
        options.cache.get_or_insert(COLUMN_CACHE);
        let name = match &options.name {
            Some(name) => {
                self.cx.gateway.check_name_conflict(name, /* if_not_exists */ false)?;
                name.text.clone()
            }
            None => choose_name(&self.cx.gateway.catalog, table, &[position], "seq"),
        };
        let id = SequenceId { created_at: self.cx.txn_id(), original_name: name };
        let sequence = Sequence::new(id, &options)?;
        self.attach_sequence(table, position, sequence)
    }

    /// Gives an identity column copied by LIKE its own sequence, restarted from the beginning.
    pub(super) fn copy_identity(
        &mut self,
        table: &mut Table,
        position: usize,
        source: &Table,
    ) -> SqlResult<()> {
        let source_name = only_sequence(&source.columns[position]);
        let mut sequence = Sequence::clone(self.cx.gateway.catalog.sequence(&source_name)?);
        sequence.id = SequenceId {
            created_at: self.cx.txn_id(),
            original_name: choose_name(&self.cx.gateway.catalog, table, &[position], "seq"),
        };
        // `Some(None)` is RESTART without a value.
        sequence.alter(&SequenceOptions { restart: Some(None), ..SequenceOptions::default() })?;
        self.attach_sequence(table, position, sequence)
    }

    /// Stores a sequence as owned by the column, and makes it the source of the column's default.
    fn attach_sequence(
        &mut self,
        table: &mut Table,
        position: usize,
        mut sequence: Sequence,
    ) -> SqlResult<()> {
        let (column, name) = (&mut table.columns[position], sequence.id.original_name.clone());
        sequence.owner =
            Some(SequenceOwner { table_created_at: table.created_at, column: column.name.clone() });
        self.cx.gateway.catalog.sequences.insert(name.clone(), Rc::new(sequence));
        self.set_generator(column, &name)
    }

    /// Makes `nextval` of the named sequence the column's default.
    fn set_generator(&self, column: &mut Column, sequence: &str) -> SqlResult<()> {
        self.set_default_expr(column, Some(&nextval_call(sequence)?))
    }

    /// Makes the sequence of an identity column follow a change of the column's type.
    pub(super) fn retype_identity(&mut self, column: &Column) -> SqlResult<()> {
        if column.identity.is_none() {
            return Ok(());
        }
        let options =
            SequenceOptions { data_type: Some(column.data_type), ..SequenceOptions::default() };
        column.sequences().iter().try_for_each(|name| self.alter_sequence(name, &options))
    }

    pub(super) fn rename_sequence(&mut self, old: &str, new: &str) -> SqlResult<()> {
        self.rename_in_domain_defaults(old, new)?;
        let sequences = &mut self.cx.gateway.catalog.sequences;
        if let Some(sequence) = sequences.remove(old) {
            sequences.insert(new.into(), sequence);
        }
        // Defaults refer to a sequence by name, so those that used it are now dangling.
        self.update_dangling_defaults(|edit, column| {
            require_plain_nextval(column).and_then(|()| edit.set_generator(column, new))
        })
    }

    /// Makes the domains whose defaults use the sequence `old` use `new`. The catalog must still
    /// have the old name, because a domain keeps its default as a syntax tree that has to be bound.
    fn rename_in_domain_defaults(&mut self, old: &str, new: &str) -> SqlResult<()> {
        let names: Vec<String> = self.cx.gateway.catalog.types.keys().cloned().collect();
        for name in names {
            // An earlier iteration may have updated this type's copy of its base domain.
            let mut user_type = UserType::clone(&self.cx.gateway.catalog.types[&name]);
            let UserTypeKind::Domain(domain) = &mut user_type.kind else { continue };
            let Some(default) = &domain.default else { continue };
            // A default that is invalid already must not prevent the rename.
            let Ok(default) = self.cx.binder().bind_default(default) else { continue };
            let column = Column { default, ..Column::new(&name, domain.base.clone()) };
            if column.sequences().iter().any(|sequence| sequence == old) {
                require_plain_nextval(&column)?;
                domain.default = Some(nextval_call(new)?);
                install_type(&mut self.cx.gateway.catalog, user_type.into());
            }
        }
        Ok(())
    }

    /// The value of a new column in the next existing row. A sequence must have been created by
    /// this same statement, so that values can be drawn by advancing its initial position.
    pub(super) fn next_default(&mut self, column: &Column) -> SqlResult<Value> {
        if !has_call(&column.default.expr) {
            let settings = self.cx.settings();
            let meter = self.cx.meter().with_random_seed(self.cx.gateway.next_random_seed());
            return Executor::scalar(settings.dialect, &meter)
                .evaluate(&*column.default.resolve(&settings)?, &[]);
        }
        require_plain_nextval(column)?;
        let txn = self.cx.txn_id();
        let name = only_sequence(column);
        let sequence = self.cx.gateway.catalog.sequences.get_mut(&name);
        let Some(sequence) = sequence.filter(|sequence| sequence.id.created_at == txn) else {
            return Err(unsupported("filling a new column from an existing sequence"));
        };
        let sequence = Rc::make_mut(sequence);
        sequence.initial = sequence.next(sequence.initial, &name)?;
        Ok(Value::Integer(sequence.initial.value))
    }
}
