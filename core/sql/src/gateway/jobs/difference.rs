//! The difference between two catalogs, which lets jobs on different objects run side by side.
//!
//! A job cannot publish the catalog that it planned, because that would undo whatever other jobs
//! have published since. It applies its difference to the latest catalog instead. For example, if
//! table `b` is created while `a` is being rewritten, the rewrite replaces only the entry for `a`.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Catalog, Feed, Table, View};
use shardlab_sql_query::sequence::Sequence;
use shardlab_sql_query::storage::Layout;
use shardlab_sql_query::types::UserType;

/// The objects that were added, replaced or removed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Difference {
    tables: Entries<Rc<Table>>,
    views: Entries<Rc<View>>,
    sequences: Entries<Rc<Sequence>>,
    types: Entries<Rc<UserType>>,
    feeds: Entries<Feed>,
    /// The layout after the change, even if the change leaves it alone. A step's operations depend
    /// on the set of shards, so a resharding by another job must make two differences unequal,
    /// which causes the step to be repeated.
    pub(super) layout: Layout,
}

#[derive(Clone, Debug, PartialEq)]
struct Entries<T>(Vec<Entry<T>>);

/// The objects that have one name before and after the change.
#[derive(Clone, Debug, PartialEq)]
struct Entry<T> {
    name: String,
    old: Option<T>,
    new: Option<T>,
}

/// Compares two definitions. Catalogs share most of theirs, so the pointers usually settle it.
pub(super) fn is_same<T: PartialEq>(old: &Rc<T>, new: &Rc<T>) -> bool {
    Rc::ptr_eq(old, new) || old == new
}

impl<T: Clone> Entries<T> {
    fn between(
        old: &BTreeMap<String, T>,
        new: &BTreeMap<String, T>,
        is_same: fn(&T, &T) -> bool,
    ) -> Self {
        let removed = old.keys().filter(|name| !new.contains_key(*name));
        let written =
            new.iter().filter(|(name, new)| old.get(*name).is_none_or(|old| !is_same(old, new)));
        let entry = |name: &String| Entry {
            name: name.clone(),
            old: old.get(name).cloned(),
            new: new.get(name).cloned(),
        };
        Self(removed.chain(written.map(|(name, _)| name)).map(entry).collect())
    }

    fn apply(&self, objects: &mut BTreeMap<String, T>) {
        for Entry { name, new, .. } in &self.0 {
            match new {
                Some(new) => objects.insert(name.clone(), new.clone()),
                None => objects.remove(name),
            };
        }
    }

    fn names(&self) -> impl Iterator<Item = &String> {
        self.0.iter().map(|entry| &entry.name)
    }

    fn replaces_any(&self) -> bool {
        self.0.iter().any(|entry| entry.old.is_some())
    }
}

impl Difference {
    pub(super) fn between(old: &Catalog, new: &Catalog) -> Self {
        Self {
            tables: Entries::between(&old.tables, &new.tables, is_same),
            views: Entries::between(&old.views, &new.views, is_same),
            sequences: Entries::between(&old.sequences, &new.sequences, is_same),
            types: Entries::between(&old.types, &new.types, is_same),
            feeds: Entries::between(&old.feeds, &new.feeds, Feed::eq),
            layout: new.layout.clone(),
        }
    }

    pub(super) fn applied_to(&self, latest: &Catalog) -> Catalog {
        let mut catalog = Catalog { layout: self.layout.clone(), ..latest.clone() };
        self.tables.apply(&mut catalog.tables);
        self.views.apply(&mut catalog.views);
        self.sequences.apply(&mut catalog.sequences);
        self.types.apply(&mut catalog.types);
        self.feeds.apply(&mut catalog.feeds);
        catalog
    }

    /// The names of the changed objects other than tables.
    pub(super) fn other_names(&self) -> impl Iterator<Item = &String> {
        self.views
            .names()
            .chain(self.sequences.names())
            .chain(self.types.names())
            .chain(self.feeds.names())
    }

    /// Whether the change alters or drops a view, sequence or type, but no table. Only tables have
    /// leases and versions, so no shard would notice a gateway that still used the old definition.
    pub(super) fn replaces_unleased_objects(&self) -> bool {
        self.tables.0.is_empty()
            && (self.views.replaces_any()
                || self.sequences.replaces_any()
                || self.types.replaces_any())
    }
}
