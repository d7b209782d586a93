//! Finds the shard keys that a table could copy from its ancestors.
//!
//! A table can be co-located with its tenant only if it has the tenant's key, and normalized
//! schemas often lack it. If `orders` has `customer_id` and `order_items` has only `order_id`, a
//! *backfill* can copy `customer_id` from each order into its items.
//!
//! The search runs in rounds. In each round, every parent *offers* its single-column candidate keys
//! to its children. An accepted offer becomes a candidate key of the child, which offers it to the
//! grandchildren in the next round.
//!
//! Accepting every offer would multiply the designs to price. A child therefore accepts a key only
//! if the key names an entity that owns the child's rows. `order_items` accepts `customer_id`,
//! because each item belongs to an order and each order to a customer. It refuses `country_id`,
//! which only classifies orders, and `approved_by`, which some orders lack. For the same reason, it
//! accepts nothing through a reference that may be NULL; see `optional`.
//!
//! The user may pin a table to a key that this test refuses, which `pinned_backfill` then adds. Its
//! children can copy that key in turn, but only if they pass the test.
//!
//! The parent module defines links, groups, their owners and their reach, and lookups.

use super::space::{Backfill, Key, Space};
use super::{names, optional, pins};
use crate::access::ColumnId;
use alloc::vec::Vec;
use core::cmp::Reverse;

/// The number of rounds, and so the longest chain of relations through which a key is copied.
pub(super) const MAX_DEPTH: usize = 8;
/// A table that has this many backfilled keys accepts only those of wider groups.
const MAX_BACKFILLS: usize = 4;

impl Space<'_> {
    /// Adds backfilled candidate keys to all tables.
    pub(super) fn add_backfills(&mut self) {
        self.propagate(Self::is_useful);

        // Pins may need other keys, or other chains of relations. The reach of each group is
        // restored afterwards, so that a pin restricts the choices but changes no price.
        let reaches: Vec<f64> = self.groups.iter().map(|group| group.reach).collect();
        let unpinned_keys: Vec<usize> = self.keys.iter().map(Vec::len).collect();
        self.add_pinned_backfills();
        self.propagate(|space, table, offer| {
            offer.parent_key >= unpinned_keys[offer.parent] && space.is_useful(table, offer)
        });
        for (group, reach) in self.groups.iter_mut().zip(reaches) {
            group.reach = reach;
        }
    }

    /// Passes keys from parents to children wherever `accepts` allows the table to take the offer.
    fn propagate(&mut self, accepts: impl Fn(&Self, usize, Backfill) -> bool) {
        for _ in 0..MAX_DEPTH {
            // All offers of a round are collected before any is taken. The search is thus breadth
            // first, and each key comes through the shortest chain of relations.
            let offers_by_table: Vec<Vec<Backfill>> = (0..self.keys.len())
                .map(|table| self.offers(table, |offer| accepts(self, table, offer)))
                .collect();
            for (table, offers) in offers_by_table.into_iter().enumerate() {
                for offer in offers {
                    // Taking a better offer may have made this one redundant.
                    if accepts(self, table, offer) {
                        self.accept(table, offer);
                    }
                }
            }
        }
    }

    /// Makes an offered key the table's last candidate key.
    pub(super) fn accept(&mut self, table: usize, offer: Backfill) {
        let source = self.source(offer).clone();
        self.add_key(table, Key { columns: Vec::new(), backfill: Some(offer), ..source });
    }

    /// The offers that `accepts` allows, of the parents' single-column keys that the table lacks.
    ///
    /// The best offer comes first. A key of a larger group is better. Ties go to a reference that
    /// is NOT NULL, and then to the relation with the stronger evidence.
    fn offers(&self, table: usize, accepts: impl Fn(Backfill) -> bool) -> Vec<Backfill> {
        let (definition, links) = (&self.profile.tables[table], &self.profile.links[table]);
        let mut offers: Vec<Backfill> = Vec::new();
        for (link, parent) in links.iter().map(|link| link.parent).enumerate() {
            for (parent_key, key) in self.keys[parent].iter().enumerate() {
                let offer = Backfill { link, parent, parent_key };
                if let [name] = &key.names[..]
                    && definition.column(name).is_none()
                    && accepts(offer)
                {
                    offers.push(offer);
                }
            }
        }
        offers.sort_by_key(|&offer| {
            let link = &links[offer.link];
            let group_size = self.groups[self.source(offer).group].tables.len();
            let is_nullable =
                link.columns.iter().any(|pair| !definition.columns[pair.child].not_null);
            (Reverse(group_size), is_nullable, link.relation.evidence)
        });
        offers
    }

    /// The parent's key that a backfill copies.
    fn source(&self, backfill: Backfill) -> &Key {
        &self.keys[backfill.parent][backfill.parent_key]
    }

    /// Whether the pins let every ancestor along the key's chain be sharded by it. This is true for
    /// a key that needs no backfill.
    pub(super) fn ancestors_obey_pins(&self, key: &Key) -> bool {
        key.backfill.is_none_or(|backfill| self.pins_allow(backfill))
    }

    fn pins_allow(&self, backfill: Backfill) -> bool {
        let source = self.source(backfill);
        pins::admits(&self.pins[backfill.parent], source.placement(), &source.names)
            && self.ancestors_obey_pins(source)
    }

    /// Whether an offered key is worth pricing.
    fn is_useful(&self, table: usize, offer: Backfill) -> bool {
        let key = self.source(offer);
        let is_new_group = self.key_in(table, key.group).is_none();
        is_new_group
            && self.identifies_owner(offer)
            && self.is_owning_link(table, offer.link)
            && self.has_room(table, key)
    }

    /// Whether the offered key identifies an entity or a tenant to which every parent row belongs.
    /// The parent's own ID does not count, because the child's reference already holds it.
    fn identifies_owner(&self, offer: Backfill) -> bool {
        let key = self.source(offer);
        let group = &self.groups[key.group];
        if group.is_lookup || !optional::is_always_set(&self.profile, &self.domains, key.origin) {
            return false;
        }
        match group.owner {
            Some(owner) => owner != offer.parent,
            None => self.resembles_tenant(key),
        }
    }

    /// Whether every row of the table belongs to the parent of this link. A table that is a part of
    /// a parent, as `invoice_line` is of `invoice`, belongs only to such parents.
    fn is_owning_link(&self, table: usize, link: usize) -> bool {
        let links = &self.profile.links[table];
        let is_part = links.iter().any(|other| other.is_composition);
        (links[link].is_composition || !is_part) && self.is_link_always_set(table, link)
    }

    /// Whether every row of the table has a value in each column of the link.
    pub(super) fn is_link_always_set(&self, table: usize, link: usize) -> bool {
        self.profile.links[table][link].columns.iter().all(|pair| {
            let id = ColumnId { table, column: pair.child };
            optional::is_always_set(&self.profile, &self.domains, id)
        })
    }

    /// Whether a key that refers to no table still looks like a tenant ID.
    fn resembles_tenant(&self, key: &Key) -> bool {
        let profile = &self.profile;
        let ColumnId { table, column } = key.origin;
        let members = self.domains.of(key.origin).members.len();
        let is_shared = members > 1;
        // A tenant ID is in most tables, so occurring in half of them is enough, whatever the name.
        if is_shared && members * 2 >= profile.tables.len() {
            return true;
        }
        // Otherwise it must be named like an identifier and be used to find rows. The workload can
        // show that directly. An index shows it only if other tables have the identifier too.
        let usage = &profile.usage[table];
        let is_mostly_filtered = usage.columns[column].filters > usage.calls / 2.0;
        let is_indexed =
            profile.tables[table].indexes.iter().any(|index| index.columns.starts_with(&key.names));
        names::is_identifier(&key.names[0]) && (is_mostly_filtered || (is_indexed && is_shared))
    }

    /// Whether the table can take another backfill. It must have no key of the same name, and fewer
    /// than `MAX_BACKFILLS` backfills whose groups have at least the reach of the offered one.
    fn has_room(&self, table: usize, source: &Key) -> bool {
        let keys = &self.keys[table];
        let reach = |key: &Key| self.groups[key.group].reach;
        let rivals =
            keys.iter().filter(|key| key.backfill.is_some() && reach(key) >= reach(source));
        rivals.count() < MAX_BACKFILLS && keys.iter().all(|key| key.names != source.names)
    }
}
