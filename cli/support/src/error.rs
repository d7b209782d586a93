//! Error reporting. Each command defines its own error type next to its code.

use std::error::Error;

/// Formats an error and its chain of sources, separated by colons.
#[must_use]
pub fn format_chain(error: &dyn Error) -> String {
    let chain = std::iter::successors(Some(error), |&error| error.source());
    chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// The errors of a command that continues with the next file when one is invalid. Each is shown on
/// a line of its own.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.iter().map(|error| format_chain(error)).collect::<Vec<_>>().join("\n"))]
pub struct BatchError<E: Error>(pub Vec<E>);

/// Checks every input, even after a failure, and returns whether all of them passed.
pub fn check_all<T, E: Error>(
    inputs: &[T],
    check: impl FnMut(&T) -> Result<bool, E>,
) -> Result<bool, BatchError<E>> {
    let (mut all_passed, mut errors) = (true, Vec::new());
    for result in inputs.iter().map(check) {
        match result {
            Ok(passed) => all_passed &= passed,
            Err(error) => errors.push(error),
        }
    }
    if errors.is_empty() { Ok(all_passed) } else { Err(BatchError(errors)) }
}
