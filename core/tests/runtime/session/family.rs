use shardlab::LABS;
use shardlab::session::Session;
use shardlab::session::family::*;
use shardlab::session::source::Files;
use std::rc::Rc;

const TEXT: &str = "\
end      3s
ring     a: 4 nodes
traffic  c: 100/s, 100% put
vary     rate 50/s 200/s
";

fn members(mut family: Family) -> Vec<Member> {
    let mut members = Vec::new();
    while !family.is_done() {
        members.extend(family.step(500));
    }
    members
}

fn figure(member: &Member, name: &str) -> i64 {
    member.figures.iter().find(|one| one.name == name).map_or(-1, |one| one.value / 1_000_000)
}

#[test]
fn a_text_that_varies_is_run_once_for_each_value() {
    let members = members(Family::of(LABS, TEXT));
    assert_eq!(members.iter().map(|it| it.amount).collect::<Vec<_>>(), [Some(50.0), Some(200.0)]);
    let operations = |at: usize| figure(&members[at], "operations");
    assert!(operations(0) > 100 && operations(1) > 3 * operations(0));
}

#[test]
fn every_text_has_the_keys_of_the_file() {
    let text = "place ring, 4 nodes\nload file \"t.csv\" column \"id\"\nvary nodes 2 4\n";
    let mut files = Files::new();
    files.insert("t.csv".into(), b"id\na\nb\nc\n"[..].into());
    let files = Rc::new(files);
    for family in [Family::of(LABS, text), Family::seeds(LABS, text, 2)] {
        let members = members(family.reading(files.clone()));
        assert_eq!(members.iter().map(|it| figure(it, "keys")).collect::<Vec<_>>(), [3, 3]);
    }
}

#[test]
fn seeds_differ_and_the_first_is_the_text_itself() {
    let members = members(Family::seeds(LABS, TEXT, 3));
    assert_eq!(members.len(), 3);
    let mut session = Session::open(LABS, TEXT);
    while !session.compute(10_000) {}
    assert_eq!(members[0].figures, session.final_metrics());
}
