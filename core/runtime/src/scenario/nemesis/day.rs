//! Generates a fault schedule: faults and their recoveries, within the cluster's fault tolerance.

use super::prey::Prey;
use super::{CALAMITIES_MAX, MIX, NemesisSpec};
use crate::scenario::word::CALAMITIES;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Rng, Span, Time};

#[derive(Clone, Copy, Debug, Default)]
struct Plight {
    /// Crashed or paused.
    down: Time,
    lost: Time,
    /// The disk may hold acknowledged writes that are not durable.
    lies: Time,
}

struct Day {
    orders: Vec<(Time, u32, String)>,
    nodes: Vec<Plight>,
    cut: Time,
    wire: Time,
    loses: Time,
    /// Nodes that have joined and not left.
    guests: Vec<String>,
    joined: usize,
    /// The smallest membership ever requested.
    fewest: usize,
    aimed: Time,
}

impl Day {
    fn say(&mut self, at: Time, text: String) {
        self.orders.push((at, self.orders.len() as u32, text));
    }

    /// True if one more disk may be lost now.
    fn bears_loss(&self, prey: &Prey, place: usize, at: Time) -> bool {
        // A node that was down lacks writes until it has caught up.
        let behind = CATCHES_UP;
        let away =
            |node: &Plight| prey.goes_on && node.down + behind > at && node.down > Time::ZERO;
        let gone = |node: &Plight| node.lost > at || node.lies > at || away(node);
        // During a partition or heartbeat loss, writes may be acknowledged without any given node.
        let hidden = |until: Time| until > Time::ZERO && until + behind > at;
        if prey.goes_on && (hidden(self.cut) || hidden(self.loses)) {
            return false;
        }
        let lost = (0..).zip(&self.nodes).filter(|(other, node)| *other != place && gone(node));
        let bears = match prey.knows("members") {
            true => prey.bears.min(self.fewest.saturating_sub(1) / 2),
            false => prey.bears,
        };
        self.nodes[place].lies <= at && lost.count() < bears
    }

    fn fell(&mut self, place: usize, at: Time, end: Time, words: [String; 2]) {
        let [first, last] = words;
        self.say(at, first);
        self.say(end, last);
        self.nodes[place].down = end;
    }

    fn lose(&mut self, prey: &Prey, place: usize, end: Time) {
        self.nodes[place].lost = prey.heals.map_or(Time::NEVER, |heals| end + heals);
    }
}

/// The statements that a nemesis expands to, in time order.
pub(super) fn lines(spec: &NemesisSpec, seed: u64, number: u64, prey: &Prey) -> Vec<String> {
    let nodes = &prey.nodes;
    let mut rng = Rng::derive(seed, 0x6e65_6d65 + number);
    let calamities = mixed(spec, prey, &mut rng);
    let mut day = Day {
        orders: Vec::new(),
        nodes: alloc::vec![Plight::default(); nodes.len()],
        cut: Time::ZERO,
        wire: Time::ZERO,
        loses: Time::ZERO,
        guests: Vec::new(),
        joined: 0,
        fewest: nodes.len(),
        aimed: Time::ZERO,
    };
    let mut at = spec.from;
    let mut count = 0;
    while at < spec.until && count < CALAMITIES_MAX && !nodes.is_empty() && !calamities.is_empty() {
        count += 1;
        let what = calamities[rng.below(calamities.len() as u64) as usize];
        let end = at + Span(rng.between(spec.lasting.0.0, spec.lasting.1.0));
        let end = end.min(spec.until);
        let place = rng.below(nodes.len() as u64) as usize;
        if !(spec.aims && rng.chance(500_000) && aim(what, (at, end), &mut day, &mut rng)) {
            bring(what, (at, end), place, prey, &mut day, &mut rng);
        }
        at += Span(rng.between(spec.every.0.0, spec.every.1.0).max(1_000));
    }
    if calamities.contains(&"members") {
        day.say(spec.until, format!("members {}", nodes.join(" ")));
    }
    let mut orders = day.orders;
    orders.sort();
    orders.into_iter().map(|(at, _, text)| format!("at {} {text}", written(at))).collect()
}

/// The named fault kinds, plus a nonempty random subset for `mix`.
fn mixed(spec: &NemesisSpec, prey: &Prey, rng: &mut Rng) -> Vec<&'static str> {
    let mut calamities: Vec<&'static str> =
        spec.calamities.iter().copied().filter(|word| *word != MIX).collect();
    if calamities.len() == spec.calamities.len() {
        return calamities;
    }
    let all = CALAMITIES.iter().map(|(word, _)| *word);
    let known: Vec<&'static str> =
        all.filter(|word| *word != MIX && prey.knows(word) && !calamities.contains(word)).collect();
    let share = rng.between(150_000, 700_000) as u32;
    let before = calamities.len();
    calamities.extend(known.iter().copied().filter(|_| rng.chance(share)));
    if calamities.len() == before
        && let Some(word) = known.get(rng.below(known.len().max(1) as u64) as usize)
    {
        calamities.push(word);
    }
    calamities
}

/// Assumed time for a replica to receive the writes that it missed.
const CATCHES_UP: Span = Span::millis(5_000);

/// Returns false if the fault cannot target the leader, or overlaps an earlier one.
fn aim(what: &str, (at, end): (Time, Time), day: &mut Day, rng: &mut Rng) -> bool {
    if day.aimed > at || (matches!(what, "cut" | "one-way") && day.cut > at) {
        return false;
    }
    let [first, last] = match what {
        "crash" => [String::from("crash leader"), String::from("restart leader")],
        "pause" => [String::from("pause leader"), String::from("resume leader")],
        "cut" => [String::from("cut leader | others"), String::from("heal")],
        "one-way" => {
            let away = rng.chance(500_000);
            let cut = if away { "cut leader -> others" } else { "cut others -> leader" };
            [String::from(cut), String::from("heal")]
        }
        _ => return false,
    };
    if matches!(what, "cut" | "one-way") {
        day.cut = end;
    }
    day.say(at, first);
    day.say(end, last);
    day.aimed = end;
    true
}

/// Adds a fault, unless it overlaps one of its kind or exceeds the cluster's fault tolerance.
fn bring(
    what: &str,
    (at, end): (Time, Time),
    place: usize,
    prey: &Prey,
    day: &mut Day,
    rng: &mut Rng,
) {
    let nodes = &prey.nodes;
    let node = &nodes[place];
    let free = day.nodes[place].down <= at;
    // Never crash a node whose disk lies about fsync: no protocol tolerates that.
    let falls = free && day.nodes[place].lies <= at;
    match what {
        "crash" if falls => {
            day.fell(place, at, end, [format!("crash {node}"), format!("restart {node}")]);
        }
        "pause" if free => {
            day.fell(place, at, end, [format!("pause {node}"), format!("resume {node}")]);
        }
        "tear" if falls => {
            day.say(at, format!("tear {node}"));
            day.fell(place, at, end, [format!("crash {node}"), format!("restart {node}")]);
        }
        // The first write that does not fit stops the process. It starts again once there is room.
        "full" if falls => {
            let size = prey.sizes[place].map_or(String::from("none"), |size| format!("{size}B"));
            day.say(at, format!("disk {node} full"));
            day.say(end, format!("disk {node} size {size}"));
            day.say(end, format!("restart {node}"));
            day.nodes[place].down = end;
        }
        "wipe" if falls && day.bears_loss(prey, place, at) => {
            day.fell(place, at, end, [format!("wipe {node}"), format!("restart {node}")]);
            day.lose(prey, place, end);
        }
        // Corruption is detected on restart.
        "corrupt" if falls && day.bears_loss(prey, place, at) => {
            day.fell(place, at, end, [format!("corrupt {node}"), format!("restart {node}")]);
            day.lose(prey, place, end);
        }
        "lie" if falls && day.bears_loss(prey, place, at) => {
            let late = Span(rng.between(1_000, 200_000));
            day.say(at, format!("disk {node} lie {}", written(Time(late.0))));
            day.say(end, format!("disk {node} honest"));
            day.nodes[place].lies = end + late + Span::millis(500);
            day.nodes[place].down = end;
        }
        "blackout" if day.nodes.iter().all(|node| node.down <= at && node.lies <= at) => {
            let all = nodes.join(" ");
            day.say(at, format!("crash {all}"));
            day.say(end, format!("restart {all}"));
            for node in &mut day.nodes {
                node.down = end;
            }
        }
        "cut" | "one-way" if day.cut <= at && nodes.len() > 1 => {
            let mut left: Vec<&str> = Vec::new();
            let mut right: Vec<&str> = Vec::new();
            for (other, name) in nodes.iter().enumerate() {
                let here = other == place || rng.chance(400_000);
                if here { left.push(name) } else { right.push(name) }
            }
            if right.is_empty() {
                right.extend(left.pop());
            }
            let sign = if what == "cut" { "|" } else { "->" };
            day.say(at, format!("cut {} {sign} {}", left.join(" "), right.join(" ")));
            day.say(end, String::from("heal"));
            day.cut = end;
        }
        "lose" | "duplicate" | "reorder" if day.wire <= at => {
            let share = rng.between(5, 30);
            day.say(at, format!("{what} {share}%"));
            day.say(end, format!("{what} 0%"));
            day.wire = end;
            if what == "lose" {
                day.loses = end;
            }
        }
        "slow" => {
            day.say(at, format!("slow {node} {}x", rng.between(5, 50)));
            day.say(end, format!("slow {node} 1x"));
        }
        "double" if nodes.len() > 1 => {
            let other = (place as u64 + rng.between(1, nodes.len() as u64 - 1)) as usize;
            let to = &nodes[other % nodes.len()];
            day.say(at, format!("duplicate {node} -> {to}"));
            day.say(at, format!("delay {node} -> {to} by {}ms", rng.between(1, 1_000)));
        }
        "skew" => {
            let by = rng.between(1, 200);
            let sign = if rng.chance(500_000) { "-" } else { "" };
            day.say(at, format!("skew {node} {sign}{by}ms"));
        }
        "jump" => {
            let by = rng.between(1, 60);
            let sign = if rng.chance(500_000) { "-" } else { "" };
            day.say(at, format!("skew {node} {sign}{by}s"));
        }
        "transfer" => day.say(at, format!("transfer leader to {node}")),
        "campaign" => day.say(at, format!("campaign {node}")),
        "members" => {
            let kept: Vec<usize> =
                (0..nodes.len()).filter(|other| *other == place || rng.chance(700_000)).collect();
            // A majority of the new membership must have intact disks.
            let gone = |other: &&usize| {
                let node = &day.nodes[**other];
                node.lost > at || node.lies > at
            };
            let lost = kept.iter().filter(gone).count();
            if 2 * lost < kept.len() {
                let names: Vec<&str> = kept.iter().map(|other| nodes[*other].as_str()).collect();
                day.say(at, format!("members {}", names.join(" ")));
                day.fewest = day.fewest.min(kept.len());
            }
        }
        "snapshot" => day.say(at, format!("snapshot {node}")),
        "join" if day.joined < GUESTS_MAX => {
            day.joined += 1;
            let guest = format!("n{}", nodes.len() + day.joined);
            day.say(at, format!("join {guest}"));
            day.guests.push(guest);
        }
        "leave" => {
            if let Some(guest) = day.guests.pop() {
                day.say(at, format!("leave {guest}"));
            }
        }
        _ => {}
    }
}

const GUESTS_MAX: usize = 2;

fn written(at: Time) -> String {
    format!("{}ms", at.0 / 1_000)
}
