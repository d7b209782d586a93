//! Labels and descriptions of nodes. The drawings and the inspector share them, so
//! that a status has the same word and color everywhere.

use crate::player::session::{MemberStatus, NodeSnapshot, PowerState, Role, TroubleCounts};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;

/// A node's share of the key space and its utilization are in parts per million.
const PPM_SCALE: f64 = 1e6;

/// The node's status in a word or two. Being down or paused overrides its membership status.
#[must_use]
pub fn status_label(node: &NodeSnapshot) -> &'static str {
    match (node.power, node.member_status, node.role) {
        (PowerState::Down, ..) => "crashed",
        (PowerState::Paused, ..) => "paused",
        (PowerState::Up, MemberStatus::Serving, _) => "serving",
        (PowerState::Up, MemberStatus::Joining, _) => "joining",
        (PowerState::Up, MemberStatus::Leaving, _) => "leaving",
        (PowerState::Up, MemberStatus::Behind, _) => "catching up",
        (PowerState::Up, MemberStatus::Suspected, _) => "suspected",
        (PowerState::Up, MemberStatus::NonMember, Role::Storage) => "not a member",
        (PowerState::Up, MemberStatus::NonMember, _) => "running",
    }
}

#[must_use]
pub fn is_serving(node: &NodeSnapshot) -> bool {
    node.power == PowerState::Up && node.member_status == MemberStatus::Serving
}

/// The CSS class that colors a node: `fault` (crashed), `waiting` (unresponsive), `moved`
/// (transferring data), `good` (serving) or `neutral` (not a member).
#[must_use]
pub fn status_class(node: &NodeSnapshot) -> &'static str {
    match (node.power, node.member_status) {
        (PowerState::Down, _) => "fault",
        (PowerState::Paused, _) | (PowerState::Up, MemberStatus::Suspected) => "waiting",
        (PowerState::Up, MemberStatus::Joining | MemberStatus::Leaving | MemberStatus::Behind) => {
            "moved"
        }
        (PowerState::Up, MemberStatus::Serving) => "good",
        (PowerState::Up, MemberStatus::NonMember) => "neutral",
    }
}

/// A label such as `clock +5 s`, unless the error is too small to mention.
#[must_use]
pub fn clock_error_label(node: &NodeSnapshot) -> Option<String> {
    const MIN_LABELLED_ERROR_MICROS: u64 = 1_000;
    let error = node.clock_error_micros.unsigned_abs();
    let sign = if node.clock_error_micros < 0 { "−" } else { "+" };
    (error >= MIN_LABELLED_ERROR_MICROS)
        .then(|| format!("clock {sign}{}", unit::time(error as f64)))
}

/// The node's active faults, each preceded by a comma.
#[must_use]
pub fn fault_suffix(node: &NodeSnapshot) -> String {
    node.fault_labels().iter().flat_map(|fault| [", ".to_owned(), readable(fault)]).collect()
}

/// A description for screen readers and tooltips.
#[must_use]
pub fn describe_node(node: &NodeSnapshot) -> String {
    let summary = match node.role {
        // A node that hosts replica groups has no keys or ownership of its own.
        Role::Storage if node.keys == 0 && node.key_space_ppm == 0 => {
            format!("{}, {}", node.name, status_label(node))
        }
        Role::Storage => format!(
            "{}, {}, {} {}, owns {} of the key space",
            node.name,
            status_label(node),
            unit::count(node.keys as f64),
            if node.keys == 1 { "key" } else { "keys" },
            unit::percent(f64::from(node.key_space_ppm) / PPM_SCALE)
        ),
        Role::Controller => format!("{}, {}", node.name, status_label(node)),
        Role::IdGenerator => format!("{}, ID generator, {}", node.name, status_label(node)),
        Role::Client => format!("{}, client, {}", node.name, status_label(node)),
        // An analyzer computes which node would own each key, without simulating the nodes.
        Role::Analyzer => format!("{}, placement analysis", node.name),
        Role::Replica => format!("{}, replica, {}", node.name, status_label(node)),
    };
    let load = node.cpu_queue_len.map(|queue| {
        let noun = if queue == 1 { "message" } else { "messages" };
        format!(
            ", utilization {}, {queue} {noun} queued",
            unit::percent(f64::from(node.utilization) / PPM_SCALE)
        )
    });
    summary + &fault_suffix(node) + &load.unwrap_or_default()
}

/// A phrase for each of a client's counts that is not zero, such as `3 retries`.
#[must_use]
pub fn trouble_phrases(counts: TroubleCounts) -> Vec<String> {
    let TroubleCounts { retries, timeouts, failures } = counts;
    let retry_noun = if retries == 1 { "retry" } else { "retries" };
    // The strip and the actions' sentences count a timeout as a failed request too.
    let failed = if timeouts > 0 && failures > 0 {
        (timeouts + failures, "failed in all")
    } else {
        (failures, "failed")
    };
    let labelled = [(retries, retry_noun), (timeouts, "timed out"), failed];
    let nonzero = labelled.into_iter().filter(|(count, _)| *count > 0);
    nonzero.map(|(count, label)| format!("{} {label}", unit::count(count as f64))).collect()
}

/// A client's counts on one line, such as `3 retries, 1 timed out`; `None` if all are zero.
#[must_use]
pub fn trouble_label(counts: TroubleCounts) -> Option<String> {
    Some(trouble_phrases(counts).join(", ")).filter(|label| !label.is_empty())
}

/// Strips the cluster prefix: `a.n3` becomes `n3`.
#[must_use]
pub fn short_name(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn short_name_strips_cluster_prefix() {
        assert_eq!(short_name("a.n3"), "n3");
        assert_eq!(short_name("n3"), "n3");
    }

    #[wasm_bindgen_test]
    fn failed_requests_include_the_timeouts() {
        let counts = TroubleCounts { retries: 0, timeouts: 32, failures: 24 };
        assert_eq!(trouble_phrases(counts), ["32 timed out", "56 failed in all"]);
    }
}
