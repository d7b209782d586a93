//! Remembers where each text has been seen, and decides which of those sightings are leaks.
//!
//! A leak is a sighting of a personal value outside its home. A text is known to be personal only
//! once a row has it, however, which may be long after it was first sent. The sightings of all
//! other texts are therefore kept as *pending*. For example, `Kim` may pass through a gateway in
//! `us` before it is inserted into a row of `eu`. When that row appears, the pending sighting
//! becomes a leak.
//!
//! A value can also leak inside a longer text, which then *mentions* it, as `Dear Ann Lee` mentions
//! `Ann Lee`. A sighting of a text that is not personal itself counts for each value that it
//! mentions.
//!
//! A later row can show that a sighting was no leak after all, in two ways:
//!
//! - Two people can share a value, which may then be in the home of either. If an American is also
//!   called Kim, the INSERT of her row looks like a leak of the European Kim until that row exists.
//!   A new row therefore *excuses* the literals that were seen in its region: they no longer count
//!   as leaks. It excuses no query result and no stored row, since those had the value from an
//!   earlier row. A row that merely moves excuses nothing, or a later move would hide a real leak.
//! - A mention can belong to a longer value. Once `Ann Lee Smith` is known to be personal, `Dear
//!   Ann Lee Smith` no longer counts as a leak of `Ann Lee`.
//!
//! A run need not end, so that doubt cannot last for ever. A leak is *confirmed* if neither case
//! can apply, or once it is old. Only a confirmed leak is reported before the end, and none is
//! withdrawn.
//!
//! Updates can bring new values for ever, so old ones *expire*, by mark and sweep. A sweep marks
//! the values that no table stores as *idle*, and any sighting removes the mark. The next sweep
//! forgets those that are still idle. For example, Kim's old address expires two sweeps after she
//! changes it, unless an order has a copy. Expired values stay in the counts, and the first leak is
//! kept.
//!
//! The parent module defines a value's *home* and *abroad*.

use super::mentions::{self, TextIndex};
use crate::geography::RegionId;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_sql::Value;

/// Texts are pruned or expired only if there are more than this many.
pub(super) const RETAINED_TEXTS: usize = 1024;
/// The number of old leaks that are kept for each value and place. They differ only in the text
/// that mentioned the value.
const RETAINED_MENTIONS: usize = 16;

/// The kind of place in which a text was seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Medium {
    /// A message that a value can pass through on its way into a new row: a statement, a request to
    /// a shard, or the receipt for a write, which a shard sends before it reports the written rows.
    WritePath,
    /// Any other message, such as the result of a query.
    OtherMessage,
    Disk,
}

/// One appearance of a text on a node.
#[derive(Clone, Debug)]
pub(super) struct Sighting {
    /// The sequence number of the trace event at which the text was seen.
    pub seq: u32,
    pub node: NodeId,
    pub region: Option<RegionId>,
    pub medium: Medium,
    /// The table or index, if the text was in one of its rows.
    pub table: Option<Rc<str>>,
    /// The longer text that mentioned this one, if it did not appear on its own.
    pub within: Option<Rc<str>>,
}

impl Sighting {
    /// Whether the text may have been on its way into a row.
    fn is_literal(&self) -> bool {
        self.table.is_none() && self.medium != Medium::OtherMessage
    }

    fn is_confirmed(&self, confirmed_through: Option<u32>) -> bool {
        Some(self.seq) <= confirmed_through || (!self.is_literal() && self.within.is_none())
    }

    /// Whether the two sightings are always classified alike, so that the first suffices.
    fn is_like(&self, other: &Self) -> bool {
        self.is_in_same_place(other) && self.within == other.within
    }

    fn is_in_same_place(&self, other: &Self) -> bool {
        self.region == other.region
            && self.medium == other.medium
            && self.is_literal() == other.is_literal()
    }
}

/// A personal value that was seen outside its home.
#[derive(Clone, Copy, Debug)]
pub(super) struct Leak<'a> {
    pub value: &'a str,
    pub sighting: &'a Sighting,
}

/// The regions and the IDs of the rows that have had a personal value.
#[derive(Clone, Debug, Default)]
struct Owners {
    homes: BTreeSet<RegionId>,
    row_ids: BTreeSet<Value>,
}

impl Owners {
    fn is_abroad(&self, sighting: &Sighting) -> bool {
        sighting.region.is_none_or(|region| !self.homes.contains(&region))
    }
}

/// The contents of the tables, as far as a sweep needs them.
#[derive(Debug, Default)]
pub(super) struct Stored {
    /// The personal values that a row of any table has or mentions.
    pub values: BTreeSet<Rc<str>>,
    /// The IDs of the rows in the rule's table.
    pub row_ids: BTreeSet<Value>,
}

/// Counts of the personal values that have expired. A value that returns is counted again.
#[derive(Clone, Copy, Debug, Default)]
struct ExpiredCounts {
    personal: usize,
    short: usize,
    leaked: usize,
    stored_abroad: usize,
}

fn is_on_disk(sightings: &[Sighting]) -> bool {
    sightings.iter().any(|sighting| sighting.medium == Medium::Disk)
}

/// The places where each text has been seen, and the homes of the texts that are personal.
///
/// Checkpoints share the maps, so each method avoids writing to them if nothing is new.
#[derive(Clone, Debug, Default)]
pub(super) struct Sightings {
    /// The texts that are known to be personal.
    owners: Rc<BTreeMap<Rc<str>, Owners>>,
    /// The byte lengths of those texts.
    lengths: BTreeSet<usize>,
    /// The sightings of the texts that are not personal so far.
    pending: Rc<BTreeMap<Rc<str>, Vec<Sighting>>>,
    /// Every text that has been in `pending` since that was last pruned.
    index: Rc<TextIndex>,
    /// The sightings of personal values abroad. No list is empty.
    leaks: Rc<BTreeMap<Rc<str>, Vec<Sighting>>>,
    /// The leaks up to this trace event are confirmed by their age.
    confirmed_through: Option<u32>,
    /// The personal values that no table stored at the last sweep, and that have not been seen
    /// since.
    idle: Rc<BTreeSet<Rc<str>>>,
    expired: ExpiredCounts,
}

impl Sightings {
    /// Files a sighting as a leak if the text is personal and abroad, or as pending if the text is
    /// not known to be personal. A personal text at home needs no record.
    pub(super) fn record(&mut self, text: &str, sighting: &Sighting) {
        self.mark_in_use(text);
        let lists = match self.owners.get(text) {
            Some(owners) if owners.is_abroad(sighting) => &mut self.leaks,
            Some(_) => return,
            None => {
                if !self.pending.contains_key(text) {
                    Rc::make_mut(&mut self.index).insert(&text.into());
                }
                &mut self.pending
            }
        };
        if lists.get(text).is_some_and(|seen| seen.iter().any(|old| old.is_like(sighting))) {
            return;
        }
        Rc::make_mut(lists).entry(text.into()).or_default().push(sighting.clone());
        if !self.is_personal(text) {
            for value in self.mentions_in(text) {
                self.record(value, &Sighting { within: Some(text.into()), ..sighting.clone() });
            }
        }
    }

    fn mark_in_use(&mut self, text: &str) {
        if self.idle.contains(text) {
            Rc::make_mut(&mut self.idle).remove(text);
        }
    }

    pub(super) fn mentions_in<'t>(&self, text: &'t str) -> Vec<&'t str> {
        mentions::find(text, &self.lengths, |candidate| self.is_personal(candidate))
    }

    /// Counts the pending sightings of the texts that mention a newly learned value as its own.
    fn record_earlier_mentions(&mut self, value: &str) {
        let pending = Rc::clone(&self.pending);
        for text in Rc::clone(&self.index).candidates(value) {
            if text.contains(value)
                && let Some(sightings) = pending.get(text)
                && self.mentions_in(text).contains(&value)
            {
                for sighting in sightings {
                    let within = Some(Rc::clone(text));
                    self.record(value, &Sighting { within, ..sighting.clone() });
                }
            }
        }
    }

    /// Withdraws the leaks of shorter values that were only parts of a newly learned value.
    fn withdraw_mentions_inside(&mut self, new_value: &str) {
        for part in mentions::substrings(new_value, &self.lengths) {
            let Some(mut sightings) = Rc::make_mut(&mut self.leaks).remove(part) else { continue };
            let is_mentioned = |text: &str| self.mentions_in(text).contains(&part);
            sightings.retain(|sighting| {
                sighting.is_confirmed(self.confirmed_through)
                    || sighting.within.as_deref().is_none_or(is_mentioned)
            });
            if !sightings.is_empty() {
                Rc::make_mut(&mut self.leaks).insert(part.into(), sightings);
            }
        }
    }

    /// Records that a row of the region `home` has the value. Some messages omit the row's ID.
    pub(super) fn add_home(&mut self, value: &Rc<str>, home: RegionId, row_id: Option<&Value>) {
        self.mark_in_use(value);
        let known = self.owners.get(value);
        let is_new_value = known.is_none();
        let is_new_row = row_id.is_some_and(|id| known.is_none_or(|old| !old.row_ids.contains(id)));
        let is_known_home = known.is_some_and(|old| old.homes.contains(&home));
        if !is_new_row && is_known_home {
            return;
        }
        let owners = Rc::make_mut(&mut self.owners).entry(Rc::clone(value)).or_default();
        owners.homes.insert(home);
        owners.row_ids.extend(row_id.cloned());

        // A new row excuses the literals in its region, which may have been on their way to it.
        let mut leaks = Rc::make_mut(&mut self.leaks).remove(value).unwrap_or_default();
        leaks.retain(|leak| {
            let is_excused = is_new_row && leak.is_literal() && leak.region == Some(home);
            !is_excused || leak.is_confirmed(self.confirmed_through)
        });
        // The sightings from before the value was known to be personal are leaks if abroad.
        let earlier = Rc::make_mut(&mut self.pending).remove(value).unwrap_or_default();
        leaks.extend(earlier.into_iter().filter(|sighting| owners.is_abroad(sighting)));
        if !leaks.is_empty() {
            Rc::make_mut(&mut self.leaks).insert(Rc::clone(value), leaks);
        }
        if is_new_value {
            self.lengths.insert(value.len());
            self.withdraw_mentions_inside(value);
            self.record_earlier_mentions(value);
        }
    }

    /// Forgets the pending texts that have reached no new place since the trace event `cutoff`, if
    /// there are many. Returns whether any was forgotten.
    pub(super) fn prune_pending(&mut self, cutoff: u32) -> bool {
        let old_count = self.pending.len();
        if old_count <= RETAINED_TEXTS {
            return false;
        }
        Rc::make_mut(&mut self.pending)
            .retain(|_, sightings| sightings.iter().any(|sighting| sighting.seq >= cutoff));
        let mut index = TextIndex::default();
        self.pending.keys().for_each(|text| index.insert(text));
        self.index = Rc::new(index);
        self.pending.len() < old_count
    }

    /// Confirms the leaks up to the trace event `cutoff`, and thins out their many mentions.
    pub(super) fn prune_leaks(&mut self, cutoff: u32) {
        self.confirmed_through = Some(cutoff);
        if self.leaks.values().all(|leaks| leaks.len() <= RETAINED_MENTIONS) {
            return;
        }
        for leaks in Rc::make_mut(&mut self.leaks).values_mut() {
            for leak in core::mem::take(leaks) {
                let is_needed = leak.seq >= cutoff
                    || leak.within.is_none()
                    || leaks.iter().filter(|kept| kept.is_in_same_place(&leak)).count()
                        < RETAINED_MENTIONS;
                if is_needed {
                    leaks.push(leak);
                }
            }
        }
    }

    /// The number of remembered values, each counted once for every row that has had it.
    pub(super) fn owner_count(&self) -> usize {
        self.owners.values().map(|owners| owners.row_ids.len().max(1)).sum()
    }

    /// Forgets the deleted rows, and the values that have been idle since the previous sweep. The
    /// leaks from before that sweep must have been confirmed, because their count becomes final.
    pub(super) fn sweep(&mut self, stored: &Stored) {
        let evidence: Option<Rc<str>> = self.first_leak().map(|leak| leak.value.into());
        let was_idle = core::mem::take(&mut self.idle);
        Rc::make_mut(&mut self.owners).retain(|value, owners| {
            owners.row_ids.retain(|id| stored.row_ids.contains(id));
            if stored.values.contains(value) || evidence.as_ref() == Some(value) {
                return true;
            }
            if !was_idle.contains(value) {
                Rc::make_mut(&mut self.idle).insert(Rc::clone(value));
                return true;
            }
            self.expired.personal += 1;
            self.expired.short += usize::from(mentions::is_too_short(value));
            if let Some(leaks) = Rc::make_mut(&mut self.leaks).remove(value) {
                self.expired.leaked += 1;
                self.expired.stored_abroad += usize::from(is_on_disk(&leaks));
            }
            false
        });
        self.lengths = self.owners.keys().map(|value| value.len()).collect();
    }

    pub(super) fn expired_count(&self) -> usize {
        self.expired.personal
    }

    pub(super) fn is_personal(&self, text: &str) -> bool {
        self.owners.contains_key(text)
    }

    pub(super) fn personal_count(&self) -> usize {
        self.owners.len() + self.expired.personal
    }

    /// The number of personal values that are recognized only where they appear on their own.
    pub(super) fn short_count(&self) -> usize {
        self.owners.keys().filter(|value| mentions::is_too_short(value)).count()
            + self.expired.short
    }

    pub(super) fn leaked_count(&self) -> usize {
        self.leaks.len() + self.expired.leaked
    }

    pub(super) fn stored_abroad_count(&self) -> usize {
        self.leaks.values().filter(|leaks| is_on_disk(leaks)).count() + self.expired.stored_abroad
    }

    pub(super) fn has_confirmed_leak(&self) -> bool {
        self.leaks.values().flatten().any(|leak| leak.is_confirmed(self.confirmed_through))
    }

    /// The leak with the earliest trace event.
    pub(super) fn first_leak(&self) -> Option<Leak<'_>> {
        let leaks = self.leaks.iter().flat_map(|(value, sightings)| {
            sightings.iter().map(move |sighting| Leak { value, sighting })
        });
        leaks.min_by_key(|leak| leak.sighting.seq)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sweeps_bound_the_memory_but_keep_the_counts_and_the_first_leak() {
        let mut sightings = Sightings::default();
        let name: Rc<str> = "Kim".into();
        let stored = Stored { values: [Rc::clone(&name)].into(), ..Stored::default() };
        for seq in 0..100_u32 {
            let address: Rc<str> = alloc::format!("kim{seq}@example.eu").into();
            sightings.add_home(&name, 0, Some(&Value::Integer(seq.into())));
            sightings.add_home(&address, 0, None);
            let abroad = Sighting {
                seq,
                node: NodeId::WORLD,
                region: Some(1),
                medium: Medium::Disk,
                table: Some("people".into()),
                within: None,
            };
            sightings.record(&address, &abroad);
            sightings.sweep(&stored);
        }
        // The name, the first address and the last one remain.
        assert_eq!(sightings.owner_count(), 3);
        assert_eq!(sightings.leaks.len(), 2);
        assert_eq!(sightings.personal_count(), 101);
        assert_eq!(sightings.leaked_count(), 100);
        assert_eq!(sightings.stored_abroad_count(), 100);
        assert_eq!(sightings.first_leak().unwrap().value, "kim0@example.eu");
    }

    #[test]
    fn a_new_row_excuses_a_literal_only_until_it_is_confirmed() {
        let name: Rc<str> = "Kim".into();
        let literal = Sighting {
            seq: 5,
            node: NodeId::WORLD,
            region: Some(1),
            medium: Medium::WritePath,
            table: None,
            within: None,
        };
        for (cutoff, is_confirmed) in [(4, false), (5, true)] {
            let mut sightings = Sightings::default();
            sightings.add_home(&name, 0, Some(&Value::Integer(1)));
            sightings.record(&name, &literal);
            sightings.prune_leaks(cutoff);
            assert_eq!(sightings.has_confirmed_leak(), is_confirmed);
            sightings.add_home(&name, 1, Some(&Value::Integer(2)));
            assert_eq!(sightings.first_leak().is_some(), is_confirmed);
        }
    }
}
