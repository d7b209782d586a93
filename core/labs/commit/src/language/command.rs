//! Parses the scenario commands `pay 30 from 1 to 2`, `audit`, `resolve n2 abort` and
//! `change-workload across 3`. The runtime calls this module through the hooks in `build.rs`.

use super::spec::MAX_SHARDS_PER_TXN;
use crate::system::message::{Leg, Request, TransferPattern};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_runtime::lab::AddressedCommand;

/// An action that a scenario asks a bank to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BankCommand {
    /// A bank transfer. Each leg debits or credits one account.
    Pay(Rc<[Leg]>),
    /// Forces a shard's prepared transfers to commit or abort, like an XA heuristic decision.
    Resolve { commit: bool },
    /// Reads and sums the balances of all accounts.
    Audit,
    /// Changes the accounts that the background transfers choose.
    ChangeWorkload(TransferPattern),
}

const MAX_AMOUNT: u64 = 1_000_000;

/// Parses a one-based account number into a zero-based index.
fn parse_account(reader: &mut Reader<'_, '_>) -> ParseResult<u32> {
    Ok(reader.count("an account number", 1, super::spec::MAX_ACCOUNTS)? as u32 - 1)
}

/// Parses account numbers up to the word `terminator`, or to the end of the line if it is empty.
fn parse_accounts(reader: &mut Reader<'_, '_>, terminator: &str) -> ParseResult<Vec<u32>> {
    let mut accounts = Vec::from([parse_account(reader)?]);
    while reader.peek().is_some_and(|token| token.raw != terminator) {
        accounts.push(parse_account(reader)?);
    }
    Ok(accounts)
}

/// Parses `30 from 1 to 2 3`. The amount is split evenly among the accounts on each side.
fn parse_pay(reader: &mut Reader<'_, '_>) -> ParseResult<Rc<[Leg]>> {
    let amount = reader.count("an amount", 1, MAX_AMOUNT)? as i64;
    if !reader.accept("from") {
        return reader.expected_next("`from`");
    }
    let from = parse_accounts(reader, "to")?;
    if !reader.accept("to") {
        return reader.expected_next("`to`");
    }
    let to = parse_accounts(reader, "")?;
    let mut all_accounts: Vec<u32> = from.iter().chain(&to).copied().collect();
    all_accounts.sort();
    if all_accounts.windows(2).any(|pair| pair[0] == pair[1]) {
        return reader.fail(String::from("an account may appear only once in a transfer"));
    }
    let mut legs = Vec::new();
    for (sign, accounts) in [(-1, from), (1, to)] {
        let count = accounts.len() as i64;
        // A leg of zero would be neither a debit nor a credit.
        if amount < count {
            return reader
                .fail(format!("cannot split an amount of {amount} among {count} accounts"));
        }
        for (index, account) in (0..).zip(accounts) {
            // The first account on each side takes the remainder, so the legs sum to zero.
            let remainder = if index == 0 { amount % count } else { 0 };
            legs.push(Leg::new(account, sign * (amount / count + remainder)));
        }
    }
    Ok(legs.into())
}

/// Parses the arguments of the command that begins with `keyword`.
pub fn parse(
    keyword: &str,
    reader: &mut Reader<'_, '_>,
) -> ParseResult<AddressedCommand<BankCommand>> {
    if keyword == "pay" {
        return Ok(AddressedCommand::untargeted(BankCommand::Pay(parse_pay(reader)?)));
    }
    if keyword == "audit" {
        return Ok(AddressedCommand::untargeted(BankCommand::Audit));
    }
    if keyword == "change-workload" {
        let pattern = match reader.one_of(&["across", "stock"])? {
            "stock" => TransferPattern::Stock,
            _ => {
                TransferPattern::Across(reader.count("a shard count", 1, MAX_SHARDS_PER_TXN)? as u32)
            }
        };
        return Ok(AddressedCommand::untargeted(BankCommand::ChangeWorkload(pattern)));
    }
    // The remaining keyword is `resolve`.
    let shard = reader.word("a shard name")?;
    let commit = match reader.word("`commit` or `abort`")? {
        "commit" => true,
        "abort" => false,
        other => return reader.fail_not_one_of(other, &["commit", "abort"]),
    };
    let targets = Vec::from([String::from(shard)]);
    Ok(AddressedCommand { targets, command: BankCommand::Resolve { commit } })
}

impl BankCommand {
    /// The request to deliver to a node; `None` if the command does not apply to it. Only
    /// `resolve` goes to other nodes than that of the clients.
    #[must_use]
    pub fn request(&self, is_client: bool) -> Option<Request> {
        match self {
            Self::Pay(legs) => is_client.then(|| Request::Transfer(legs.clone())),
            Self::ChangeWorkload(pattern) => is_client.then_some(Request::SetPattern(*pattern)),
            Self::Audit => is_client.then_some(Request::Audit),
            Self::Resolve { commit } => {
                (!is_client).then_some(Request::Resolve { commit: *commit })
            }
        }
    }
}
