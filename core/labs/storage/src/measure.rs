//! Storage engine metrics: amplification, write stalls and latency.

use super::known::Known;
use super::message::{Did, Note};
use shardlab_base::number::{Number, part};
use shardlab_base::{NodeId, Span, Time};
use shardlab_runtime::lab::{Measure, Tried};
use shardlab_runtime::metric::{Common, Histogram};
use shardlab_storage::disk::{Answer, Work};

#[derive(Clone, Debug, Default)]
pub struct Measures {
    pub known: Known,
    pub opened: u32,
    /// Logical bytes written by workers.
    pub user: u64,
    /// Bytes written and read.
    pub disk: (u64, u64),
    pub files: u64,
    /// Includes scans.
    pub reads: Histogram,
    /// Includes deletes.
    pub writes: Histogram,
    all: Histogram,
    slowest: Span,
    /// Point reads and the blocks that they accessed.
    pub gets: (u64, u64),
    /// Block accesses and cache misses.
    pub blocks: (u64, u64),
    /// Stall count, total duration of finished stalls, and start of the current one.
    pub stalls: (u64, Span, Option<Time>),
    /// Bytes by which levels exceed their targets.
    pub debt: u64,
    /// Count and first violating event.
    pub lost: (u64, Option<u32>),
    /// Count and first violating event.
    pub wrong: (u64, Option<u32>),
    /// Number of stored versions; `None` without MVCC.
    versions: Option<u64>,
    last: Option<u32>,
}

fn found(at: &mut (u64, Option<u32>), count: u64, seq: u32) {
    if count > 0 {
        at.0 += count;
        at.1.get_or_insert(seq);
    }
}

impl Measures {
    fn did(&mut self, at: Time, seq: u32, did: &Did, common: &mut Common) {
        self.all.add(did.took);
        self.disk = (self.disk.0 + did.wrote, self.disk.1 + did.read);
        (self.files, self.versions) = (did.files, did.versions.kept);
        let (looked, fetched) = (u64::from(did.cost.looked), u64::from(did.cost.fetched));
        self.blocks = (self.blocks.0 + looked.max(fetched), self.blocks.1 + fetched);
        match &did.answer {
            Answer::Written(entry) => {
                self.writes.add(did.took);
                self.slowest = self.slowest.max(did.took);
                self.user += entry.bytes();
            }
            Answer::Found(_) => {
                self.reads.add(did.took);
                self.gets = (self.gets.0 + 1, self.gets.1 + looked);
            }
            Answer::Scanned(_) => self.reads.add(did.took),
        }
        let is_right = self.known.did(at, did);
        found(&mut self.wrong, u64::from(!is_right), seq);
        let stretch = common.series.at(at);
        stretch.good += 1;
        stretch.latency_sum += did.took.0;
        stretch.latency_max = stretch.latency_max.max(did.took.0);
    }

    fn stalled(&self, now: Time) -> Span {
        let (_, before, since) = self.stalls;
        before + since.map_or(Span::ZERO, |since| now.since(since))
    }

    fn one(&self, word: &str, now: Time) -> Option<Number> {
        let ratio = |of: u64, all: u64| (all > 0).then(|| Number::ratio(part(of, all)));
        let time = |span: Span, of: &Histogram| (of.total() > 0).then(|| Number::time(span.0));
        match word {
            "write-amplification" => ratio(self.disk.0, self.user),
            "read-amplification" => ratio(self.gets.1, self.gets.0),
            "space-amplification" => ratio(self.files, self.known.live),
            "cache-hits" => {
                let (all, fetched) = self.blocks;
                (all > 0).then(|| Number::share(part(all - fetched, all)))
            }
            "stalls" => Some(Number::count(self.stalls.0)),
            "stalled-time" => Some(Number::time(self.stalled(now).0)),
            "write-p99" => time(self.writes.quantile(990), &self.writes),
            "read-p99" => time(self.reads.quantile(990), &self.reads),
            "slowest-write" => time(self.slowest, &self.writes),
            "compaction-debt" => Some(Number::bytes(self.debt)),
            "kept-versions" => self.versions.map(Number::count),
            "lost-writes" => Some(Number::count(self.lost.0)),
            "wrong-reads" => Some(Number::count(self.wrong.0)),
            "throughput" => {
                let done = u128::from(self.all.total());
                Some(Number::rate(done * 1_000_000_000_000 / u128::from(now.0.max(1))))
            }
            "latency" => time(self.all.mean(), &self.all),
            "p50" => time(self.all.quantile(500), &self.all),
            "p99" => time(self.all.quantile(990), &self.all),
            _ => None,
        }
    }
}

impl Measure for Measures {
    type Note = Note;

    fn fold(&mut self, _: NodeId, at: Time, seq: u32, note: &Note, common: &mut Common) {
        self.last = Some(seq);
        match note {
            Note::Opened(opened) => {
                self.opened += 1;
                let lost = self.known.opened(at, opened);
                found(&mut self.lost, lost, seq);
            }
            Note::Did(did) => self.did(at, seq, did, common),
            Note::Snapshot(at) => self.known.freeze(at.is_some()),
            Note::Works(work, debt) => {
                self.debt = *debt;
                match work {
                    Work::Stalled => {
                        self.stalls.0 += 1;
                        self.stalls.2 = Some(at);
                    }
                    Work::Resumed => {
                        self.stalls.1 = self.stalled(at);
                        self.stalls.2 = None;
                    }
                    Work::Flushed(_)
                    | Work::Compacts(..)
                    | Work::Compacted(..)
                    | Work::Checkpoints(_)
                    | Work::Checkpointed(_) => {}
                }
            }
        }
    }

    /// The maximum across engines.
    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let all = each.clone().filter_map(|one| one.one(word, now));
        all.reduce(|most, other| if other.millionths > most.millionths { other } else { most })
    }

    fn tried(note: &Note) -> Option<Tried> {
        match note {
            Note::Did(did) => Some(Tried::Done(did.took)),
            Note::Opened(_) | Note::Works(..) | Note::Snapshot(_) => None,
        }
    }

    fn evidence(&self, word: &str, _: &Common) -> Option<u32> {
        match word {
            "lost-writes" => self.lost.1,
            "wrong-reads" => self.wrong.1,
            _ => self.last.filter(|_| super::words::METRICS.iter().any(|(it, _)| *it == word)),
        }
    }
}
