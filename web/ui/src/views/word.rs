//! Labels and descriptions of nodes and messages.

use crate::player::fact::{FlightFact, NodeFact, Power, Role, Standing};
use shardlab_layout::unit;

#[must_use]
pub fn doing(node: &NodeFact) -> &'static str {
    match (node.power, node.standing, node.role) {
        (Power::Down, ..) => "crashed",
        (Power::Paused, ..) => "paused",
        (Power::Up, Standing::Serving, _) => "serving",
        (Power::Up, Standing::Joining, _) => "joining",
        (Power::Up, Standing::Leaving, _) => "leaving",
        (Power::Up, Standing::Behind, _) => "catching up",
        (Power::Up, Standing::Suspected, _) => "suspected",
        (Power::Up, Standing::Outside, Role::Storage) => "off the map",
        (Power::Up, Standing::Outside, _) => "running",
    }
}

#[must_use]
pub fn serves(node: &NodeFact) -> bool {
    node.power == Power::Up && node.standing == Standing::Serving
}

#[must_use]
pub fn meaning(node: &NodeFact) -> &'static str {
    match (node.power, node.standing) {
        (Power::Down, _) => "fault",
        (Power::Paused, _) | (Power::Up, Standing::Suspected) => "waiting",
        (Power::Up, Standing::Joining | Standing::Leaving | Standing::Behind) => "moved",
        (Power::Up, Standing::Serving) => "good",
        (Power::Up, Standing::Outside) => "rest",
    }
}

/// Conveys the status without relying on color.
#[must_use]
pub fn sign(node: &NodeFact) -> &'static str {
    match (node.power, node.standing) {
        (Power::Down, _) => "×",
        (Power::Paused, _) => "‖",
        (Power::Up, Standing::Joining) => "+",
        (Power::Up, Standing::Leaving) => "−",
        (Power::Up, Standing::Behind) => "↻",
        (Power::Up, Standing::Suspected) => "?",
        (Power::Up, _) if !node.ails.is_empty() => "!",
        (Power::Up, Standing::Serving | Standing::Outside) => "",
    }
}

/// The node's active faults, each preceded by a comma.
#[must_use]
pub fn ails(node: &NodeFact) -> String {
    node.ails.iter().flat_map(|ail| [", ", ail]).collect()
}

/// A description for screen readers and tooltips.
#[must_use]
pub fn sentence(node: &NodeFact) -> String {
    let told = match node.role {
        // A node that hosts replica groups has no keys or ownership of its own.
        Role::Storage if node.keys == 0 && node.share == 0 => {
            format!("{}, {}", node.name, doing(node))
        }
        Role::Storage => format!(
            "{}, {}, {} keys, {} of the map",
            node.name,
            doing(node),
            unit::count(node.keys as f64),
            unit::percent(f64::from(node.share) / 1e6)
        ),
        Role::Controller => format!("{}, {}", node.name, doing(node)),
        Role::Maker => format!("{}, maker of ids, {}", node.name, doing(node)),
        Role::Client => format!("{}, client, {}", node.name, doing(node)),
        Role::Survey => format!("{}, placement analysis", node.name),
        Role::Replica => format!("{}, replica, {}", node.name, doing(node)),
    };
    let load = node.queue.map(|queue| {
        format!(", busy {}, {queue} messages in line", unit::percent(f64::from(node.busy) / 1e6))
    });
    told + &ails(node) + &load.unwrap_or_default()
}

/// Strips the cluster prefix: `a.n3` becomes `n3`.
#[must_use]
pub fn short_name(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

#[must_use]
pub fn flight(flight: &FlightFact, from: &str, to: &str) -> String {
    format!("{} from {from} to {to}, {}", flight.text, unit::bytes(f64::from(flight.bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_shortened_inside_their_ring() {
        assert_eq!(short_name("a.n3"), "n3");
        assert_eq!(short_name("n3"), "n3");
    }
}
