//! Online serializability checker. It uses only the order in which shards read and write accounts,
//! not locks or timestamps.
//!
//! A transfer reads every account that it writes, so all dependencies are on an account's last
//! writer. Three anomalies remain (Adya, 1999):
//!
//! - Lost update: an account changes between a shard's prepare and its commit.
//! - G1a: a saga step is compensated after another transfer has read it.
//! - G1c: a transfer precedes another on one account and follows it on another.
//!
//! Only a partly applied transfer can close a cycle, so the checker keeps the transitive successors
//! of those instead of a full graph. Events lost in a crash can hide an anomaly but never cause a
//! false one.

use super::law::First;
use super::message::{Leg, Note, Txn, What};
use super::tell::name;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Beyond this limit the check is inconclusive.
const HALF_MAX: usize = 256;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Later {
    /// The current version of an account.
    Account(u32),
    /// Another partly applied transfer.
    Transfer(Txn),
}

#[derive(Clone, Debug, Default)]
struct Half {
    done: usize,
    /// Each with the step number and transfer that created the dependency.
    later: BTreeMap<Later, (u64, Txn)>,
    /// The first fully applied transfer that depends on this one.
    follower: Option<Txn>,
    /// Reported only if this transfer completes.
    flaw: Option<String>,
}

#[derive(Clone, Debug)]
struct Read {
    txn: Txn,
    account: u32,
    overtaker: Option<Txn>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Serial {
    reads: Vec<Read>,
    halves: BTreeMap<Txn, Half>,
    /// Logical clock: the number of branches applied.
    steps: u64,
    pub(super) whole: u64,
    pub(super) gave_up: bool,
    pub(super) anomaly: First,
}

impl Serial {
    pub(super) fn read(&mut self, seq: u32, note: &Note, mut own: Vec<Leg>, all: usize) {
        let txn = note.txn;
        // A migration changes no balance.
        if txn.is_move() || self.gave_up || self.anomaly.is_some() {
            return;
        }
        // A saga may debit and credit one shard in separate steps.
        if let What::Applied(by, _) = note.what {
            step(&mut own, by);
        } else if let What::Undone(by, _) = note.what {
            step(&mut own, -by);
        }
        let accounts: Vec<u32> = own.iter().map(|leg| leg.account).collect();
        let anomaly = match note.what {
            What::Prepared => {
                self.reads.extend(accounts.iter().map(|it| Read {
                    txn,
                    account: *it,
                    overtaker: None,
                }));
                None
            }
            What::Dropped => {
                self.reads.retain(|it| it.txn != txn || !accounts.contains(&it.account));
                None
            }
            What::Applied(..) => {
                self.overtaken(txn, &accounts).or_else(|| self.apply(txn, &accounts, all))
            }
            What::Undone(..) => self.undo(txn, &accounts),
            _ => None,
        };
        self.gave_up = self.halves.len() > HALF_MAX;
        self.anomaly = anomaly.map(|how| (seq, how));
    }

    fn overtaken(&mut self, txn: Txn, accounts: &[u32]) -> Option<String> {
        let mut lost = None;
        self.reads.retain_mut(|read| {
            if !accounts.contains(&read.account) {
                return true;
            }
            if read.txn == txn {
                lost = lost.or(read.overtaker.map(|other| (other, read.account)));
            }
            read.overtaker.get_or_insert(txn);
            read.txn != txn
        });
        let (other, account) = lost?;
        let (own, other, account) = (name(txn), name(other), account + 1);
        Some(format!(
            "{own} went by a balance of account {account} that {other} had replaced (lost update)"
        ))
    }

    /// Records a write, making `txn` a successor of everything that precedes these accounts.
    fn apply(&mut self, txn: Txn, accounts: &[u32], all: usize) -> Option<String> {
        let mut own = self.halves.remove(&txn).unwrap_or_default();
        self.steps += 1;
        let step = (self.steps, txn);
        for account in accounts {
            let before = own.later.insert(Later::Account(*account), step);
            if let Some((_, other)) = before.filter(|it| it.1 != txn) {
                let (ours, other, account) = (name(txn), name(other), account + 1);
                let how =
                    format!("{ours} came before {other}, and after it on account {account} (G1c)");
                own.flaw.get_or_insert(how);
            }
        }
        own.done += accounts.len();
        let is_whole = own.done >= all;
        for (whose, other) in self.halves.iter_mut() {
            let on_account = |it: &u32| other.later.contains_key(&Later::Account(*it));
            let is_on_account = accounts.iter().any(on_account);
            if other.later.remove(&Later::Transfer(txn)).is_none() && !is_on_account {
                continue;
            }
            for (later, by) in own.later.iter() {
                let first = other.later.entry(*later).or_insert(*by);
                if first.1 != *whose {
                    *first = (*by).min(*first);
                }
            }
            if is_whole {
                other.follower.get_or_insert(txn);
            } else {
                other.later.insert(Later::Transfer(txn), step);
            }
        }
        if is_whole {
            self.whole += 1;
            return own.flaw;
        }
        self.halves.insert(txn, own);
        None
    }

    /// Records a compensation and checks for aborted reads.
    fn undo(&mut self, txn: Txn, accounts: &[u32]) -> Option<String> {
        let mut own = self.halves.remove(&txn)?;
        let dirty = |other| {
            format!("{} built on a step of {} that was taken back (G1a)", name(other), name(txn))
        };
        if let Some(other) = own.follower {
            return Some(dirty(other));
        }
        for (other, half) in self.halves.iter_mut() {
            if own.later.contains_key(&Later::Transfer(*other)) {
                half.flaw.get_or_insert_with(|| dirty(*other));
            }
            half.later.retain(|_, by| by.1 != txn);
        }
        let is_undone = |later: &Later| accounts.iter().any(|it| *later == Later::Account(*it));
        own.later.retain(|later, by| by.1 == txn && !is_undone(later));
        own.done = own.done.saturating_sub(accounts.len());
        if own.done > 0 {
            self.halves.insert(txn, own);
        }
        None
    }
}

/// Keeps the legs that sum to `delta`: all of them, or else those with its sign.
fn step(legs: &mut Vec<Leg>, by: i64) {
    if legs.iter().map(|leg| leg.by).sum::<i64>() != by {
        legs.retain(|leg| (leg.by < 0) == (by < 0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;
    use shardlab_check::isolation::{self, Access, Fate, Transaction, Transactions};
    use shardlab_check::{ABSENT, OPEN};

    const ACCOUNTS: u64 = 5;

    /// The history checker is an independent oracle that builds the full dependency graph.
    #[test]
    fn it_finds_what_the_judge_of_histories_finds() {
        let mut verdicts = [0; 2];
        for seed in 0..3_000 {
            let mut rng = Rng::derive(seed, 0x7365);
            // Per transfer: the accounts yet to write, and whether each has been read.
            let mut left: Vec<Vec<(u32, bool)>> = Vec::new();
            for _ in 0..rng.between(2, 5) {
                let first = rng.below(ACCOUNTS);
                let accounts = (first..first + rng.between(1, 3)).map(|it| (it % ACCOUNTS) as u32);
                left.push(accounts.map(|it| (it, false)).collect());
            }
            let sizes: Vec<usize> = left.iter().map(Vec::len).collect();
            let (mut serial, mut history) = (Serial::default(), Transactions::default());
            for place in 0..left.len() as u32 {
                let client = history.words.take(&format!("c{place}"));
                let (back, fate, accesses) = (OPEN, Fate::Committed, Vec::new());
                history.all.push(Transaction { client, call: place, back, fate, accesses, place });
            }
            let mut holds = [ABSENT; ACCOUNTS as usize];
            while left.iter().any(|it| !it.is_empty()) {
                let who = rng.below(left.len() as u64) as usize;
                let at = rng.below(left[who].len().max(1) as u64) as usize;
                // Usually write right after reading, so that lost updates do not mask cycles.
                for _ in 0..1 + u32::from(rng.below(8) > 0) {
                    let Some((account, is_read)) = left[who].get(at).copied() else { break };
                    let key = history.words.take(&format!("a{account}"));
                    let held = &mut holds[account as usize];
                    let (what, access) = if is_read {
                        *held = history.words.take(&format!("v{who}"));
                        left[who].remove(at);
                        (What::Applied(1, 0), Access::Write(key, *held))
                    } else {
                        left[who][at].1 = true;
                        (What::Prepared, Access::Value(key, *held))
                    };
                    history.all[who].accesses.push(access);
                    let note = Note::free(Txn { client: who as u32, turn: 1 }, what);
                    serial.read(0, &note, Vec::from([Leg::new(account, 1)]), sizes[who]);
                    if is_read {
                        break;
                    }
                }
            }
            let is_serial = isolation::judge(&history).allows("serializable");
            assert_eq!(serial.anomaly.is_none(), is_serial, "{seed}: {:?}", serial.anomaly);
            verdicts[usize::from(is_serial)] += 1;
        }
        assert!(verdicts.iter().all(|count| *count > 500), "{verdicts:?}");
    }

    #[test]
    fn of_sagas_only_those_count_that_are_done_everywhere() {
        let mut verdicts = [0; 2];
        for seed in 0..3_000 {
            let mut rng = Rng::derive(seed, 0x7361);
            let (mut serial, mut history) = (Serial::default(), Transactions::default());
            // Per saga: its account count and its steps in reverse order; true marks a
            // compensation.
            let mut sagas: Vec<(usize, Vec<(u32, bool)>)> = Vec::new();
            for place in 0..rng.between(2, 5) as u32 {
                let (first, size) = (rng.below(ACCOUNTS), rng.between(2, 3));
                let (stride, is_refused) = (rng.between(1, ACCOUNTS - 1), rng.below(3) == 0);
                let accounts = (0..size - u64::from(is_refused))
                    .map(|at| ((first + at * stride) % ACCOUNTS) as u32);
                let back = accounts.clone().filter(|_| is_refused).map(|it| (it, true));
                sagas.push((
                    size as usize,
                    back.chain(accounts.rev().map(|it| (it, false))).collect(),
                ));
                let fate = if is_refused { Fate::Aborted } else { Fate::Committed };
                let (client, accesses) = (history.words.take(&format!("c{place}")), Vec::new());
                history.all.push(Transaction {
                    client,
                    call: place,
                    back: OPEN,
                    fate,
                    accesses,
                    place,
                });
            }
            let mut versions: [Vec<_>; ACCOUNTS as usize] = Default::default();
            while sagas.iter().any(|it| !it.1.is_empty()) {
                let who = rng.below(sagas.len() as u64) as usize;
                let Some((account, is_back)) = sagas[who].1.pop() else { continue };
                let [key, value] =
                    [format!("a{account}"), format!("v{who}")].map(|it| history.words.take(&it));
                let versions = &mut versions[account as usize];
                if is_back {
                    versions.retain(|it| *it != value);
                } else {
                    let found = Access::Value(key, versions.last().copied().unwrap_or(ABSENT));
                    history.all[who].accesses.extend([found, Access::Write(key, value)]);
                    versions.push(value);
                }
                let what = if is_back { What::Undone(-1, 0) } else { What::Applied(1, 0) };
                let note = Note::free(Txn { client: who as u32, turn: 1 }, what);
                serial.read(0, &note, Vec::from([Leg::new(account, 1)]), sagas[who].0);
            }
            let is_serial = isolation::judge(&history).allows("serializable");
            assert_eq!(serial.anomaly.is_none(), is_serial, "{seed}: {:?}", serial.anomaly);
            verdicts[usize::from(is_serial)] += 1;
        }
        assert!(verdicts.iter().all(|count| *count > 500), "{verdicts:?}");
    }
}
