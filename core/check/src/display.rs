//! Formats operations, given by their index in the history, for display.

use super::history::{Access, History, Input, Output};
use super::symbol::Symbol;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Longer values are truncated at the front, since appended values differ at the end.
const MAX_VALUE_CHARS: usize = 40;

#[derive(Clone, Copy, PartialEq, Eq)]
enum KeyDisplay {
    Omit,
    Show,
}

impl History {
    /// For example `put 3`, or `put x 3 and get y` for a batch.
    #[must_use]
    pub fn format_call(&self, operation: u32) -> String {
        self.join_accesses(operation, |access, keys| self.format_input(access, keys))
    }

    /// For example `found 3`.
    #[must_use]
    pub fn format_return(&self, operation: u32) -> String {
        let Some(it) = self.operations.get(operation as usize) else { return String::new() };
        match it.is_batch() && it.output == Output::Done {
            true => self.join_accesses(operation, |access, _| self.format_output(access.output)),
            false => self.format_output(it.output),
        }
    }

    /// Call and result together: `get 3`, `put 3`, `cas 1 to 2 mismatch`, or `put 3 ?` if the
    /// outcome is unknown.
    #[must_use]
    pub fn format_operation(&self, operation: u32) -> String {
        self.format_operation_as(operation, KeyDisplay::Omit)
    }

    /// For example `get x = 3`, `put x 3`.
    #[must_use]
    pub fn format_operation_with_keys(&self, operation: u32) -> String {
        self.format_operation_as(operation, KeyDisplay::Show)
    }

    fn format_operation_as(&self, operation: u32, keys: KeyDisplay) -> String {
        let Some(it) = self.operations.get(operation as usize) else { return String::new() };
        if it.is_batch() {
            let call = self.format_call(operation);
            return match it.output {
                Output::Done => {
                    self.join_accesses(operation, |access, keys| self.format_access(access, keys))
                }
                Output::Unknown => format!("{call} ?"),
                output => format!("{call} {}", self.format_output(output)),
            };
        }
        self.accesses_of(it).map(|access| self.format_access(&access, keys)).collect()
    }

    /// Formats each access, showing keys in batches.
    fn join_accesses(
        &self,
        operation: u32,
        describe: impl Fn(&Access, KeyDisplay) -> String,
    ) -> String {
        let Some(it) = self.operations.get(operation as usize) else { return String::new() };
        let keys = if it.is_batch() { KeyDisplay::Show } else { KeyDisplay::Omit };
        let parts: Vec<String> =
            self.accesses_of(it).map(|access| describe(&access, keys)).collect();
        parts.join(" and ")
    }

    fn format_access(&self, access: &Access, keys: KeyDisplay) -> String {
        let call = self.format_input(access, keys);
        let equals = if keys == KeyDisplay::Show { "= " } else { "" };
        match (access.input, access.output) {
            (_, Output::Unknown) => format!("{call} ?"),
            (Input::Get, Output::Found(found)) => {
                format!("{call} {equals}{}", self.format_value(found))
            }
            (Input::Get, Output::FoundAt(version, found)) => {
                format!("{call} {equals}{} at version {version}", self.format_value(found))
            }
            (Input::Transaction(_), Output::Found(found)) => self.format_value(found),
            (_, Output::Done) => call,
            (_, output) => format!("{call} {}", self.format_output(output)),
        }
    }

    fn format_input(&self, access: &Access, keys: KeyDisplay) -> String {
        let value = |symbol: Symbol| self.format_value(symbol);
        let verb = match keys {
            KeyDisplay::Omit => String::from(access.input.name()),
            KeyDisplay::Show => {
                format!("{} {}", access.input.name(), self.format_value(access.key))
            }
        };
        match access.input {
            Input::Get | Input::Delete | Input::Batch(..) => verb,
            Input::Put(put) => format!("{verb} {}", value(put)),
            Input::Append(more) => format!("{verb} {}", value(more)),
            Input::Cas(from, to) => format!("{verb} {} to {}", value(from), value(to)),
            Input::PutAt(version, put) => format!("{verb} {} at version {version}", value(put)),
            Input::Transaction(text) => value(text),
        }
    }

    fn format_output(&self, output: Output) -> String {
        match output {
            Output::Unknown => String::from("unknown"),
            Output::Done => String::from("done"),
            Output::Found(found) => format!("found {}", self.format_value(found)),
            Output::FoundAt(version, found) => {
                format!("found {} at version {version}", self.format_value(found))
            }
            Output::Mismatch => String::from("mismatch"),
            Output::Failed => String::from("failed"),
        }
    }

    /// For example `x, y` or `x, y and 7 more`.
    #[must_use]
    pub fn format_keys(&self, key_list: &[Symbol]) -> String {
        const MAX_LISTED: usize = 3;
        let named = if key_list.len() > MAX_LISTED { MAX_LISTED - 1 } else { key_list.len() };
        let names: Vec<&str> =
            key_list[..named].iter().map(|key| self.symbols.display(*key)).collect();
        let names = names.join(", ");
        match key_list.len() - named {
            0 => names,
            more => format!("{names} and {more} more"),
        }
    }

    #[must_use]
    pub fn client_name(&self, operation: u32) -> &str {
        let client = self.operations.get(operation as usize).map_or(0, |it| it.client);
        self.symbols.text(self.clients.get(client as usize).copied().unwrap_or_default())
    }

    #[must_use]
    pub fn format_value(&self, symbol: Symbol) -> String {
        let text = self.symbols.display(symbol);
        let char_count = text.chars().count();
        if char_count <= MAX_VALUE_CHARS {
            return match text {
                "" => String::from("\"\""),
                text => String::from(text),
            };
        }
        let end: String = text.chars().skip(char_count - MAX_VALUE_CHARS).collect();
        format!("…{end}")
    }
}
