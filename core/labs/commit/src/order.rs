//! Scenario commands: `pay 30 from 1 to 2`, `relocate 1 to n3`, `audit` and `resolve n2 abort`.

use super::message::{Leg, Request};
use super::moving::wish;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Deed {
    Pay(Rc<[Leg]>),
    /// An account and its destination shard index.
    Relocate(u32, u8),
    /// Heuristically commits (true) or aborts a shard's prepared transfers.
    Resolve(bool),
    Audit,
}

const AMOUNT_MAX: u64 = 1_000_000;

fn account(reader: &mut Reader<'_, '_>) -> Read<u32> {
    Ok(reader.count("the number of an account, from 1", 1, super::spec::ACCOUNTS_MAX)? as u32 - 1)
}

fn accounts(reader: &mut Reader<'_, '_>, end: &str) -> Read<Vec<u32>> {
    let mut all = Vec::from([account(reader)?]);
    while reader.peek().is_some_and(|token| token.raw != end) {
        all.push(account(reader)?);
    }
    Ok(all)
}

/// Parses `30 from 1 to 2 3`. The amount is split evenly among the accounts on each side.
fn pay(reader: &mut Reader<'_, '_>) -> Read<Rc<[Leg]>> {
    let amount = reader.count("how much is paid", 1, AMOUNT_MAX)? as i64;
    if !reader.accept("from") {
        return reader.refuse(String::from("From where? Such as: pay 30 from 1 to 2"));
    }
    let from = accounts(reader, "to")?;
    if !reader.accept("to") {
        return reader.refuse(String::from("To whom? Such as: pay 30 from 1 to 2"));
    }
    let to = accounts(reader, "")?;
    let mut all: Vec<u32> = from.iter().chain(&to).copied().collect();
    all.sort();
    if all.windows(2).any(|pair| pair[0] == pair[1]) {
        return reader.refuse(String::from("Each account is named once."));
    }
    let mut legs = Vec::new();
    for (sign, accounts) in [(-1, from), (1, to)] {
        let count = accounts.len() as i64;
        for (place, account) in (0..).zip(accounts) {
            let more = if place == 0 { amount % count } else { 0 };
            legs.push(Leg::new(account, sign * (amount / count + more)));
        }
    }
    Ok(legs.into())
}

/// Parses `1 to n3`.
fn relocate(reader: &mut Reader<'_, '_>) -> Read<Deed> {
    let account = account(reader)?;
    let shard = reader.accept("to").then(|| reader.ahead().strip_prefix('n')?.parse::<u32>().ok());
    let Some(place) = shard.flatten().and_then(|number| number.checked_sub(1)) else {
        return reader.refuse(String::from("To which shard? Such as: relocate 1 to n3"));
    };
    reader.take();
    Ok(Deed::Relocate(account, u8::try_from(place).unwrap_or(u8::MAX)))
}

/// Parses a command's arguments. Also returns the names of its target nodes.
pub fn read(word: &str, reader: &mut Reader<'_, '_>) -> Read<(Vec<String>, Deed)> {
    if word == "pay" {
        return Ok((Vec::new(), Deed::Pay(pay(reader)?)));
    }
    if word == "relocate" {
        return Ok((Vec::new(), relocate(reader)?));
    }
    if word == "audit" {
        return Ok((Vec::new(), Deed::Audit));
    }
    let shard = reader.word("the shard whose doubts are ended, such as n2")?;
    let commit = match reader.word("how its transfers end: commit or abort")? {
        "commit" => true,
        "abort" => false,
        other => return reader.neither(other, &["commit", "abort"]),
    };
    Ok((Vec::from([String::from(shard)]), Deed::Resolve(commit)))
}

impl Deed {
    /// `None` if the command does not apply to this kind of node.
    #[must_use]
    pub fn request(&self, is_client: bool) -> Option<Request> {
        match self {
            Self::Pay(legs) => is_client.then(|| Request::Pay(legs.clone())),
            Self::Relocate(account, to) => is_client.then(|| Request::Pay(wish(*account, *to))),
            Self::Audit => is_client.then_some(Request::Audit),
            Self::Resolve(commit) => (!is_client).then_some(Request::Resolve(*commit)),
        }
    }
}
