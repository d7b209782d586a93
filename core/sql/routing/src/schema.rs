//! The tables and views that statements may name, with the constraints that can involve another
//! shard. The advisor and the SQL engine each describe their own catalog in these terms.
//!
//! A table or view with exactly the given name wins. Otherwise case is ignored, as MySQL may do.

use crate::shape::{self, Literals, Parameters, Shape, parse_template};
use alloc::{collections::BTreeMap, format, string::String, vec, vec::Vec};
use shardlab_sql_syntax::statement::{CreateView, ReferentialAction, Statement};
use shardlab_sql_syntax::{ast::ExprKind, parse_expression};
use shardlab_sql_value::Type;

/// A name may have this prefix, which tells a table or view from a CTE of the same name.
pub(crate) const DEFAULT_SCHEMA_PREFIX: &str = "public.";

/// A database's tables and views, indexed by name.
#[derive(Clone, Debug, Default)]
pub struct Schema {
    tables: Vec<Table>,
    /// Positions in `tables`, under both the exact and the lowercase name.
    positions: BTreeMap<String, usize>,
    /// The views, under their exact names.
    views: BTreeMap<String, CreateView>,
    /// By table, the other tables that have a foreign key to it.
    children: Vec<Vec<usize>>,
}

/// The shape of a parsed statement, with the values that the statement has for its parameters.
#[derive(Clone, Debug)]
pub struct ParsedCall {
    pub shape: Shape,
    pub arguments: Vec<String>,
}

/// A table's columns and constraints.
#[derive(Clone, Debug, Default)]
pub struct Table {
    pub name: String,
    pub columns: Vec<Column>,
    /// The indexes, including the primary key and unique constraints.
    pub indexes: Vec<Index>,
    pub foreign_keys: Vec<ForeignKey>,
}

/// A column of a table.
#[derive(Clone, Debug, Default)]
pub struct Column {
    pub name: String,
    /// `None` unless the type is built in.
    pub data_type: Option<Type>,
    pub default: ColumnDefault,
}

/// The value that a column gets if an INSERT leaves it out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ColumnDefault {
    /// NULL, or a default that is not known.
    #[default]
    Null,
    /// One value for all rows of a statement, such as `0` or `now()`.
    SameValue,
    /// A new value for each row, such as the next number of a sequence.
    NewValue,
    /// The column is always computed from these others.
    Generated(Vec<usize>),
}

/// An index, a primary key or a unique constraint.
#[derive(Clone, Debug, Default)]
pub struct Index {
    pub name: String,
    /// The plain columns of the key; empty if it has only expressions.
    pub columns: Vec<usize>,
    /// The further columns on which an entry depends, through an expression, INCLUDE or WHERE.
    pub other_columns: Vec<usize>,
    pub is_unique: bool,
    /// Whether the schema itself declares the index as global, as the engine's schemas can.
    pub is_global: bool,
    /// Whether the index has a WHERE condition, and so omits some rows.
    pub is_partial: bool,
}

/// A declared reference from `columns` to the `parent_columns` of the table `parent`.
#[derive(Clone, Debug, Default)]
pub struct ForeignKey {
    pub columns: Vec<usize>,
    pub parent: usize,
    pub parent_columns: Vec<usize>,
    pub on_delete: ReferentialAction,
    pub on_update: ReferentialAction,
    /// Whether the target does not perform that action, because the design has had to drop it.
    pub loses_on_delete: bool,
    pub loses_on_update: bool,
}

impl Column {
    /// A column without a default, whose type is written in PostgreSQL's syntax.
    #[must_use]
    pub fn of_type(name: &str, sql_type: &str) -> Self {
        let data_type = match parse_expression(&format!("null::{sql_type}")).map(|cast| cast.kind) {
            Ok(ExprKind::Cast(_, type_name)) => type_name.builtin(),
            _ => None,
        };
        Self { name: name.into(), data_type, default: ColumnDefault::Null }
    }
}

impl Table {
    /// The columns of the first unique key for all of whose columns `is_fixed` holds.
    pub(crate) fn unique_key(&self, is_fixed: impl Fn(usize) -> bool) -> Option<&[usize]> {
        let total = self.indexes.iter().filter(|index| index.is_unique && !index.is_partial);
        let mut keys = total.map(|index| &index.columns[..]);
        keys.find(|key| !key.is_empty() && key.iter().all(|&column| is_fixed(column)))
    }

    /// Whether a global index on `columns` has an entry for every row. It does unless it is
    /// declared as partial. The analysis does not prove that a statement implies such an index's
    /// condition.
    pub(crate) fn indexes_all_rows(&self, columns: &[usize]) -> bool {
        let mut declared = self
            .indexes
            .iter()
            .filter(|index| index.is_global && index.columns == columns)
            .peekable();
        declared.peek().is_none() || declared.any(|index| !index.is_partial)
    }

    /// Whether at most one row matches if each column for which `is_fixed` holds has one value.
    pub(crate) fn identifies_row(&self, is_fixed: impl Fn(usize) -> bool) -> bool {
        self.unique_key(is_fixed).is_some()
    }
}

impl Schema {
    /// A schema without views. All positions within `tables` must be valid.
    #[must_use]
    pub fn new(tables: Vec<Table>) -> Self {
        // The exact names come last, so that they replace another table's lowercase name.
        let names = || tables.iter().map(|table| &table.name);
        let lowercase = names().map(|name| name.to_lowercase()).zip(0..);
        let positions = lowercase.chain(names().cloned().zip(0..)).collect();

        let mut children: Vec<Vec<usize>> = vec![Vec::new(); tables.len()];
        for (child, table) in tables.iter().enumerate() {
            for foreign_key in &table.foreign_keys {
                if children[foreign_key.parent].last() != Some(&child) {
                    children[foreign_key.parent].push(child);
                }
            }
        }
        Self { tables, positions, views: BTreeMap::new(), children }
    }

    pub fn add_view(&mut self, view: CreateView) {
        self.views.insert(view.name.text.clone(), view);
    }

    /// Adds a view from its CREATE VIEW statement. A view that does not parse is left out, so a
    /// statement that uses it is not understood.
    pub fn add_view_sql(&mut self, sql: &str) {
        if let Ok(parsed) = parse_template(self, sql)
            && let Statement::CreateView(view) = parsed.statement
        {
            self.add_view(view);
        }
    }

    #[must_use]
    pub fn tables(&self) -> &[Table] {
        &self.tables
    }

    /// The tables that have a foreign key to `table`, which may include the table itself.
    #[must_use]
    pub fn children(&self, table: usize) -> &[usize] {
        &self.children[table]
    }

    /// The shape of a template in PostgreSQL's or MySQL's syntax. The error tells the user why the
    /// statement was not understood.
    pub fn analyze(&self, template: &str) -> Result<Shape, String> {
        let parsed = parse_template(self, template)?;
        shape::of_statement(
            self,
            &parsed.statement,
            Parameters::Placeholders(parsed.parameter_count),
            &parsed.materialization_hints,
        )
    }

    /// The shape of a statement that the engine has parsed, in which each literal and each bound
    /// parameter counts as a parameter of the shape.
    pub fn analyze_parsed(&self, statement: &Statement) -> Result<ParsedCall, String> {
        let literals = Literals::of(statement);
        let shape = shape::of_statement(
            self,
            statement,
            Parameters::Literals(&literals),
            /* materialization_hints */ &BTreeMap::new(),
        )?;
        Ok(ParsedCall { shape, arguments: literals.arguments() })
    }

    /// Whether `analyze` can parse a template.
    #[must_use]
    pub fn parses(&self, template: &str) -> bool {
        parse_template(self, template).is_ok()
    }

    /// The position of the named table.
    pub(crate) fn table(&self, name: &str) -> Option<usize> {
        let name = name.trim_prefix(DEFAULT_SCHEMA_PREFIX);
        let lowercase = name.to_lowercase();
        // The importer names `schema.table` as `schema_table` if another schema has a namesake.
        let imported = lowercase.replacen('.', "_", 1);
        let spellings = [name, lowercase.as_str(), imported.as_str()];
        let position = *spellings.into_iter().find_map(|spelling| self.positions.get(spelling))?;
        let is_hidden_by_view = self.views.contains_key(name) && self.tables[position].name != name;
        (!is_hidden_by_view).then_some(position)
    }

    pub(crate) fn view(&self, name: &str) -> Option<&CreateView> {
        let name = name.trim_prefix(DEFAULT_SCHEMA_PREFIX);
        self.views.get(name).or_else(|| {
            let lowercase = name.to_lowercase();
            self.views.values().find(|view| view.name.text.to_lowercase() == lowercase)
        })
    }
}
