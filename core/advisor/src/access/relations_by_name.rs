//! Infers relations from naming conventions.
//!
//! Each table is registered under the *entities* that may denote it: its own name, the subject of
//! its key column, and its name without a prefix that other tables share. A column's name is then
//! stripped of a suffix such as `id` and looked up among these entities.
//!
//! For example, `billing_address_id` leaves `billing address`. If no table has that name, the
//! leading word is taken for a role, and `address` finds the table `addresses`. To limit wrong
//! guesses, the types must agree, and a name that fits several tables is ignored.

use super::names::{column_words, entity, words};
use super::relations::Reference;
use crate::model::{Kind, Schema, Table};
use alloc::{collections::BTreeMap, string::String, vec, vec::Vec};

const ID_SUFFIXES: [&str; 4] = ["id", "fk", "sk", "key"];

/// The names of a schema, split into words and indexed for matching.
struct Names<'a> {
    tables: &'a [Table],
    /// For each table, its unique keys, with the primary key first.
    keys: &'a [Vec<Vec<usize>>],
    table_words: Vec<Vec<String>>,
    column_words: Vec<Vec<Vec<String>>>,
    /// The number of table names that start with each word.
    prefix_counts: BTreeMap<String, usize>,
    /// The tables that each entity may denote, under the best rule that yields the entity.
    entities: BTreeMap<String, Vec<usize>>,
    /// For the column names of each primary key, the table that is taken to define it.
    key_owners: BTreeMap<Vec<String>, usize>,
}

pub(super) fn infer(schema: &Schema, keys: &[Vec<Vec<usize>>]) -> Vec<Reference> {
    let names = Names::new(&schema.tables, keys);
    let mut references = Vec::new();
    for (table, columns) in names.column_words.iter().enumerate() {
        references.extend((0..columns.len()).filter_map(|column| names.by_column(table, column)));
        references.extend(names.by_key_prefix(table));
    }
    references.retain(|it| it.table != it.parent || it.columns != it.parent_columns);
    references
}

/// The words before the suffix of `user_id` or `userid`.
fn without_id_suffix(words: &[String]) -> Option<Vec<String>> {
    let (last, start) = words.split_last()?;
    let rest = ID_SUFFIXES.iter().find_map(|it| last.strip_suffix(it))?;
    let rest = (!rest.is_empty()).then(|| String::from(rest));
    // A short remainder is part of a word, as in `uuid` or `paid`.
    rest.as_ref().is_none_or(|it| it.len() > 2).then(|| start.iter().cloned().chain(rest).collect())
}

impl<'a> Names<'a> {
    fn new(tables: &'a [Table], keys: &'a [Vec<Vec<usize>>]) -> Self {
        let mut names = Self {
            tables,
            keys,
            table_words: tables.iter().map(|it| words(&it.name)).collect(),
            column_words: tables.iter().map(column_words).collect(),
            prefix_counts: BTreeMap::new(),
            entities: BTreeMap::new(),
            key_owners: BTreeMap::new(),
        };
        for prefix in names.table_words.iter().filter_map(|it| it.first()) {
            *names.prefix_counts.entry(prefix.clone()).or_default() += 1;
        }
        let mut order: Vec<usize> = (0..tables.len()).collect();
        order.sort_by_key(|it| names.table_words[*it].len());
        for table in order {
            names.key_owners.entry(names.key_names(table)).or_insert(table);
        }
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
            if let Some(entity) = rule(self, table).filter(|it| !it.is_empty()) {
                entities.entry(entity).or_default().push(table);
            }
        }
        self.entities.append(&mut entities);
    }

    /// `user` for the table `auth_user`, if other tables have that prefix too.
    fn entity_without_prefix(&self, table: usize) -> Option<String> {
        self.column_named(table, "id")?;
        self.prefix_counts.get(self.table_words[table].first()?).filter(|it| **it > 1)?;
        self.table_words[table].get(1..).map(entity)
    }

    /// `cust` for the table that defines the key `cust_id`.
    fn entity_of_key(&self, table: usize) -> Option<String> {
        let column = self.identifier(table)?;
        let is_owner = self.column_words[table][column] == ["id"]
            || self.key_owners.get(&self.key_names(table)) == Some(&table);
        let subject = without_id_suffix(&words(&self.tables[table].columns[column].name))?;
        (is_owner && !self.tables[table].primary_key().is_empty()).then(|| entity(&subject))
    }

    fn key(&self, table: usize) -> &[usize] {
        self.keys[table].first().map_or(&[], |it| it)
    }

    fn key_names(&self, table: usize) -> Vec<String> {
        self.key(table).iter().map(|it| self.column_words[table][*it].concat()).collect()
    }

    fn column_named(&self, table: usize, name: &str) -> Option<usize> {
        self.column_words[table]
            .iter()
            .position(|it| it.iter().flat_map(|word| word.bytes()).eq(name.bytes()))
    }

    /// The column to which a name such as `order_id` refers.
    fn identifier(&self, table: usize) -> Option<usize> {
        let own = entity(&self.table_words[table]);
        let is_own = |column: &usize| {
            without_id_suffix(&self.column_words[table][*column])
                .is_some_and(|it| entity(&it) == own)
        };
        match self.key(table) {
            [column] => Some(*column),
            key => self.column_named(table, "id").or_else(|| key.iter().copied().find(is_own)),
        }
    }

    /// The one table that `name` denotes in a column of the table `from`. A table with the same
    /// prefix as `from` is preferred, unless that is `from` itself.
    fn table_named(&self, from: usize, name: &[String]) -> Option<usize> {
        let find = |words: &[String]| match self.entities.get(&entity(words))?[..] {
            [table] => Some(table),
            _ => None,
        };
        let prefix = self.table_words[from].get(..1).filter(|it| find(it).is_none());
        prefix
            .and_then(|it| find(&[it, name].concat()))
            .filter(|it| *it != from)
            .or_else(|| find(name))
    }

    /// The relation that one column's name suggests, if any.
    fn by_column(&self, table: usize, column: usize) -> Option<Reference> {
        let (name, definition) =
            (&self.column_words[table][column], &self.tables[table].columns[column]);
        let to_identifier =
            |parent| self.reference(table, column, parent, self.identifier(parent)?);
        let Some(subject) = without_id_suffix(&words(&definition.name)) else {
            // A plural, such as `posts`, is a count.
            let may_be_id = matches!(definition.kind, Kind::Integer | Kind::Uuid)
                && !name.last()?.ends_with('s');
            let bare = self.table_named(table, name).filter(|it| may_be_id && *it != table);
            return bare.and_then(to_identifier).or_else(|| self.by_natural_key(table, column));
        };
        // `owner_id` beside `owner_type` is polymorphic.
        if self.column_named(table, &(subject.concat() + "type")).is_some()
            && self.table_named(table, &subject).is_none()
        {
            return None;
        }
        // Leading words may name a role, as in `billing_address_id`.
        (0..subject.len())
            .find_map(|start| self.table_named(table, &subject[start..]))
            .and_then(to_identifier)
    }

    /// `country_code` refers to a unique `code` or `country_code` of `countries`.
    fn by_natural_key(&self, table: usize, column: usize) -> Option<Reference> {
        let name = &self.column_words[table][column];
        let (last, subject) = name.split_last().filter(|it| !it.1.is_empty())?;
        let parent = self.table_named(table, subject)?;
        let target = self
            .column_named(parent, last)
            .or_else(|| self.column_named(parent, &name.concat()))?;
        self.reference(table, column, parent, target)
            .filter(|_| self.keys[parent].contains(&vec![target]))
    }

    /// The column that accompanies `task_id` in a reference: `task_` and `name`, or `name` alone.
    /// An unprefixed timestamp is the row's own.
    fn companion(&self, table: usize, column: usize, name: &str) -> Option<usize> {
        let subject = without_id_suffix(&self.column_words[table][column]).unwrap_or_default();
        let shared = self
            .column_named(table, name)
            .filter(|it| self.tables[table].columns[*it].kind != Kind::Timestamp);
        self.column_named(table, &(subject.concat() + name)).or(shared).filter(|it| *it != column)
    }

    /// Completes a composite key of the parent with the child's columns of the same names.
    fn reference(
        &self,
        table: usize,
        column: usize,
        parent: usize,
        target: usize,
    ) -> Option<Reference> {
        let counterpart = |it: &usize| match *it == target {
            true => Some(column),
            false => self.companion(table, column, &self.column_words[parent][*it].concat()),
        };
        let definition = &self.tables[parent].columns[target];
        let is_unique = definition.is_serial
            || definition.kind == Kind::Uuid
            || self.tables[parent].primary_key().is_empty() && definition.name == "id";
        let keys = self.keys[parent].iter().filter(|key| key.contains(&target)).cloned();
        keys.chain(is_unique.then(|| vec![target])).find_map(|parent_columns| {
            let columns = parent_columns.iter().map(counterpart).collect::<Option<_>>()?;
            Some(Reference { table, columns, parent, parent_columns })
                .filter(|it| self.types_agree(it))
        })
    }

    /// A key that starts with another table's composite key refers to that table.
    fn by_key_prefix(&self, table: usize) -> Option<Reference> {
        let names = self.key_names(table);
        // Every table has its own `id`.
        let shared = names.iter().take_while(|it| *it != "id").count();
        (2..=shared).rev().find_map(|length| {
            let parent = *self.key_owners.get(&names[..length]).filter(|it| **it != table)?;
            let columns = self.key(table)[..length].to_vec();
            let is_sibling = length == names.len()
                && !self.table_words[table]
                    .concat()
                    .starts_with(&entity(&self.table_words[parent]));
            let reference =
                Reference { table, columns, parent, parent_columns: self.key(parent).to_vec() };
            (!is_sibling && self.types_agree(&reference)).then_some(reference)
        })
    }

    fn types_agree(&self, reference: &Reference) -> bool {
        let kind = |table: usize, column: &usize| match self.tables[table].columns[*column].kind {
            Kind::Numeric => Kind::Integer,
            kind => kind,
        };
        let kinds = reference.columns.iter().map(|it| kind(reference.table, it));
        kinds.eq(reference.parent_columns.iter().map(|it| kind(reference.parent, it)))
    }
}
