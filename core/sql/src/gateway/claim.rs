//! Unique-key locks. A write waits for transactions that insert the same key or modify a row that
//! has it.
//!
//! New rows are checked in order, index by index, as if inserted one at a time. A row that would be
//! rejected or skipped anyway does not wait.

use super::Gateway;
use super::lock::On;
use super::transaction::Transaction;
use super::write::{Phase, Write};
use crate::parse::ast::Strength;
use crate::parse::statement::Conflict;
use crate::problem::Outcome;
use crate::shard::Answer;
use crate::value::Value;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// Row IDs by index position and key.
type Found = BTreeMap<(usize, Vec<Value>), Vec<i64>>;

impl Gateway {
    pub(super) fn own(&mut self) -> Option<&mut Transaction> {
        self.transactions.open.get_mut(&self.current?)
    }
}

impl Write {
    /// Locks the unique keys of the new rows and records those held by other transactions.
    pub(super) fn claim(&mut self, gateway: &mut Gateway) {
        self.claimed.clear();
        let Some(own) = gateway.current.filter(|_| self.change.renews) else { return };
        let locks = &mut gateway.transactions.locks;
        if self.mark == 0 {
            self.mark = locks.mark();
        }
        let name: Rc<str> = self.table.name.as_str().into();
        for (new, row) in self.change.come.iter().enumerate() {
            for (at, index) in self.table.indexes.iter().enumerate().filter(|(_, it)| it.unique) {
                let key = index.key(row);
                // NULL keys never conflict.
                if key.iter().any(Value::is_null) {
                    continue;
                }
                let on = On::Key(Rc::clone(&name), at, key);
                if let Err(whom) = locks.take(own, on, Strength::Update, true) {
                    self.claimed.push((new, at, whom));
                }
            }
        }
    }

    /// Releases the key locks of rows skipped by DO NOTHING.
    pub(super) fn unclaim(&mut self, gateway: &mut Gateway) {
        if let (Some(own), Conflict::Ignore) = (gateway.current, self.wish.conflict) {
            gateway.transactions.locks.release(own, self.mark);
            self.claim(gateway);
        }
    }

    /// Returns whether the write can proceed, given the results of its uniqueness probes. A blocked
    /// write keeps only the key locks that precede the conflict, and restarts afterwards.
    pub(super) fn is_free(
        &mut self,
        gateway: &mut Gateway,
        asked: &[(usize, usize)],
        answers: &[Answer],
    ) -> Outcome<bool> {
        let Some(own) = gateway.current else { return Ok(true) };
        let found = self.found(asked, answers);
        let (whom, place) = self.before(gateway, own, asked, &found)?;
        let locks = &mut gateway.transactions.locks;
        if whom.is_empty() {
            locks.go_on(own);
            return Ok(true);
        }
        locks.release(own, self.mark);
        let name: Rc<str> = self.table.name.as_str().into();
        // A plain insert already holds the blocked row's earlier index keys. With conflict handling
        // it holds none, since the row may be skipped.
        let stays = self.wish.merge.is_some() || self.wish.conflict != Conflict::Fail;
        for (new, row) in self.change.come.iter().enumerate().take(place.0 + 1) {
            let most = if new < place.0 { usize::MAX } else { place.1 * usize::from(!stays) };
            let unique = self.table.indexes.iter().enumerate().filter(|(_, it)| it.unique);
            for (at, index) in unique.take_while(|(at, _)| *at < most) {
                let key = index.key(row);
                if !key.iter().any(Value::is_null) {
                    let _ =
                        locks.take(own, On::Key(Rc::clone(&name), at, key), Strength::Update, true);
                }
            }
        }
        self.phase = Phase::Begin;
        gateway.wait(own, whom)?;
        Ok(false)
    }

    /// Collects the probed rows that this statement does not delete.
    fn found(&self, asked: &[(usize, usize)], answers: &[Answer]) -> Found {
        let mut gone = BTreeSet::new();
        for (_, number) in &self.change.gone {
            gone.insert(*number);
        }
        let mut found = Found::new();
        for ((_, at), answer) in asked.iter().zip(answers) {
            let Answer::Rows(rows) = answer else { continue };
            for row in rows {
                let Some(Value::Integer(number)) = row.last() else { continue };
                if !gone.contains(number) {
                    found.entry((*at, self.table.indexes[*at].key(row))).or_default().push(*number);
                }
            }
        }
        found
    }

    /// Returns the transactions to wait for, and the positions of the first blocked row and index.
    fn before(
        &self,
        gateway: &mut Gateway,
        own: u64,
        asked: &[(usize, usize)],
        found: &Found,
    ) -> Outcome<(Vec<u64>, (usize, usize))> {
        if found.is_empty() && self.claimed.is_empty() {
            return Ok(Default::default());
        }
        // With conflict handling, an existing row must be visible, and also locked if it will be
        // modified.
        let stays = self.wish.merge.is_some() || self.wish.conflict != Conflict::Fail;
        let is_asked = |at: &usize| asked.iter().any(|(_, asked)| asked == at);
        let indexes: Vec<usize> = (0..self.table.indexes.len()).filter(is_asked).collect();
        for (new, row) in self.change.come.iter().enumerate() {
            for at in &indexes {
                let numbers = found.get(&(*at, self.table.indexes[*at].key(row)));
                for number in numbers.into_iter().flatten() {
                    let whom = self.meets(gateway, own, *number, stays)?;
                    if !whom.is_empty() {
                        return Ok((whom, (new, *at)));
                    }
                }
                if numbers.is_some() {
                    if !stays {
                        // This row will raise a unique violation, so there is no reason to wait.
                        return Ok(Default::default());
                    }
                    break;
                }
                if let Some((.., whom)) = self.claimed.iter().find(|it| it.0 == new && it.1 == *at)
                {
                    return Ok((whom.clone(), (new, *at)));
                }
            }
        }
        Ok(Default::default())
    }

    /// Returns the transactions to wait for when a new row conflicts with row `row_id`.
    fn meets(
        &self,
        gateway: &mut Gateway,
        own: u64,
        number: i64,
        stays: bool,
    ) -> Outcome<Vec<u64>> {
        let name: Rc<str> = self.table.name.as_str().into();
        let changes = self.wish.merge.as_ref().is_some_and(|merge| merge.changes())
            || self.wish.conflict == Conflict::Replace;
        let on = On::Row(Rc::clone(&name), number);
        let locks = &mut gateway.transactions.locks;
        if let Some(whom) = locks.writer(own, &on) {
            // Queue for the row so that later writers cannot change it before the recheck.
            locks.refuse(own, on, Strength::Share);
            return Ok(vec![whom]);
        }
        // A committing transaction's rows reach their shard before the commit completes.
        if let Some(whom) = gateway.transactions.bringing(&name, number).filter(|it| *it != own) {
            return Ok(vec![whom]);
        }
        let locks = &mut gateway.transactions.locks;
        if changes && let Err(whom) = locks.take(own, on, Strength::NoKeyUpdate, true) {
            return Ok(whom);
        }
        if stays && gateway.transactions.changed(own, &name, number).is_some() {
            gateway.transactions.refuse_changed(own, false)?;
        }
        Ok(Vec::new())
    }
}
