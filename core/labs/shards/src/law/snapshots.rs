//! Snapshot read checker. Retains every committed write and is independent of regions and GC. A
//! read must match the writes up to its timestamp, and no later write may commit at or below it.

use crate::data::Stamp;
use crate::store::Snapshot;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::shelf::Shelf;
use shardlab_runtime::client::Outcome;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value};

/// Writes in commit order, with their commit timestamps.
#[derive(Clone, Debug)]
struct Writes {
    key: Key,
    items: Vec<(Stamp, Item)>,
}

impl Keyed for Writes {
    fn key(&self) -> &Key {
        &self.key
    }
}

impl Writes {
    fn at(&self, at: Stamp) -> Option<&Item> {
        let last = self.items.iter().rev().find(|it| it.0 <= at).map(|it| &it.1);
        last.filter(|it| it.value != Value::Gone)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Snapshots {
    writes: CowMap<Writes>,
    /// Answered reads, with their trace event and the running maximum read timestamp.
    pub(super) reads: Shelf<(Rc<Snapshot>, u32, Stamp)>,
    /// First violation and its trace events.
    pub(super) wrong: Option<(Rc<str>, [u32; 2])>,
}

fn shown(item: Option<&Item>) -> String {
    item.map_or_else(|| String::from("nothing"), |it| it.value.shown())
}

impl Snapshots {
    pub(super) fn written(&mut self, item: &Item, seq: u32) {
        self.written_at(item, Stamp::of(item.version), seq);
    }

    pub(super) fn written_at(&mut self, item: &Item, at: Stamp, seq: u32) {
        let key = &item.key;
        self.writes
            .at(key, || Writes { key: key.clone(), items: Vec::new() })
            .items
            .push((at, item.clone()));
        let mut late = self.reads.from(0).rev().take_while(|(.., latest)| *latest >= at);
        if let Some((read, before, _)) = late.find(|(it, ..)| it.at >= at && it.covers(key)) {
            let (key, at, read) = (key.text(), at.span(), read.at.span());
            let why = format!("{key} was read as of {read}, and then written as of {at}");
            self.wrong.get_or_insert((why.into(), [*before, seq]));
        }
    }

    pub(super) fn read(&mut self, read: &Rc<Snapshot>, seq: u32) {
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
                let mut all = self.writes.by_text(key.text()).take_while(|it| read.covers(&it.key));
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
