//! What a change has to wait for within a transaction: for others who add the same key, or change a row that has it.
//!
//! New rows are looked at one by one, and each index by index, as if they came one after the other: a row that is refused or
//! left out anyway waits for nobody.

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

/// Rows that are there already: their numbers, by an index and what they have in it.
type Found = BTreeMap<(usize, Vec<Value>), Vec<i64>>;

impl Gateway {
    /// The transaction whose statement is being done.
    pub(super) fn own(&mut self) -> Option<&mut Transaction> {
        self.transactions.open.get_mut(&self.current?)
    }
}

impl Write {
    /// Claims the keys of new rows, and remembers which of them others have.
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
                // NULL is equal to nothing.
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

    /// Lets go the keys of rows that are left out.
    pub(super) fn unclaim(&mut self, gateway: &mut Gateway) {
        if let (Some(own), Conflict::Ignore) = (gateway.current, self.wish.conflict) {
            gateway.transactions.locks.release(own, self.mark);
            self.claim(gateway);
        }
    }

    /// Whether it need not wait for another transaction, now that the rows are known that have the same keys. If it must, it
    /// holds meanwhile the keys of the rows before that one, and lets go all others.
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
        // A row comes into one index after the other, unless it is known before that it may stay out.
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

    /// The rows that were found and stay.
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

    /// Whom it has to wait for, and because of which new row and index.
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
        // Rows that stay must be seen; those that change are locked, too.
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
                        // The statement fails by this row.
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

    /// A new row meets one that is there: whom it has to wait for.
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
            // Nobody who comes later changes the row before this one has seen what became of it.
            locks.refuse(own, on, Strength::Share);
            return Ok(vec![whom]);
        }
        // A new row is on its shard a moment before its transaction has ended.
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
