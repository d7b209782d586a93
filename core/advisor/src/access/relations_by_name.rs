//! Guesses undeclared foreign keys from naming conventions, so that related tables can be sharded
//! together.
//!
//! Each table is registered under the *entities*, or normalized names, that may denote it. These
//! are its own name, the subject of its key column (`cust` for `cust_id`), and its name without a
//! prefix that other tables share (`user` for `auth_user`). Four rules then suggest references:
//!
//! - `by_subject` strips a suffix such as `id` from a column's name, and looks up the rest. For
//!   example, `billing_address_id` leaves `billing address`. If no table has that name, the leading
//!   word is taken for a role, and `address` finds the table `addresses`.
//! - `by_bare_name` takes an integer or UUID column such as `customer` for the ID of that table.
//! - `by_natural_key` matches `country_code` with the unique `code` of `countries`.
//! - `by_key_prefix` matches a composite key with another table's key that it starts with.
//!
//! To limit wrong guesses, the types must agree, and a name that fits several tables is ignored.
//! Two primary keys that merely have the same name, such as `row_id`, are not related.
//! `relations` weighs the suggestions against the declared foreign keys and the joins.
//!
//! Names are compared as lists of words, which `names` produces. Tables and columns are identified
//! by their positions in the schema.

use super::ColumnId;
use super::names::{column_words, columns_by_name, entity, words};
use super::relations::{Reference, UniqueKey};
use crate::model::{Column, Kind, Schema, Table};
use alloc::{collections::BTreeMap, string::String, vec, vec::Vec};

/// Endings that mark a column as an identifier. Data warehouses use `sk` for a surrogate key.
const ID_SUFFIXES: [&str; 4] = ["id", "fk", "sk", "key"];
/// With fewer letters before it, a suffix is just the end of a word, as in `uuid` or `paid`.
const MIN_LETTERS_BEFORE_SUFFIX: usize = 3;

/// The names of a schema, split into words and indexed for matching.
struct Names<'a> {
    tables: &'a [Table],
    /// For each table, its unique keys. The first is its *main key*, normally the primary key.
    keys: &'a [Vec<UniqueKey>],
    /// For each table, the words of its name.
    table_words: Vec<Vec<String>>,
    /// For each table and column, the words of its name without the table's column prefix.
    column_words: Vec<Vec<Vec<String>>>,
    /// The number of table names that start with each word.
    prefix_counts: BTreeMap<String, usize>,
    /// The tables that each entity may denote, under the best rule that yields the entity.
    entities: BTreeMap<String, Vec<usize>>,
    /// For the column names of each main key, the table that is taken to define it.
    key_owners: BTreeMap<Vec<String>, usize>,
}

/// The references that the schema's names suggest. `keys` has each table's unique keys.
pub(super) fn infer(schema: &Schema, keys: &[Vec<UniqueKey>]) -> Vec<Reference> {
    let names = Names::new(&schema.tables, keys);
    let mut references = Vec::new();
    for (table, definition) in schema.tables.iter().enumerate() {
        for column in columns_by_name(definition) {
            references.extend(names.by_column(ColumnId { table, column }));
        }
        references.extend(names.by_key_prefix(table));
    }
    references.retain(|reference| !reference.is_trivial());
    references
}

/// The subject of an identifier, such as `user` for `user_id` or `userid`. Returns `None` if the
/// name does not end like an identifier.
fn without_id_suffix(words: &[String]) -> Option<Vec<String>> {
    let (last, leading) = words.split_last()?;
    let remainder = ID_SUFFIXES.iter().find_map(|suffix| last.strip_suffix(suffix))?;
    let mut subject = leading.to_vec();
    if !remainder.is_empty() {
        if remainder.len() < MIN_LETTERS_BEFORE_SUFFIX {
            return None;
        }
        subject.push(remainder.into());
    }
    Some(subject)
}

impl<'a> Names<'a> {
    fn new(tables: &'a [Table], keys: &'a [Vec<UniqueKey>]) -> Self {
        let mut names = Self {
            tables,
            keys,
            table_words: tables.iter().map(|table| words(&table.name)).collect(),
            column_words: tables.iter().map(column_words).collect(),
            prefix_counts: BTreeMap::new(),
            entities: BTreeMap::new(),
            key_owners: BTreeMap::new(),
        };
        for prefix in names.table_words.iter().filter_map(|name| name.first()) {
            *names.prefix_counts.entry(prefix.clone()).or_default() += 1;
        }
        // If `orders` and `order_totals` have the same key, the one with fewer words defines it.
        let mut shortest_first: Vec<usize> = (0..tables.len()).collect();
        shortest_first.sort_by_key(|&table| names.table_words[table].len());
        for table in shortest_first {
            names.key_owners.entry(names.main_key_names(table)).or_insert(table);
        }
        // The rules go from the weakest to the strongest, which is the table's own name.
        names.add_entities(Self::entity_without_prefix);
        names.add_entities(Self::entity_of_key);
        names.add_entities(|names, table| Some(entity(&names.table_words[table])));
        names
    }

    /// Registers each table under the entity that `rule` gives it. A later rule replaces the
    /// entries of earlier ones for the same entity.
    fn add_entities(&mut self, rule: fn(&Self, usize) -> Option<String>) {
        let mut entities: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for table in 0..self.tables.len() {
            if let Some(entity) = rule(self, table).filter(|entity| !entity.is_empty()) {
                entities.entry(entity).or_default().push(table);
            }
        }
        self.entities.append(&mut entities);
    }

    /// Gives the table `auth_user` the entity `user`, if it has an `id` column and other tables
    /// have that prefix too.
    fn entity_without_prefix(&self, table: usize) -> Option<String> {
        let (prefix, rest) = self.table_words[table].split_first()?;
        let is_shared_prefix = self.prefix_counts[prefix] > 1;
        let has_id = self.column_named(table, "id").is_some();
        (is_shared_prefix && has_id).then(|| entity(rest))
    }

    /// Gives the entity `cust` to the table that defines the primary key `cust_id`.
    fn entity_of_key(&self, table: usize) -> Option<String> {
        let column = self.identifier(table)?;
        // A table that prefixes all its columns with `cust_` has `id` left, which is its own.
        let defines_key = self.column_words[table][column] == ["id"]
            || self.key_owners.get(&self.main_key_names(table)) == Some(&table);
        let has_primary_key = !self.tables[table].primary_key().is_empty();
        let subject = without_id_suffix(&words(&self.tables[table].columns[column].name))?;
        (defines_key && has_primary_key).then(|| entity(&subject))
    }

    fn column(&self, id: ColumnId) -> &Column {
        &self.tables[id.table].columns[id.column]
    }

    /// The columns of the table's main key; empty if it has no unique key.
    fn main_key(&self, table: usize) -> &[usize] {
        self.keys[table].first().map_or_default(Vec::as_slice)
    }

    /// The names of the main key's columns, each with its words run together.
    fn main_key_names(&self, table: usize) -> Vec<String> {
        let columns = self.main_key(table).iter();
        columns.map(|&column| self.column_words[table][column].concat()).collect()
    }

    /// The column whose words, run together, spell `name`.
    fn column_named(&self, table: usize, name: &str) -> Option<usize> {
        let mut columns = self.column_words[table].iter();
        columns.position(|words| words.iter().flat_map(|word| word.bytes()).eq(name.bytes()))
    }

    /// The column of `table` to which a name such as `order_id` refers. Unless the main key is a
    /// single column, this is `id`, or else the part of the key that is named after the table.
    fn identifier(&self, table: usize) -> Option<usize> {
        let own_entity = entity(&self.table_words[table]);
        let is_named_after_table = |column: &usize| {
            without_id_suffix(&self.column_words[table][*column])
                .is_some_and(|subject| entity(&subject) == own_entity)
        };
        match self.main_key(table) {
            [column] => Some(*column),
            key => self
                .column_named(table, "id")
                .or_else(|| key.iter().copied().find(is_named_after_table)),
        }
    }

    /// The table that `name` denotes; `None` if there is none or several.
    fn only_table(&self, name: &[String]) -> Option<usize> {
        match self.entities.get(&entity(name))?[..] {
            [table] => Some(table),
            _ => None,
        }
    }

    /// The table that `name` denotes when it occurs in a column of `child`.
    ///
    /// Another table with the child's prefix is preferred, so `post` in `blog_comment` finds
    /// `blog_post`. A first word that itself denotes a table is not such a prefix.
    fn table_named(&self, child: usize, name: &[String]) -> Option<usize> {
        if let Some(prefix) = self.table_words[child].get(..1)
            && self.only_table(prefix).is_none()
            && let Some(sibling) = self.only_table(&[prefix, name].concat())
            && sibling != child
        {
            return Some(sibling);
        }
        self.only_table(name)
    }

    /// The reference that one column's name suggests, if any.
    fn by_column(&self, child: ColumnId) -> Option<Reference> {
        match without_id_suffix(&words(&self.column(child).name)) {
            Some(subject) => self.by_subject(child, &subject),
            None => self.by_bare_name(child).or_else(|| self.by_natural_key(child)),
        }
    }

    /// The reference of a column such as `address_id`, whose `subject` is `address`.
    fn by_subject(&self, child: ColumnId, subject: &[String]) -> Option<Reference> {
        // An `owner_id` beside an `owner_type` refers to a different table in different rows.
        let has_type_column =
            self.column_named(child.table, &(subject.concat() + "type")).is_some();
        // Such a column is trusted only if its whole subject names a table, as `user_id` does.
        if has_type_column && self.table_named(child.table, subject).is_none() {
            return None;
        }
        // Leading words may name a role, as in `billing_address_id`, so they are dropped in turn.
        let parent = (0..subject.len())
            .find_map(|start| self.table_named(child.table, &subject[start..]))?;
        let target = ColumnId { table: parent, column: self.identifier(parent)? };
        if self.are_namesake_keys(child, target, subject) {
            return None;
        }
        self.reference(child, target)
    }

    /// Whether `child` is its table's key, and only the name of `target` suggests that it refers
    /// there. A schema may call every key `row_id`. In contrast, the key `user_id` of `profiles`
    /// names the table `users`, and so does refer to it.
    fn are_namesake_keys(&self, child: ColumnId, target: ColumnId, subject: &[String]) -> bool {
        let parent_words = &self.table_words[target.table];
        let names_parent =
            (0..parent_words.len()).any(|start| entity(&parent_words[start..]) == entity(subject));
        self.main_key(child.table) == [child.column]
            && self.column(child).name.eq_ignore_ascii_case(&self.column(target).name)
            && !names_parent
    }

    /// The reference of a column that has just the name of another table, such as `customer`.
    fn by_bare_name(&self, child: ColumnId) -> Option<Reference> {
        let name = &self.column_words[child.table][child.column];
        let has_id_type = matches!(self.column(child).kind, Kind::Integer | Kind::Uuid);
        // A plural, such as `posts`, is a count.
        if !has_id_type || name.last()?.ends_with('s') {
            return None;
        }
        let parent = self.table_named(child.table, name).filter(|&table| table != child.table)?;
        self.reference(child, ColumnId { table: parent, column: self.identifier(parent)? })
    }

    /// The reference of a column such as `country_code` to a unique `code` or `country_code` of
    /// `countries`.
    fn by_natural_key(&self, child: ColumnId) -> Option<Reference> {
        let name = &self.column_words[child.table][child.column];
        let (attribute, subject) = name.split_last()?;
        if subject.is_empty() {
            return None;
        }
        let parent = self.table_named(child.table, subject)?;
        let column = self
            .column_named(parent, attribute)
            .or_else(|| self.column_named(parent, &name.concat()))?;
        if !self.keys[parent].contains(&vec![column]) {
            return None;
        }
        self.reference(child, ColumnId { table: parent, column })
    }

    /// Extends a match between two columns to a reference to a whole unique key. For example, if
    /// the key of `tasks` is `(tenant_id, id)`, a `task_id` needs a `tenant_id` beside it.
    fn reference(&self, child: ColumnId, target: ColumnId) -> Option<Reference> {
        let (table, parent) = (child.table, target.table);
        let child_column = |&key_column: &usize| {
            if key_column == target.column {
                return Some(child.column);
            }
            self.companion(child, &self.column_words[parent][key_column].concat())
        };
        // The first key for which the child has all columns, with agreeing types, wins. A declared
        // key is tried before the target column alone.
        let declared_keys = self.keys[parent].iter().filter(|key| key.contains(&target.column));
        let presumed_key = self.is_presumably_unique(target).then(|| vec![target.column]);
        declared_keys.cloned().chain(presumed_key).find_map(|parent_columns| {
            let columns = parent_columns.iter().map(child_column).collect::<Option<_>>()?;
            let reference = Reference { table, columns, parent, parent_columns };
            self.types_agree(&reference).then_some(reference)
        })
    }

    /// Whether a column identifies its rows even if no constraint says so.
    fn is_presumably_unique(&self, id: ColumnId) -> bool {
        let column = self.column(id);
        let has_primary_key = !self.tables[id.table].primary_key().is_empty();
        column.is_serial || column.kind == Kind::Uuid || (!has_primary_key && column.name == "id")
    }

    /// The column that accompanies `child` in a reference, for the parent's key column `name`. For
    /// `task_id` and `version`, it is `task_version`, or else `version` itself.
    fn companion(&self, child: ColumnId, name: &str) -> Option<usize> {
        let ColumnId { table, column } = child;
        let subject = without_id_suffix(&self.column_words[table][column]).unwrap_or_default();
        let prefixed = self.column_named(table, &(subject.concat() + name));
        // An unprefixed timestamp, such as `created_at`, is the row's own and not the parent's.
        let unprefixed = self
            .column_named(table, name)
            .filter(|&other| self.tables[table].columns[other].kind != Kind::Timestamp);
        prefixed.or(unprefixed).filter(|&other| other != column)
    }

    /// The reference of a key that starts with another table's composite key, as
    /// `(warehouse, district, number)` starts with `(warehouse, district)`. The longest match wins.
    fn by_key_prefix(&self, table: usize) -> Option<Reference> {
        let names = self.main_key_names(table);
        // Every table has its own `id`, so a shared prefix must end before it.
        let max_length = names.iter().take_while(|name| *name != "id").count();
        // A single column is left to `by_column`.
        (2..=max_length).rev().find_map(|length| {
            let parent = *self.key_owners.get(&names[..length])?;
            // Of two tables with the very same key, one extends the other only if its name does.
            let parent_entity = entity(&self.table_words[parent]);
            let extends_name = self.table_words[table].concat().starts_with(&parent_entity);
            let is_sibling = length == names.len() && !extends_name;
            if parent == table || is_sibling {
                return None;
            }
            let columns = self.main_key(table)[..length].to_vec();
            let parent_columns = self.main_key(parent).to_vec();
            let reference = Reference { table, columns, parent, parent_columns };
            self.types_agree(&reference).then_some(reference)
        })
    }

    /// Whether each column has the same kind of type as the one that it refers to. NUMERIC counts
    /// as an integer, because some schemas use it for IDs.
    fn types_agree(&self, reference: &Reference) -> bool {
        let kind = |table: usize, column: usize| match self.tables[table].columns[column].kind {
            Kind::Numeric => Kind::Integer,
            kind => kind,
        };
        let child_kinds = reference.columns.iter().map(|&column| kind(reference.table, column));
        let parent_kinds =
            reference.parent_columns.iter().map(|&column| kind(reference.parent, column));
        child_kinds.eq(parent_kinds)
    }
}
