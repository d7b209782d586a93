//! Notices the statements that may turn a personal value into text that no search would recognize.
//!
//! If a query sends `upper(email)` abroad, the address has leaked, although its stored spelling
//! never left. The checker cannot follow such a value, so it must not claim that the rule held.
//!
//! `operands` finds the names from which a statement computes text, but does not resolve them.
//! Distrusting all of them would leave a rule untested after any `upper(region)`. This module
//! therefore distinguishes three levels of suspicion. For a rule on `people.email`, they are:
//!
//! 1. An operand has the name of a personal column, as in `select upper(email) from people`. The
//!    rule is untested.
//! 2. The statement reads the rule's table or a view, and an operand is no column of the tables
//!    that it reads, as in `select p::text from people p`. The operand is then an alias or a whole
//!    row, which may well hold the address. The rule is untested too, with a reason of its own.
//! 3. Any other statement computes text and reads a table, as `select upper(note) from orders`
//!    does. That is harmless unless `note` is a copy or an alias of the address. The rule can still
//!    hold, but its verdict counts the statement as unchecked.
//!
//! The parent module explains a rule, and the crate root defines *untested*.

use super::Rule;
use super::operands::text_operands;
use super::schema::Schema;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::scanner::{Token, scan};

/// The evidence so far that statements have derived new text from personal values.
#[derive(Clone, Debug, Default)]
pub(super) struct Derivations {
    /// `None` until the first `on_catalog`.
    catalog: Option<Rc<Catalog>>,
    /// Whether a statement has computed text from a personal column (level 1).
    has_personal_operand: bool,
    /// Whether a statement has computed text from an alias or a whole row (level 2).
    has_unresolved_operand: bool,
    /// The statements of levels 2 and 3, and the computed definitions that precede the rule.
    unchecked_statements: u64,
}

impl Derivations {
    /// Keeps the catalog in which the names of later statements are looked up.
    pub(super) fn on_catalog(&mut self, catalog: &Catalog) {
        // The definitions in the first catalog came from statements that preceded the rule. Those
        // of later ones have passed through `on_statement`.
        if self.catalog.is_none() {
            self.unchecked_statements += count_computed_definitions(catalog);
        }
        self.catalog = Some(Rc::new(catalog.clone()));
    }

    /// Assigns a statement to its level of suspicion, if it computes text at all.
    pub(super) fn on_statement(&mut self, sql: &str, rule: &Rule, schema: &Schema) {
        let tokens: Vec<Token<'_>> = scan(sql).collect();
        let operands = text_operands(&tokens);
        if operands.is_empty() {
            return;
        }
        if operands.iter().any(|name| schema.is_personal_column(rule, name)) {
            self.has_personal_operand = true;
            return;
        }

        let Some(catalog) = &self.catalog else { return };
        let relations = read_relations(&tokens, catalog);
        // A view may hide any table.
        let may_read_rule_table = relations.iter().any(|relation| {
            relation == schema.followed.name() || catalog.views.contains_key(relation)
        });
        if may_read_rule_table && operands.iter().any(|name| !has_column(&relations, name, catalog))
        {
            self.has_unresolved_operand = true;
        }
        if !relations.is_empty() {
            self.unchecked_statements += 1;
        }
    }

    /// The reason why derived text leaves the rule untested, if it does.
    pub(super) fn untested_reason(&self) -> Option<&'static str> {
        if self.has_personal_operand {
            Some(
                "a statement computes new text from a personal column, which cannot be recognized \
                 in other places",
            )
        } else if self.has_unresolved_operand {
            Some(
                "a statement computes new text from an alias or a whole row, which may hold \
                 personal values",
            )
        } else {
            None
        }
    }

    /// The number of statements that a verdict of `Holds` must admit to.
    pub(super) fn unchecked_statements(&self) -> u64 {
        self.unchecked_statements
    }
}

/// The number of views, expression indexes and generated columns, each of which may compute text.
fn count_computed_definitions(catalog: &Catalog) -> u64 {
    let mut count = catalog.views.len();
    for table in catalog.tables.values() {
        count += table.indexes.iter().filter(|index| !index.key_exprs.is_empty()).count();
        count += table.columns.iter().filter(|column| column.generated.is_some()).count();
    }
    count as u64
}

/// The tables and views that a statement may read, with each partition replaced by its table.
fn read_relations(tokens: &[Token<'_>], catalog: &Catalog) -> Vec<String> {
    // An INSERT reads its target only in RETURNING, or to update a conflicting row.
    let reads_target = tokens.iter().any(|token| token.is_any(&["returning", "update"]));
    let sources = tokens.windows(2).filter(|pair| reads_target || !pair[0].is("into"));
    let names = sources.filter_map(|pair| pair[1].name());
    let relations = names.filter_map(|name| match catalog.table(&name) {
        Some(table) => Some(table.name.clone()),
        None => catalog.views.contains_key(&name).then_some(name),
    });
    relations.collect()
}

/// Whether a table among `relations` declares the column. The catalog lists no columns for a view.
fn has_column(relations: &[String], column: &str, catalog: &Catalog) -> bool {
    let mut tables = relations.iter().filter_map(|relation| catalog.tables.get(relation));
    tables.any(|table| table.column_position(column).is_some())
}
