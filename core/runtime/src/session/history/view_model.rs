//! Prepares a checked history for drawing, with one bar per operation from its call to its return.
//!
//! A *linearization* is an order of the operations that explains all responses. If the checker
//! found one, each bar shows its position in that order and the state after it. Otherwise the view
//! marks the culprit and the counterexample, which `violation` defines.
//!
//! The checker splits a history into independent *partitions*: single keys, or groups of keys
//! linked by multi-key operations (batches). A view shows one partition, and lists others to choose
//! from.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cmp::Reverse;
use shardlab_base::text::bidi::isolate_rtl;
use shardlab_check::model::{self, KeyStates, KvEntry};
use shardlab_check::{
    History, Input, LinearizabilityChecker, Operation, Output, Symbol, Verdict, Violation,
};

/// A history's verdict and the operations on one key or key group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OperationHistoryView {
    /// `linearizable`, `not linearizable` or `unknown`; an isolation level for transactions.
    pub verdict: String,
    /// Whether the history is linearizable (strictly serializable for transactions); `None` if
    /// unknown.
    pub holds: Option<bool>,
    /// Explanation of the verdict, for display.
    pub reason: String,
    /// Operation count across all keys.
    pub operation_count: u32,
    /// Number of keys in the whole history.
    pub key_count: u32,
    /// Up to `MAX_LISTED_KEYS` keys or key groups: the one with the violation, if any, then the
    /// others by descending operation count.
    pub busiest_keys: Vec<HistoryKeyView>,
    /// The selected key, or group of keys connected by batches.
    pub selection_label: String,
    /// Number of keys in the selection.
    pub selection_key_count: u32,
    /// Operation count of the selection. May exceed `bars.len()`.
    pub selection_operation_count: u32,
    /// Operations in the minimal counterexample; zero without a violation.
    pub counterexample_len: u32,
    /// Up to `MAX_HISTORY_BARS` operations in invocation order.
    pub bars: Vec<HistoryBarView>,
}

/// A key or key group that the user can select.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryKeyView {
    pub label: String,
    pub operation_count: u32,
}

/// One operation of a history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistoryBarView {
    pub client: String,
    /// Short form of the request and response.
    pub label: String,
    /// The response alone.
    pub response: String,
    /// Invocation time, as returned by the `time` argument of `history_view`.
    pub invoked_at: u64,
    /// Return time; `None` if the operation never returned.
    pub returned_at: Option<u64>,
    /// The invocation's trace event number or, for an imported history, its line number.
    pub call_ref: u32,
    /// Like `call_ref`, for the return.
    pub return_ref: u32,
    /// One-based position in the linearization.
    pub linearization_position: Option<u32>,
    /// State after this operation in the linearization; `x = 1, y = 0` for key groups.
    pub state_after: String,
    /// Whether this is the operation that cannot be linearized.
    pub is_culprit: bool,
    pub in_counterexample: bool,
    pub is_read_only: bool,
}

/// Explains the pass of a history that lacks no evidence, and says so if it has only writes.
pub(super) fn linearizable_reason(has_reads: bool) -> &'static str {
    if has_reads {
        "For each key, or group of keys linked by batches, some sequential order of the operations \
         is consistent with real time and with every response."
    } else {
        "No read was answered, so every order of the writes is consistent with the responses. Add \
         reads to test what the writes stored."
    }
}

/// The most operations that a view shows.
pub const MAX_HISTORY_BARS: usize = 240;
/// The most partitions that a view offers to choose from.
pub const MAX_LISTED_KEYS: usize = 24;

/// The check that a view shows.
#[derive(Clone, Copy)]
pub(super) struct ViewSource<'c> {
    pub(super) checker: &'c LinearizabilityChecker,
    pub(super) violation: Option<&'c Violation>,
    /// Whether to prefer the last operations to the first, if there are too many to show.
    pub(super) shows_latest: bool,
}

impl<'c> ViewSource<'c> {
    pub(super) fn of(checker: &'c LinearizabilityChecker) -> Self {
        Self { checker, violation: checker.violation(), shows_latest: false }
    }
}

/// Builds the view for `key`, defaulting to the violated or else the busiest key.
///
/// `time` maps the logical time of an invocation or return to a display time.
pub(super) fn history_view(
    source: ViewSource<'_>,
    key: Option<&str>,
    counterexample_only: bool,
    reason: String,
    time: &dyn Fn(u32) -> u64,
) -> OperationHistoryView {
    let ViewSource { checker, violation, .. } = source;
    let history = &**checker.history();
    let mut partitions: Vec<usize> = (0..checker.partitions().len()).collect();
    let operation_count = |index: usize| checker.partitions()[index].operations.len();
    let is_violated = |index: usize| {
        let in_partition =
            |violation: &Violation| checker.partitions()[index].keys.contains(&violation.keys[0]);
        violation.is_some_and(in_partition)
    };
    // The violated partition comes first, then the others by descending operation count.
    partitions.sort_by_key(|index| (!is_violated(*index), Reverse(operation_count(*index))));
    let key_label = |index: usize| history.format_keys(&checker.partitions()[index].keys);
    let mut view = OperationHistoryView {
        verdict: checker.verdict().map_or_else(String::new, |verdict| verdict.to_string()),
        holds: is_linearizable(checker.verdict()),
        reason,
        operation_count: history.operations.len() as u32,
        key_count: checker.partitions().iter().map(|partition| partition.keys.len() as u32).sum(),
        busiest_keys: partitions
            .iter()
            .take(MAX_LISTED_KEYS)
            .map(|index| HistoryKeyView {
                label: key_label(*index),
                operation_count: operation_count(*index) as u32,
            })
            .collect(),
        counterexample_len: violation.map_or(0, |violation| violation.counterexample.len() as u32),
        ..OperationHistoryView::default()
    };
    // The rest of the view describes the chosen partition.
    let chosen = key.and_then(|key| partitions.iter().find(|index| key_label(**index) == key));
    let Some(chosen) = chosen.or(partitions.first()).copied() else { return view };
    let partition = &checker.partitions()[chosen];
    view.selection_label = key_label(chosen);
    view.selection_key_count = partition.keys.len() as u32;
    view.selection_operation_count = operation_count(chosen) as u32;
    let violation = if is_violated(chosen) { violation } else { None };
    view.bars =
        partition_bars(ViewSource { violation, ..source }, chosen, counterexample_only, time);
    view
}

/// The bars of one partition. The violation is `None` unless it lies in that partition.
fn partition_bars(
    source: ViewSource<'_>,
    partition_index: usize,
    counterexample_only: bool,
    time: &dyn Fn(u32) -> u64,
) -> Vec<HistoryBarView> {
    let ViewSource { checker, violation, shows_latest } = source;
    let history = &**checker.history();
    let partition = &checker.partitions()[partition_index];
    // With a violation, only the history before the culprit's return has a linearization.
    let linearization = violation.map_or(partition.linearization.as_slice(), |violation| {
        violation.prefix_linearization.as_slice()
    });
    let states = states_after_operations(history, &partition.keys, linearization);
    let is_multi_key = partition.keys.len() > 1;
    let position_in_order = |index: u32| linearization.iter().position(|other| *other == index);
    let shown = match violation {
        Some(violation) if counterexample_only => violation.counterexample.as_slice(),
        None if shows_latest => {
            &partition.operations[partition.operations.len().saturating_sub(MAX_HISTORY_BARS)..]
        }
        _ => partition.operations.as_slice(),
    };
    let mut bars = Vec::new();
    for index in visible_window(shown, violation.map(|violation| violation.culprit)) {
        let operation = &history.operations[*index as usize];
        let position = position_in_order(*index);
        bars.push(HistoryBarView {
            client: history.client_name(*index).to_string(),
            label: isolate_rtl(if is_multi_key {
                history.format_operation_with_keys(*index)
            } else {
                history.format_operation(*index)
            }),
            response: history.format_return(*index),
            invoked_at: time(operation.call_time),
            returned_at: (!operation.is_open()).then(|| time(operation.return_time)),
            call_ref: operation.call_ref,
            return_ref: operation.return_ref,
            linearization_position: position.map(|position| position as u32 + 1),
            state_after: position
                .map_or_else(String::new, |position| isolate_rtl(states[position].clone())),
            is_culprit: violation.is_some_and(|violation| violation.culprit == *index),
            is_read_only: history.accesses_of(operation).all(|access| access.input == Input::Get),
            in_counterexample: violation
                .is_some_and(|violation| violation.counterexample.contains(index)),
        });
    }
    bars
}

/// Up to `MAX_HISTORY_BARS` operations, ending shortly after the culprit or else starting at the
/// beginning.
fn visible_window(operations: &[u32], culprit: Option<u32>) -> &[u32] {
    const BARS_AFTER_CULPRIT: usize = 20;
    let culprit_position =
        culprit.and_then(|culprit| operations.iter().position(|index| *index == culprit));
    let end = culprit_position
        .map_or(MAX_HISTORY_BARS, |position| (position + BARS_AFTER_CULPRIT).max(MAX_HISTORY_BARS))
        .min(operations.len());
    &operations[end.saturating_sub(MAX_HISTORY_BARS)..end]
}

/// For larger key groups, a state lists only the keys that the operation accesses.
const MAX_STATE_KEYS: usize = 4;

/// The formatted state after each operation in `order`.
fn states_after_operations(history: &History, keys: &[Symbol], order: &[u32]) -> Vec<String> {
    let mut values = KeyStates::new();
    let mut states = Vec::new();
    for index in order {
        let operation = history.operations[*index as usize];
        // The linearization ends at the culprit's return. An operation that returned later was
        // still pending then, so the checker ignored its output, which may be illegal in this
        // order. In that case, replay the operation without its output.
        let without_output = Operation { output: Output::Unknown, ..operation };
        // `KvEntry` is the sequential model of one key; `apply` fails if the output is illegal.
        let next = model::apply(&KvEntry, history, &values, &operation);
        values = next
            .or_else(|| model::apply(&KvEntry, history, &values, &without_output))
            .unwrap_or(values);
        // A key without an entry still has its initial value; an entry of `None` means no value.
        let format_value = |key: Symbol| match values.get(&key) {
            Some(Some(text)) => truncate_start(text),
            Some(None) => String::from("null"),
            None => truncate_start(history.symbols.display(history.initial_value)),
        };
        states.push(match keys {
            [key] => format_value(*key),
            keys => {
                let is_shown = |key: &&Symbol| {
                    keys.len() <= MAX_STATE_KEYS
                        || history.accesses_of(&operation).any(|access| access.key == **key)
                };
                let shown_keys = keys.iter().filter(is_shown);
                let assignments = shown_keys
                    .map(|key| format!("{} = {}", history.format_value(*key), format_value(*key)));
                assignments.collect::<Vec<_>>().join(", ")
            }
        });
    }
    states
}

/// Keeps the end of a long value, where successive appends differ.
fn truncate_start(text: &str) -> String {
    const MAX_CHARS: usize = 40;
    let char_count = text.chars().count();
    if char_count <= MAX_CHARS {
        return String::from(text);
    }
    let end: String = text.chars().skip(char_count - MAX_CHARS).collect();
    format!("…{end}")
}

/// Whether the verdict is linearizable; `None` if unknown.
#[must_use]
pub fn is_linearizable(verdict: Option<Verdict>) -> Option<bool> {
    match verdict {
        Some(Verdict::Linearizable) => Some(true),
        Some(Verdict::NotLinearizable) => Some(false),
        Some(Verdict::Unknown) | None => None,
    }
}
