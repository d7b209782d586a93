//! One shard moves, and a machine falls: each of the three that lead the old owner, the new one and the controller,
//! and a client, before each event between the order and the last deletion. Every such run is tried, with a disk that stays and
//! with one that is empty afterwards, and for every way in which shards move. What clients saw has an order, no key
//! is lost, and nothing is left behind.
//!
//! Every 113th of them is tried, and all with `FALLS=1 cargo test -p lab --test suites
//! shards_crash -- --nocapture`.

use std::sync::atomic::{AtomicUsize, Ordering};

use shardlab::base::Time;
use shardlab::session::Session;
use shardlab::session::fact::Lane;
use shardlab::tenant::shards::Process;
use shardlab::tenant::shards::fact::{self, MachineFact};

/// The day, without the fall. The shard has several pieces.
const DAY: &str = "\
seed     3
network  latency 1ms..2ms
shards   6 machines, 2 groups, 2 shards, poll 20ms, timeout 100ms, moves WAY
load     80 keys \"user:{n}\", values 2kB
traffic  c: 150/s, 30% get 30% put 20% cas 20% append, keys uniform of 6, 5 clients
at 1s    move s0 to g2
at 3s    quiet c
end      5s
expect   linearizable
expect   durable
expect   one-owner
expect   settled
";

/// The move is cancelled while the shard is copied, and some copies are at their end by then.
const CANCELLED: &str = "at 1030ms cancel-move s0\n";

const WAYS: [&str; 5] = ["stop-copy", "catch-up", "on-demand", "dual-write", "atomic-slot"];

fn played(text: &str) -> Session {
    let mut session = Session::open(text);
    let problems = session.diagnostics();
    assert!(problems.iter().all(|problem| problem.mild), "{problems:?}");
    session.run_through();
    session
}

fn broken(session: &Session) -> Vec<String> {
    let verdicts = session.verdicts().into_iter().filter(|it| it.holds != Some(true));
    verdicts.map(|it| format!("{}: {}", it.text, it.reason)).collect()
}

/// When something happens between the order and the end of the move, and who leads what.
fn moments(session: &Session) -> (Vec<Time>, [String; 3]) {
    let events = session.events(0, session.event_count());
    let leads = |group: &str| {
        let text = format!("leads {group}, ");
        let mut last = events.iter().rev().filter(|it| it.text.contains(&text));
        last.next().unwrap_or_else(|| panic!("somebody leads {group}")).place.clone()
    };
    let first = events.iter().position(|it| it.kind == "configured" && it.at >= Time(1_000_000));
    let last = events.iter().rposition(|it| ["shard-deleted", "move-cancelled"].contains(&it.kind));
    let (first, last) = (first.expect("it is decided"), last.expect("it is deleted"));
    let mut times: Vec<Time> = events[first..=last].iter().map(|it| it.at).collect();
    times.push(Time(events[last].at.0 + 1));
    times.dedup();
    (times, [leads("g1"), leads("g2"), leads("the controller")])
}

fn texts(way: &str, more: &str) -> Vec<String> {
    let day = DAY.replace("WAY", way) + more;
    let (times, leaders) = moments(&played(&day));
    let mut texts = Vec::new();
    let falls = leaders.iter().flat_map(|node| [("crash", &**node), ("wipe", node)]);
    for (fall, node) in falls.chain([("crash", "c1")]) {
        for Time(time) in &times {
            let back = time + 400_000;
            texts.push(format!("{day}at {time}us {fall} {node}\nat {back}us restart {node}\n"));
        }
    }
    texts
}

#[test]
fn a_move_survives_the_fall_of_each_leader_before_each_event() {
    let each = std::env::var("FALLS").ok().and_then(|each| each.parse().ok()).unwrap_or(113);
    for (way, more) in WAYS.into_iter().flat_map(|way| [(way, ""), (way, CANCELLED)]) {
        let texts: Vec<String> = texts(way, more).into_iter().step_by(each).collect();
        let next = AtomicUsize::new(0);
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let work = || {
            let mut wrong = Vec::new();
            while let Some(text) = texts.get(next.fetch_add(1, Ordering::Relaxed)) {
                let found = broken(&played(text));
                if !found.is_empty() {
                    wrong.push(format!("{text}\n{}", found.join("\n")));
                }
            }
            wrong
        };
        let wrong: Vec<String> = std::thread::scope(|scope| {
            let threads: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
            threads.into_iter().flat_map(|it| it.join().expect("no run panics")).collect()
        });
        println!("{way}, {}: {} falls", more.trim_end(), texts.len());
        assert!(texts.len() * each > 150, "{way}: a move has more events");
        let some = &wrong[..wrong.len().min(3)];
        assert!(
            wrong.is_empty(),
            "{way}: {} of {} broken:\n{}",
            wrong.len(),
            texts.len(),
            some.join("\n\n")
        );
    }
}

/// A store of three groups on five machines, whose controllers are n6 to n8.
fn named(lines: &str) -> Session {
    played(&format!("shards 5 machines, 3 groups, 6 shards\n{lines}\nend 4s\n"))
}

#[test]
fn the_leader_of_a_group_has_a_name_and_is_restarted_under_it() {
    for group in ["g1", "g3", "g4", "controller"] {
        let fall = format!("at 2s crash {group}.leader\nat 3s restart {group}.leader");
        let mut session = named(&format!("at 500ms join g4\n{fall}\nat 2500ms skew leader 1ms"));
        assert_eq!((session.diagnostics().len(), session.remarks().len()), (0, 0), "{group}");
        let mut machines = |millis: u64| {
            session.seek(Time(millis * 1_000));
            session.views::<Process>().find_map(fact::store).expect("there is a store").machines
        };
        let leads =
            |it: &&MachineFact| it.replicas.iter().any(|it| it.group.ends_with(group) && it.leads);
        let leader = machines(1_999).iter().find(leads).expect("it is led").name.clone();
        assert!(machines(2_900).iter().find(leads).is_some_and(|next| next.name != leader));
        let events = session.events(0, u32::MAX).into_iter();
        let faults = events.filter(|it| it.lane == Lane::Fault && it.at.0 % 1_000_000 == 0);
        let befallen: Vec<_> = faults.filter(|it| it.at.0 > 0).map(|it| it.place).collect();
        assert_eq!(befallen, [leader.clone(), leader], "{group}");
    }
}

#[test]
fn a_message_of_a_leader_can_be_dropped() {
    let session = named("every 1ms from 1s until 1100ms drop g1.leader -> n2");
    assert!(crate::transfers::number(&session, "lost-messages") > 0);
    let in_vain = named("at 1s drop controller.leader -> n1").remarks();
    assert!(in_vain[0].message.contains("none was on its way"), "{in_vain:?}");
}

#[test]
fn a_group_that_is_taken_for_a_machine_is_remarked_once() {
    for (line, said) in [
        ("at 1s crash g1", "The machine that leads it is g1.leader."),
        ("at 1s cut controller | others", "is controller.leader."),
        ("when g1 shard-sent crash n1", "this never comes"),
        ("at 1s move s1 to n2", "n2 is none"),
    ] {
        let session = named(line);
        let all = [session.diagnostics(), session.remarks()].concat();
        assert!(all.len() == 1 && all[0].message.contains(said), "{line}: {all:?}");
    }
    assert_eq!(named("group g9: n1 n2\nat 1s crash g9\nat 2s leave g1").diagnostics(), []);
    let mistyped = Session::open("shards 3 machines\nwhen shard-snet crash n1\n").diagnostics();
    assert_eq!(mistyped[0].suggestion.as_deref(), Some("shard-sent"));
}
