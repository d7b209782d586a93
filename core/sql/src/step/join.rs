//! Hash join; a nested-loop join if there are no equi-join keys.

use super::{Code, Go, Keys, Run, See, Seen, Step};
use crate::problem::Outcome;
use crate::value::{Row, Value};
use alloc::vec;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keeps {
    None,
    Left,
    Both,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Join {
    /// Probe side.
    pub left: Step,
    /// Build side.
    pub right: Step,
    pub left_width: usize,
    pub right_width: usize,
    /// Equi-join keys as (left, right).
    pub keys: Vec<(Code, Code)>,
    /// Residual predicates on the joined row.
    pub on: Vec<Code>,
    pub keeps: Keeps,
}

#[derive(Debug)]
pub(super) struct Kept {
    pub(super) rows: Vec<Row>,
    pub(super) keys: Keys,
    /// First row per key ID. `next` chains rows with equal keys, up to `END`.
    pub(super) first: Vec<u32>,
    pub(super) next: Vec<u32>,
}

pub(super) const END: u32 = u32::MAX;

impl Run<'_> {
    pub(super) fn join(&self, join: &Join, see: &mut See<'_>) -> Outcome<Go> {
        let kept = self.hashed(&join.right, &join.keys)?;
        if kept.rows.is_empty() && join.keeps == Keeps::None {
            return Ok(Go::On);
        }
        let mut met = vec![false; if join.keeps == Keeps::Both { kept.rows.len() } else { 0 }];
        let mut pair: Vec<Value> = Vec::with_capacity(join.left_width + join.right_width);
        let mut key = Vec::with_capacity(join.keys.len());
        let went = self.each(&join.left, &mut |left| {
            pair.clear();
            pair.extend_from_slice(left.values);
            let mut at = match kept.rows.len() {
                0 => END,
                _ if join.keys.is_empty() => 0,
                _ => {
                    key.clear();
                    for (code, _) in &join.keys {
                        key.push(self.evaluate(code, left.values)?);
                    }
                    let is_known = !key.iter().any(Value::is_null);
                    let number = if is_known { kept.keys.find(&key) } else { None };
                    number.map_or(END, |number| kept.first[number])
                }
            };
            let mut has_partner = false;
            while at != END {
                self.works(1)?;
                pair.truncate(join.left_width);
                pair.extend_from_slice(&kept.rows[at as usize]);
                if self.hold(&join.on, &pair)? {
                    has_partner = true;
                    if let Some(met) = met.get_mut(at as usize) {
                        *met = true;
                    }
                    if see(Seen::passing(&pair))? == Go::Stop {
                        return Ok(Go::Stop);
                    }
                }
                at = kept.next[at as usize];
            }
            if has_partner || join.keeps == Keeps::None {
                return Ok(Go::On);
            }
            pair.truncate(join.left_width);
            pair.resize(join.left_width + join.right_width, Value::Null);
            see(Seen::passing(&pair))
        })?;
        if went == Go::Stop || join.keeps != Keeps::Both {
            return Ok(went);
        }
        for (row, _) in kept.rows.iter().zip(&met).filter(|(_, met)| !**met) {
            pair.clear();
            pair.resize(join.left_width, Value::Null);
            pair.extend_from_slice(row);
            if see(Seen::passing(&pair))? == Go::Stop {
                return Ok(Go::Stop);
            }
        }
        Ok(Go::On)
    }

    /// Hashes `source` on the right expression of each key.
    pub(super) fn hashed(&self, source: &Step, keys: &[(Code, Code)]) -> Outcome<Kept> {
        let rows = self.all(source)?;
        let mut kept =
            Kept { next: vec![END; rows.len()], rows, keys: Keys::default(), first: Vec::new() };
        if keys.is_empty() {
            for at in 1..kept.rows.len() {
                kept.next[at - 1] = at as u32;
            }
            return Ok(kept);
        }
        let mut key = Vec::with_capacity(keys.len());
        let mut last: Vec<u32> = Vec::new();
        for (at, row) in kept.rows.iter().enumerate() {
            key.clear();
            for (_, code) in keys {
                key.push(self.evaluate(code, row)?);
            }
            // NULL keys never match.
            if key.iter().any(Value::is_null) {
                continue;
            }
            let (number, is_new) = kept.keys.enter(&key);
            if is_new {
                kept.first.push(at as u32);
                last.push(at as u32);
            } else {
                kept.next[last[number] as usize] = at as u32;
                last[number] = at as u32;
            }
        }
        Ok(kept)
    }
}
