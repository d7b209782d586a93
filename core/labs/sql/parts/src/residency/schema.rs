//! Follows the table and the columns of a residency rule through schema changes.
//!
//! A rule names its columns once, and keeps watching them if they are renamed. Some changes let
//! personal values appear where the checker does not learn them, however. For example, after
//! `rename email to old_email, add email text`, new addresses go to a column that is not watched.
//! This module notes such changes, and the checker then reports the rule as untested.
//!
//! The parent module explains a rule, and the crate root defines *untested*.

use super::Rule;
use crate::Tables;
use crate::renames::FollowedTable;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::Table;
use shardlab_sql::value::Type;

/// The table with the personal data, and the positions of the rule's columns in it.
#[derive(Clone, Debug)]
pub(super) struct Source {
    pub table: Rc<Table>,
    pub home: usize,
    pub personal: Vec<usize>,
}

impl Source {
    fn find(followed: &FollowedTable, rule: &Rule) -> Option<Self> {
        let personal = rule.personal_columns.iter().map(|name| followed.original_position(name));
        Some(Self {
            table: followed.table.clone()?,
            home: followed.original_position(&rule.home_column)?,
            personal: personal.collect::<Option<_>>()?,
        })
    }
}

/// The present definition of a rule's table, and the changes that have left the rule untested.
#[derive(Clone, Debug, Default)]
pub(super) struct Schema {
    pub followed: FollowedTable,
    /// `None` unless the table exists with all the columns of the rule.
    pub source: Option<Source>,
    /// Whether the table has lost a column of the rule, so that new values may go unnoticed.
    pub has_lost_column: bool,
    /// Whether a name in the rule has passed to a table or column that is not followed.
    pub has_reused_name: bool,
    /// Whether a personal column has had a type whose values are not text.
    pub has_other_type: bool,
}

impl Schema {
    pub(super) fn new(rule: &Rule) -> Self {
        Self { followed: FollowedTable::new(&rule.table), ..Self::default() }
    }

    /// Finds the rule's columns after a schema change. `knows_values` tells whether the checker has
    /// learned any personal value so far.
    pub(super) fn follow(&mut self, rule: &Rule, tables: Tables<'_>, knows_values: bool) {
        let is_same_table = self.followed.follow_columns(tables);

        // A missing column may simply not have been added yet. It is lost only if this table had
        // it, or if an earlier table of the same name has supplied personal values.
        let source = Source::find(&self.followed, rule);
        let lacks_column = self.followed.table.is_some() && source.is_none();
        let had_all_columns = is_same_table && self.source.is_some();
        self.has_lost_column |= lacks_column && (had_all_columns || knows_values);
        self.source = source;

        self.has_reused_name |= self.is_name_reused(rule, tables);
        if let Some(Source { table, personal, .. }) = &self.source {
            let mut types = personal.iter().map(|position| table.columns[*position].data_type);
            self.has_other_type |=
                types.any(|data_type| !data_type.is_string() && data_type != Type::Uuid);
        }
    }

    /// Whether a personal column has this name, in the rule or after a rename.
    pub(super) fn is_personal_column(&self, rule: &Rule, name: &str) -> bool {
        let has_name = |source: &Source| {
            let position = source.table.column_position(name);
            position.is_some_and(|position| source.personal.contains(&position))
        };
        rule.personal_columns.iter().any(|column| column == name)
            || self.source.as_ref().is_some_and(has_name)
    }

    /// Whether a name in the rule has become ambiguous. After `rename name to old, add name`, the
    /// rule may mean either column, and the same can happen to the table.
    fn is_name_reused(&self, rule: &Rule, tables: Tables<'_>) -> bool {
        let followed = &self.followed;
        // `position` finds the column that has a name now, and `original_position` the one that had
        // it first. Two personal columns may swap their names, since both stay watched.
        let is_reused = |name: &String| {
            let position = followed.position(name);
            let is_watched = |other: &String| followed.original_position(other) == position;
            position.is_some() && !rule.personal_columns.iter().any(is_watched)
        };
        let is_table_name_reused =
            *followed.name() != *rule.table && tables.catalog().tables.contains_key(&*rule.table);
        let is_home_name_reused =
            followed.position(&rule.home_column) != followed.original_position(&rule.home_column);
        is_table_name_reused || is_home_name_reused || rule.personal_columns.iter().any(is_reused)
    }
}
