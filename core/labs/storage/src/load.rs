//! The workers' workload, such as `10000 keys, value 100B, 8 workers, reads 50%, zipf 0.99`.

use alloc::string::String;
use shardlab_base::text::quantity::{Quantity, Unit};
use shardlab_base::text::reader::{Read, Reader, range};
use shardlab_base::{Rng, Span, Time};
use shardlab_runtime::client::Verb;
use shardlab_runtime::client::workload::{Choice, Keys};
use shardlab_storage::disk::{Key, Op};

const WORKERS_MAX: u64 = 256;
const KEYS_MAX: u64 = 200_000;
const VALUE_MAX: u64 = 64_000;
/// Ensures that simulated time advances.
const THINK_MIN: Span = Span::micros(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Load {
    pub workers: u32,
    pub keys: u32,
    pub value: u32,
    /// Fraction of operations in millionths, as are `scans` and `deletes`. The rest are puts.
    pub reads: u32,
    pub scans: u32,
    pub deletes: u32,
    pub scan: u32,
    pub choice: Choice,
    pub think: Span,
    /// The YCSB workload letter. A load phase first writes each key once.
    pub ycsb: Option<u8>,
    pub mvcc: bool,
    /// The interval during which an extra worker holds a snapshot open and scans it.
    pub snapshot: Option<(Time, Time)>,
}

impl Default for Load {
    fn default() -> Self {
        Self {
            workers: 8,
            keys: 10_000,
            value: 100,
            reads: 0,
            scans: 0,
            deletes: 0,
            scan: 20,
            choice: Choice::Uniform,
            think: Span::micros(100),
            ycsb: None,
            mvcc: false,
            snapshot: None,
        }
    }
}

impl Load {
    /// Returns false if the next option is not a workload option.
    pub fn option(&mut self, reader: &mut Reader<'_, '_>) -> Read<bool> {
        if reader.ahead().starts_with(|letter: char| letter.is_ascii_digit()) {
            let many =
                reader.peek_second().is_some_and(|it| matches!(it.raw, "worker" | "workers"));
            if many {
                self.workers = reader.count("a number of workers", 1, WORKERS_MAX)? as u32;
                reader.take();
                return Ok(true);
            }
            self.keys = reader.count("a number of keys", 1, KEYS_MAX)? as u32;
            if !reader.accept("keys") {
                reader.take();
                let message = "What of? Such as: 10000 keys, 8 workers";
                return reader.refuse(String::from(message));
            }
            return Ok(true);
        }
        let word = reader.ahead();
        match word {
            "value" => {
                reader.take();
                self.value = reader.bytes("how long values are, such as 100B", VALUE_MAX)? as u32;
            }
            "reads" | "scans" | "deletes" => {
                reader.take();
                let share = reader.share("a share of all operations")?;
                match word {
                    "reads" => self.reads = share,
                    "scans" => self.scans = share,
                    _ => self.deletes = share,
                }
                if self.reads + self.scans + self.deletes > 1_000_000 {
                    let message = "These shares are more than 100% together.";
                    return reader.refuse(String::from(message));
                }
                if word == "scans" && reader.accept("of") {
                    self.scan = reader.count("how many keys a scan reads", 1, 1_000)? as u32;
                }
            }
            "zipf" => {
                reader.take();
                let exponent = reader.amount("an exponent, such as 0.99", Unit::Plain)? / 1_000;
                if exponent > 5_000 {
                    return reader.refuse(String::from("An exponent is at most 5."));
                }
                self.choice = Choice::Zipf(exponent as u32);
            }
            "ycsb" => {
                reader.take();
                self.read_ycsb(reader)?;
            }
            "mvcc" => {
                reader.take();
                self.mvcc = true;
            }
            "snapshot" => {
                reader.take();
                self.read_snapshot(reader)?;
            }
            "sequential" => {
                reader.take();
                self.choice = Choice::Sequential;
            }
            "think" => {
                reader.take();
                self.think = reader.time("how long a worker thinks between two operations")?;
                if self.think < THINK_MIN {
                    let message = "A worker thinks for 10us at least.";
                    return reader.refuse(String::from(message));
                }
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn read_snapshot(&mut self, reader: &mut Reader<'_, '_>) -> Read<()> {
        let word = reader.word("when it is open, such as 1s..3s")?;
        let time = |it: Quantity| {
            u64::try_from(it.millionths).ok().filter(|_| it.unit == Unit::Time).map(Time)
        };
        let both = range(word).and_then(|(from, until)| time(from).zip(time(until)));
        (self.mvcc, self.snapshot) = (true, both.filter(|(from, until)| from < until));
        match self.snapshot {
            Some(_) => Ok(()),
            None => reader.refuse(String::from("From when until when? Such as: snapshot 1s..3s")),
        }
    }

    fn read_ycsb(&mut self, reader: &mut Reader<'_, '_>) -> Read<()> {
        let word = reader.word("a to f")?;
        (self.reads, self.scans) = match word {
            "a" | "f" => (500_000, 0),
            "b" | "d" => (950_000, 0),
            "c" => (1_000_000, 0),
            "e" => (0, 950_000),
            _ => return reader.neither(word, &["a", "b", "c", "d", "e", "f"]),
        };
        self.choice = if word == "d" { Choice::Latest(990) } else { Choice::Zipf(990) };
        (self.deletes, self.scan, self.ycsb) = (0, 100, word.bytes().next());
        Ok(())
    }

    /// Returns the next operation and, for a read-modify-write, the write to follow. `inserted`
    /// counts keys appended beyond the initial key space.
    pub fn next(
        &self,
        keys: &Keys,
        before: u64,
        added: &mut u32,
        rng: &mut Rng,
    ) -> (Op, Option<Op>) {
        if self.ycsb.is_some() && before < u64::from(self.keys) {
            return (Op::Put(before as Key, self.value), None);
        }
        match (self.ycsb, self.draw(keys, before, *added, rng)) {
            (Some(b'd' | b'e'), Op::Put(_, len)) => {
                *added += 1;
                (Op::Put((self.keys + *added - 1).into(), len), None)
            }
            (Some(b'e'), Op::Scan(key, most)) => {
                (Op::Scan(key, 1 + rng.below(most.into()) as u32), None)
            }
            (Some(b'f'), write @ Op::Put(key, _)) => (Op::Get(key), Some(write)),
            (_, op) => (op, None),
        }
    }

    fn draw(&self, keys: &Keys, before: u64, added: u32, rng: &mut Rng) -> Op {
        let mut at = rng.below(1_000_000) as u32;
        let mut is = |share: u32| {
            let hit = at < share;
            at = at.wrapping_sub(share);
            hit
        };
        let (reads, scans, deletes) = (is(self.reads), is(self.scans), is(self.deletes));
        let number = match self.choice {
            Choice::Sequential => before % u64::from(self.keys.max(1)),
            _ => keys.draw(Verb::Get, rng, added.into(), (0, 1)),
        };
        let key = number as Key;
        match (reads, scans, deletes) {
            (true, ..) => Op::Get(key),
            (_, true, _) => Op::Scan(key, self.scan),
            (_, _, true) => Op::Delete(key),
            _ => Op::Put(key, self.value),
        }
    }
}
