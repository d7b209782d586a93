//! The histories that other tools have recorded, and the checkers that read them.

use shardlab::check::isolation;
use shardlab::check::reader::parse_transactions;
use shardlab::session::{HistoryFileCheck, history_format_names};

/// The number of operations that a linearizability check may visit.
const SEARCH_BUDGET: u64 = 20_000;

/// A history can be read, checked and displayed in every format, and an error names a line of it.
pub fn history(input: &[u8]) {
    let line_count = input.split(|byte| *byte == b'\n').count();
    // A name that belongs to no format selects automatic detection.
    for format in history_format_names().chain(["detect"]) {
        match HistoryFileCheck::open(format, input) {
            Ok(mut check) => {
                check.advance(SEARCH_BUDGET);
                for counterexample_only in [false, true] {
                    drop(check.to_view(/* key */ None, counterexample_only));
                }
            }
            Err(error) => assert!((1..=line_count).contains(&(error.line as usize)), "{error}"),
        }
    }
    // The CLI lets its user choose the kind of transactions, which the page detects.
    for is_list_append in [false, true] {
        if let Ok(history) = parse_transactions(input, is_list_append) {
            drop(isolation::check(&history));
        }
    }
}
