//! The names of a bank and of a transfer on screen.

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

    /// Turns `3 from 1 to 2` into `$3 from Ann to Bob`. Returns `None` if an account has no name.
    pub(crate) fn payment(&self, description: &str) -> Option<String> {
        let (amount, accounts) = description.split_once(' ')?;
        let words = accounts.split(' ').map(|word| match word.parse::<u32>() {
            Ok(account) => self.find(account),
            Err(_) => Some(word),
        });
        Some(format!("${amount} {}", words.collect::<Option<Vec<_>>>()?.join(" ")))
    }
}

/// Turns `3 from 13 to 14` into `$3 from account 13 to account 14`.
pub(crate) fn payment(description: &str) -> String {
    let words: Vec<&str> = description.split(' ').collect();
    let expanded = words.iter().enumerate().map(|(position, word)| match *word {
        "from" | "to" if words.get(position + 2) == Some(&"and") => format!("{word} accounts"),
        "from" | "to" => format!("{word} account"),
        other => other.to_owned(),
    });
    format!("${}", Vec::from_iter(expanded).join(" "))
}

/// Corrects the labels that suit two-phase commit, but would mislead for another transfer.
pub(crate) fn relabel(sequence: &mut SequenceView, bank: &BankView) {
    for row in &mut sequence.rows {
        match row.subject {
            Subject::CommitDecided if bank.protocol == "percolator" => {
                row.label = "learn commit".into();
            }
            // A debit and a credit on one shard cancel out.
            Subject::Applied if row.label.ends_with("+0") => row.label = "apply".into(),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use wasm_bindgen_test::wasm_bindgen_test;
    #[wasm_bindgen_test]
    fn payment_uses_names_only_if_every_account_has_one() {
        let names = super::AccountNames::parse("# closeup: hide logs, accounts Ann / Bob");
        assert_eq!(names.payment("2 from 1 to 2").as_deref(), Some("$2 from Ann to Bob"));
        assert_eq!(names.payment("2 from 1 to 3"), None);
    }

    #[wasm_bindgen_test]
    fn payment_names_the_accounts_on_both_sides() {
        assert_eq!(super::payment("6 from 1 and 2 to 3"), "$6 from accounts 1 and 2 to account 3");
    }
}
