//! Whether some order of the transfers, one after the other, explains what each of them found. It knows no locks and no
//! timestamps: only in which order shards read and changed their accounts.
//!
//! A transfer reads each account that it changes, so all dependencies are on the last one that changed an account. Of Adya's
//! anomalies three are left:
//!
//! | | seen when |
//! | --- | --- |
//! | lost update | an account has changed between a shard's promise and its doing it |
//! | G1a | a step of a saga is taken back which another transfer has built on |
//! | G1c | a transfer comes to an account that was changed by somebody who came after it elsewhere |
//!
//! Only a transfer that is half done can close a cycle. So no graph is kept, but for each of these what has come after it.
//! What no note tells, as a crash came between, is left out: that can hide an anomaly, and never makes one.

use super::law::First;
use super::message::{Leg, Note, Txn, What};
use super::tell::name;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// So many transfers that are half done are followed; with more the judge gives up.
const HALF_MAX: usize = 256;

/// What can come after a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Later {
    /// The balance that an account has now.
    Account(u32),
    /// A transfer that is half done itself.
    Transfer(Txn),
}

/// A transfer that has changed some of its accounts.
#[derive(Clone, Debug, Default)]
struct Half {
    /// How many.
    done: usize,
    /// What has come after it, each since which step of whom.
    later: BTreeMap<Later, (u64, Txn)>,
    /// The first one that has built on it and is done everywhere.
    follower: Option<Txn>,
    /// What is wrong with it, unless it is taken back.
    flaw: Option<String>,
}

/// An account that was read for a promise, and who has changed it since.
#[derive(Clone, Debug)]
struct Read {
    txn: Txn,
    account: u32,
    overtaker: Option<Txn>,
}

/// What is watched of the order of transfers.
#[derive(Clone, Debug, Default)]
pub(super) struct Serial {
    reads: Vec<Read>,
    halves: BTreeMap<Txn, Half>,
    /// How many times a shard has done its part.
    steps: u64,
    /// How many transfers are done everywhere.
    pub(super) whole: u64,
    /// Too many were half done at once.
    pub(super) gave_up: bool,
    pub(super) anomaly: First,
}

impl Serial {
    /// Reads the note of a shard that has these of a transfer's `all` legs.
    pub(super) fn read(&mut self, seq: u32, note: &Note, mut own: Vec<Leg>, all: usize) {
        let txn = note.txn;
        // A move changes no balance.
        if txn.is_move() || self.gave_up || self.anomaly.is_some() {
            return;
        }
        // A saga may take at a shard in one step, and add in another.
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

    /// A transfer changes accounts: a lost update if one is not as it was read.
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

    /// A transfer changes accounts, and so comes after all that these came after.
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

    /// A saga takes a step back.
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

/// Keeps those legs of a shard that change it by so much: all, or those of that sign.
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

    /// The judge of histories has the whole graph, and knows nothing of this one.
    #[test]
    fn it_finds_what_the_judge_of_histories_finds() {
        let mut verdicts = [0; 2];
        for seed in 0..3_000 {
            let mut rng = Rng::derive(seed, 0x7365);
            // For each transfer its accounts, and what is left to do: to read one, and then to change it.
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
                // Mostly an account is changed as soon as it is read, so that cycles have their turn.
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

    /// The same of sagas, of which some are taken back.
    #[test]
    fn of_sagas_only_those_count_that_are_done_everywhere() {
        let mut verdicts = [0; 2];
        for seed in 0..3_000 {
            let mut rng = Rng::derive(seed, 0x7361);
            let (mut serial, mut history) = (Serial::default(), Transactions::default());
            // For each saga how many accounts it has, and its steps from the last to the first: true if one takes back.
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
