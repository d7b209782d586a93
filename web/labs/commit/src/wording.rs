//! The names of a bank and of a transfer on screen.

use shardlab_lab_commit::view::display::{Payment, list_accounts};
use shardlab_lab_commit::view::inspect::BankView;
use shardlab_lab_commit::view::sequence::{SequenceView, Subject};
use shardlab_ui::closeup::CloseupOptions;

/// The bank's protocol, with its own name and its source of timestamps if it has them.
pub(crate) fn bank_title(bank: &BankView) -> String {
    let protocol = match bank.protocol {
        "two-phase" => "Two-phase commit",
        "percolator" => "Percolator",
        "parallel" => "Parallel commits",
        "saga" => "Saga",
        "queued" => "Queued credits",
        "calvin" => "Calvin",
        "escrow" => "Escrow",
        "counters" => "Counters",
        keyword => keyword,
    };
    let name = Some(bank.name.as_str()).filter(|name| !name.is_empty() && *name != bank.protocol);
    let source = bank.timestamp_source_label.unwrap_or_default();
    let name = name.filter(|name| source.split(' ').all(|word| word != *name));
    let remarks = Vec::from_iter(name.into_iter().chain(bank.timestamp_source_label));
    if remarks.is_empty() {
        protocol.to_owned()
    } else {
        format!("{protocol} ({})", remarks.join(", "))
    }
}

/// The names that a comment such as `# closeup: accounts Ann / Bob` gives to the first accounts.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct AccountNames(Vec<String>);

impl AccountNames {
    pub(crate) fn parse(scenario: &str) -> Self {
        let names = CloseupOptions::parse(scenario).account_names;
        Self(names.into_iter().map(str::to_owned).collect())
    }

    /// Accounts are numbered from 1.
    pub(crate) fn find(&self, account: u32) -> Option<&str> {
        self.0.get(account.checked_sub(1)? as usize).map(String::as_str)
    }

    pub(crate) fn title(&self, account: u32) -> String {
        self.find(account).map_or_else(|| format!("Account {account}"), str::to_owned)
    }

    /// Formats a payment as `$3 from Ann to Bob`, or with numbers if an account has no name.
    pub(crate) fn payment(&self, payment: &Payment) -> String {
        let mut accounts = payment.debited.iter().chain(&payment.credited);
        let has_names = accounts.all(|account| self.find(*account).is_some());
        let name = |accounts: &[u32]| match accounts {
            _ if has_names => {
                Vec::from_iter(accounts.iter().map(|account| self.title(*account))).join(" and ")
            }
            [account] => format!("account {account}"),
            _ => format!("accounts {}", list_accounts(accounts)),
        };
        format!("${}", payment.format(name))
    }
}

/// Formats a payment as `$3 from account 13 to account 14`.
pub(crate) fn payment(payment: &Payment) -> String {
    AccountNames::default().payment(payment)
}

/// Corrects the labels that suit two-phase commit, but would mislead for another transfer.
pub(crate) fn relabel(sequence: &mut SequenceView, bank: &BankView) {
    for row in &mut sequence.rows {
        if row.subject == Subject::CommitDecided && bank.protocol == "percolator" {
            row.label = "learn commit".into();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[wasm_bindgen_test::wasm_bindgen_test]
    fn payment_uses_names_only_if_every_account_has_one() {
        let names = AccountNames::parse("# closeup: hide logs, accounts Ann / Bob");
        let format = |debited: &[u32], credited| {
            names.payment(&Payment { amount: 2, debited: debited.into(), credited: vec![credited] })
        };
        assert_eq!(format(&[1], 2), "$2 from Ann to Bob");
        assert_eq!(format(&[1, 2], 3), "$2 from accounts 1 and 2 to account 3");
    }
}
