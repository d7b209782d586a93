//! The judge of reads of a moment. It keeps every write that any group has committed, and knows nothing of regions, seals or
//! collection: a read must find what these writes had made by its moment, and no later write may come beneath it.

use crate::base::shelf::Shelf;
use crate::client::{Outcome, Verb};
use crate::store::{CowMap, Item, Key, Keyed, Value};
use crate::tenant::shards::data::Stamp;
use crate::tenant::shards::store::Snapshot;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// The writes of a key, in the order in which they were committed.
#[derive(Clone, Debug)]
struct Writes {
    key: Key,
    items: Vec<Item>,
}

impl Keyed for Writes {
    fn key(&self) -> &Key {
        &self.key
    }
}

impl Writes {
    fn at(&self, at: Stamp) -> Option<&Item> {
        let last = self.items.iter().rev().find(|it| Stamp::of(it.version) <= at);
        last.filter(|it| it.value != Value::Gone)
    }
}

/// What is watched.
#[derive(Clone, Debug, Default)]
pub(super) struct Snapshots {
    writes: CowMap<Writes>,
    /// Reads that were answered: each with its event, and the latest moment of it and of all before it.
    pub(super) reads: Shelf<(Arc<Snapshot>, u32, Stamp)>,
    /// The first thing that was wrong, and its events.
    pub(super) wrong: Option<(Arc<str>, [u32; 2])>,
}

/// True if a read says what a key held.
fn covers(read: &Snapshot, key: &Key) -> bool {
    match (&read.outcome, read.what.verb) {
        (Outcome::Rows(rows), Verb::Scan(count)) => {
            key.text() >= rows.from.text()
                && rows.next.as_ref().is_none_or(|next| key.text() < next.text())
                && rows.reaches(count, key)
        }
        _ => *key == read.what.key,
    }
}

fn shown(item: Option<&Item>) -> String {
    item.map_or_else(|| String::from("nothing"), |it| it.value.shown())
}

impl Snapshots {
    pub(super) fn written(&mut self, item: &Item, seq: u32) {
        let (key, at) = (&item.key, Stamp::of(item.version));
        self.writes
            .at(key, || Writes { key: key.clone(), items: Vec::new() })
            .items
            .push(item.clone());
        let mut late = self.reads.from(0).rev().take_while(|(.., latest)| *latest >= at);
        if let Some((read, before, _)) = late.find(|(it, ..)| it.at >= at && covers(it, key)) {
            let (key, at, read) = (key.text(), at.span(), read.at.span());
            let why = format!("{key} was read as of {read}, and then written as of {at}");
            self.wrong.get_or_insert((why.into(), [*before, seq]));
        }
    }

    pub(super) fn read(&mut self, read: &Arc<Snapshot>, seq: u32) {
        let key = &read.what.key;
        let differs = |writes: &Writes, found: Option<&Item>| {
            let (key, at, held) = (writes.key.text(), read.at.span(), writes.at(read.at));
            (held != found).then(|| {
                format!(
                    "a read of {key} as of {at} found {}, where it held {}",
                    shown(found),
                    shown(held)
                )
            })
        };
        let wrong = match &read.outcome {
            Outcome::Found(item) => self.writes.get(key).and_then(|it| differs(it, Some(item))),
            Outcome::Absent => self.writes.get(key).and_then(|it| differs(it, None)),
            Outcome::Rows(rows) => {
                let mut all =
                    self.writes.by_text(key.text()).take_while(|it| covers(read, &it.key));
                all.find_map(|it| differs(it, rows.get(&it.key)))
            }
            _ => return,
        };
        if let Some(why) = wrong {
            self.wrong.get_or_insert((why.into(), [seq, seq]));
        }
        let latest = self.reads.last().map_or(read.at, |(.., latest)| read.at.max(*latest));
        self.reads.push((read.clone(), seq, latest));
    }
}
