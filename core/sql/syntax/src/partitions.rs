//! Parses the clauses of the two kinds of partitions.
//!
//! *Declarative partitions* are PostgreSQL's: each is created with PARTITION OF and has its own
//! bound. *Time partitions* are this engine's: `PARTITION BY RANGE (column) EVERY width` divides a
//! table into ranges of equal width, so that old ones can be dropped or archived as a whole.

use crate::Parser;
use crate::ast::{Expr, ExprKind};
use crate::schema::{AlterTableAction, BoundSpec, PartitionKeySpec, PartitionStrategy};
use crate::statement::{CreateTable, PartitionAction, PartitionBy};
use alloc::boxed::Box;
use shardlab_sql_value::SqlResult;

impl Parser<'_> {
    /// Parses the rest of PARTITION BY. `[START value] EVERY width` selects time partitions.
    pub(crate) fn parse_partition_by(&mut self, table: &mut CreateTable) -> SqlResult<()> {
        let strategy = if self.eat_keyword("range") {
            PartitionStrategy::Range
        } else if self.eat_keyword("list") {
            PartitionStrategy::List
        } else if self.eat_keyword("hash") {
            PartitionStrategy::Hash
        } else {
            return Err(self.unexpected("RANGE, LIST or HASH"));
        };
        self.expect_symbol("(")?;
        let keys = self.parse_comma_separated(Self::parse_expr)?;
        if self.eat_ident().is_some() {
            return Err(self.refusal("an operator class in a partition key"));
        }
        self.expect_symbol(")")?;
        match (strategy, &keys[..]) {
            (PartitionStrategy::Range, [Expr { kind: ExprKind::Column { name, .. }, .. }])
                if self.at_keyword("start") || self.at_keyword("every") =>
            {
                let start = if self.eat_keyword("start") { Some(self.parse_expr()?) } else { None };
                self.expect_keyword("every")?;
                table.partition_by = Some(Box::new(PartitionBy {
                    column: name.clone(),
                    start,
                    every: self.parse_expr()?,
                }));
            }
            _ => table.partition_key = Some(PartitionKeySpec { strategy, keys }),
        }
        Ok(())
    }

    /// Parses the `FOR VALUES …` or DEFAULT of a declarative partition.
    pub(crate) fn parse_partition_bound(&mut self) -> SqlResult<BoundSpec> {
        if self.at_symbol("(") {
            Err(self.refusal("a partition with its own constraints or defaults"))
        } else if self.eat_keyword("default") {
            Ok(BoundSpec::Default)
        } else if self.eat_keywords(&["for", "values", "in"]) {
            self.parse_value_list().map(BoundSpec::List)
        } else if self.eat_keywords(&["for", "values", "from"]) {
            let from = self.parse_value_list()?;
            self.expect_keyword("to")?;
            Ok(BoundSpec::Range(from, self.parse_value_list()?))
        } else if self.eat_keywords(&["for", "values", "with"]) {
            self.expect_symbol("(")?;
            self.expect_keyword("modulus")?;
            let modulus = self.parse_signed_integer()?;
            self.expect_symbol(",")?;
            self.expect_keyword("remainder")?;
            let remainder = self.parse_signed_integer()?;
            self.expect_symbol(")")?;
            Ok(BoundSpec::Hash { modulus, remainder })
        } else {
            Err(self.unexpected("FOR VALUES or DEFAULT"))
        }
    }

    /// Parses an optional ATTACH, DETACH or `{DROP | ARCHIVE} PARTITIONS BEFORE value`.
    pub(crate) fn parse_partition_action(&mut self) -> SqlResult<Option<AlterTableAction>> {
        if self.eat_keywords(&["attach", "partition"]) {
            return Ok(Some(AlterTableAction::Attach(
                self.parse_table_name()?,
                self.parse_partition_bound()?,
            )));
        }
        if self.eat_keywords(&["detach", "partition"]) {
            let name = self.parse_table_name()?;
            self.eat_keyword("concurrently");
            self.refuse_clauses("DETACH PARTITION", &["finalize"])?;
            return Ok(Some(AlterTableAction::Detach(name)));
        }
        let action = if self.eat_phrase("drop partitions before") {
            PartitionAction::Drop
        } else if self.eat_phrase("archive partitions before") {
            PartitionAction::Archive
        } else {
            return Ok(None);
        };
        Ok(Some(AlterTableAction::Partitions(action, self.parse_expr()?)))
    }
}
