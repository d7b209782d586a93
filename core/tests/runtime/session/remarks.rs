use shardlab::LABS;
use shardlab::session::Session;

fn ended(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert!(session.diagnostics().iter().all(|it| it.mild), "{:?}", session.diagnostics());
    while !session.compute(10_000) {}
    session
}

fn told(session: &Session) -> Vec<(u32, String)> {
    let remarks = session.remarks();
    assert!(remarks.iter().all(|remark| remark.mild));
    remarks.into_iter().map(|remark| (remark.line, remark.message)).collect()
}

#[test]
fn a_count_that_is_compared_with_a_share_is_remarked() {
    let text = "raft 3 nodes\nend 2s\nat 1s c1: put x 1\nexpect failed < 100%\n\
                expect available >= 99%\nexpect failed < 1\nexpect keys in 0%..200%\n\
                expect balance < 150%\nexpect failed < 50000ppm\n";
    let remarks = told(&ended(text));
    let lines: Vec<u32> = remarks.iter().map(|(line, _)| *line).collect();
    assert_eq!(lines, [4, 7, 9], "{remarks:?}");
    assert!(remarks[0].1.contains("failed is a count and no share"), "{remarks:?}");
}

#[test]
fn what_changed_nothing_is_remarked_in_its_line() {
    for (statement, why) in [
        ("at 1s drop n1 -> c9", Some("it met no message, as none was on its way from n1 to c9")),
        ("at 1s duplicate n1 -> c9", Some("it met no message")),
        ("at 1s delay n1 -> c9 by 5ms", Some("it met no message")),
        ("at 1s drop n1 -> c9 7", Some("fewer than 7")),
        ("at 1s edit n1 -> c9 term 7", Some("or it says no such thing")),
        ("every 1s drop n1 -> c9", Some("it met no message")),
        ("when n2 crashed  drop n1 -> c9", Some("it met no message")),
        ("when n3 crashed  drop n1 -> c9", None),
        ("at 3s crash n2", Some("off already")),
        ("at 3s pause n2", Some("did not run")),
        ("at 1s resume n1", Some("did not stand still")),
        ("at 3s campaign n2", Some("was off")),
        ("at 3s snapshot n2", Some("was off")),
        ("at 3s campaign n1", None),
        ("at 3s snapshot n1", None),
        ("at 1s crash n1", None),
        ("at 1s join n2", Some("been here before")),
        ("at 1s heal", Some("whole already")),
    ] {
        let text =
            format!("seed 1\nend 5s\nraft 3 nodes\nat 2s crash n2\n{statement}\nat 4s c9: get x\n");
        let told = told(&ended(&text));
        match why {
            Some(why) => {
                assert!(told.len() == 1 && told[0].0 == 5, "{statement}: {told:?}");
                assert!(told[0].1.contains(why), "{statement}: {told:?}");
            }
            None => assert_eq!(told, [], "{statement}"),
        }
    }
}

#[test]
fn who_has_left_joins_again_also_right_behind() {
    let text = "seed 1\nend 9s\nring 3 nodes, 16 vnodes, 2 replicas\nload 300 keys \"user:{n}\"\n\
                at 1s join n4\nat 3s leave n4\nat 3.01s join n4\nat 5s leave n4\nat 6s join n4\n\
                expect joins = 3\nexpect leaves = 2\nexpect lost = 0\n";
    let session = ended(text);
    assert_eq!(told(&session), []);
    assert!(session.verdicts().iter().all(|it| it.holds == Some(true)));
}

#[test]
fn what_met_a_message_once_is_not_remarked() {
    let text = "seed 1\nend 5s\nraft 3 nodes\nnetwork latency 9ms\ntraffic c: 90/s, 4 clients\n\
                every 100ms drop n1 -> n2\nevery 100ms drop n2 -> n1\n";
    assert_eq!(told(&ended(text)), []);
}

#[test]
fn what_a_nemesis_drew_in_vain_is_told_by_its_word() {
    let text = "seed 1\nend 9s\nraft 5 nodes\nnemesis double crash, every 1s, from 1s, until 9s\n\
         network latency 1ms..3ms\ntraffic c: 90/s, 50% get 50% put, 4 clients\n";
    let some = (0..20).map(|seed| told(&ended(&text.replace("seed 1", &format!("seed {seed}")))));
    let some: Vec<_> = some.filter(|told| !told.is_empty()).collect();
    assert!(!some.is_empty() && some.len() < 20, "{}", some.len());
    assert!(some.iter().all(|told| told.len() == 1 && told[0].0 == 4), "{some:?}");
    assert!(some[0][0].1.starts_with("\"double\" changed nothing in this run: it met no"));
}

#[test]
fn a_refused_order_is_remarked_with_its_reason() {
    let told = told(&ended(
        "seed 1\nend 9s\nraft 3 nodes\nat 2s members n1 n2\nat 4s transfer leader to n3\n",
    ));
    assert!(told.len() == 1 && told[0].0 == 5, "{told:?}");
    assert!(told[0].1.starts_with("It was refused: n"), "{told:?}");
    assert!(told[0].1.contains("that node has no vote"), "{told:?}");
}

#[test]
fn a_refused_order_about_a_group_is_remarked_once_in_its_line() {
    let text = "shards 3 machines, 2 groups, 4 shards\nat 1s join n9\nat 2s join g2\nat 3s move s9 to g1\n";
    let told = told(&ended(&format!("seed 1\nend 4s\n{text}")));
    let lines: Vec<u32> = told.iter().map(|it| it.0).collect();
    assert_eq!(lines, [5, 6], "{told:?}");
    assert!(told[0].1.contains("takes part already"), "{told:?}");
}

#[test]
fn a_refusal_is_not_laid_to_an_order_that_came_just_after() {
    let text = "shards 3 machines, 2 groups, 2 shards\nat 1s move s9 to g2\nat 1001ms move s0 to g2\nend 3s\n";
    assert_eq!(told(&ended(text)).iter().map(|it| it.0).collect::<Vec<_>>(), [2]);
    let text = "shards 3 machines, 2 groups, 2 shards\nat 1s move s0 to g1\nat 1800ms cancel-move s0\nend 3s\n";
    assert_eq!(told(&ended(text)).iter().map(|it| it.0).collect::<Vec<_>>(), [2, 3]);
}

#[test]
fn what_a_nemesis_drew_and_was_refused_is_not_remarked() {
    let mut refused = 0;
    for seed in 1..20 {
        let text = format!(
            "seed {seed}\nend 9s\nraft 3 nodes\nnemesis transfer members, every 200ms, from 1s, until 5s\n"
        );
        let session = ended(&text);
        assert_eq!(told(&session), [], "{:?}", session.timeline().refusals());
        refused += session.timeline().refusals().len();
    }
    assert!(refused > 0, "nothing was refused, so nothing was tested");
}

#[test]
fn an_order_that_waits_is_remarked_with_what_it_waits_for() {
    for (text, line, why) in [
        ("ring 4 nodes\nload 99 keys\nat 2s crash n2\nat 3s leave n2", 6, "n2: it waits for n2"),
        ("ring 4 nodes\nload 99 keys\nat 2s crash controller\nat 3s leave n2", 6, "controller"),
        ("ring 2 nodes\nload 99 keys\nat 2s leave n1\nat 5s leave n2", 6, "nobody would be left"),
        ("ring 4 nodes\nload 99 keys\nat 2s crash controller\nat 3s join n9", 6, "controller"),
        ("ring 4 nodes\nload 99 keys\nat 2s crash controller\nat 3s weight n1 2", 6, "controller"),
        ("raft 3 nodes\nat 2s crash n1 n2\nat 3s leave n3", 5, "n3: nobody leads"),
        ("raft 3 nodes\nat 2s crash n1 n2\nat 3s members n1 n3", 5, "nobody leads"),
        ("raft 3 nodes\nat 2s crash n1 n2\nat 3s transfer leader to n3", 5, "nobody leads"),
        ("raft 3 nodes\nat 2s crash n1 n2\nat 3s join n4", 5, "n4: nobody leads"),
        ("raft 3 nodes\nat 2s crash n3\nat 3s leave n3", 5, "n3: it is off"),
    ] {
        let told = told(&ended(&format!("seed 1\nend 9s\n{text}\n")));
        assert!(told.len() == 1 && told[0].0 == line, "{text}: {told:?}");
        assert!(told[0].1.starts_with("It has not come about by the end"), "{text}: {told:?}");
        assert!(told[0].1.contains(why), "{text}: {told:?}");
    }
}

#[test]
fn an_order_about_who_is_off_or_does_not_belong_is_remarked() {
    for (text, line, why) in [
        (
            "raft 3 nodes\nat 2s crash n3\nat 3s transfer leader to n3",
            5,
            "gives the hand-over up, as that node does not take it",
        ),
        ("raft 3 nodes\nat 3s transfer leader to n4\nat 5s join n4", 4, "when it came: n4"),
        ("raft 3 nodes\nat 3s members n1 n2 n4\nat 5s join n4", 4, "when it came: n1 n2 n4"),
        ("raft 3 nodes\nat 3s learner n4\nat 5s campaign n4", 5, "that node has no vote"),
        ("raft 3 nodes\nat 3s leave n3\nat 5s transfer leader to n3", 5, "has no vote"),
        ("raft 3 nodes\nat 3s leave n4\nat 5s join n4", 4, "was not there yet"),
        ("ring 3 nodes\nat 3s leave n4\nat 5s join n4", 4, "was not there yet"),
        ("range 3 nodes\nat 3s move k to n4\nat 5s join n4", 4, "n4 was not there yet"),
        ("range 3 nodes\nat 3s crash n2\nat 4s move zz to n2", 5, "it waits for n2"),
        ("range 3 nodes\nat 3s crash controller\nat 4s split m", 5, "the table was off"),
    ] {
        let told = told(&ended(&format!("seed 1\nend 9s\n{text}\n")));
        assert!(told.len() == 1 && told[0].0 == line, "{text}: {told:?}");
        assert!(told[0].1.contains(why), "{text}: {told:?}");
    }
}

#[test]
fn what_came_about_or_was_taken_back_is_not_remarked() {
    for text in [
        "ring 4 nodes\nload 99 keys\nat 2s leave n2\nat 3s join n9\nat 5s weight n1 2",
        "raft 3 nodes\nat 2s leave n2\nat 3s join n4\nat 4s members n1 n4\nat 6s transfer leader to n4",
        "ring 4 nodes\nload 99 keys\nat 2s join n9\nat 4s leave n9",
        "range 3 nodes\nload 99 keys\nat 2s split m\nat 3s move m to n2\nat 4s move m to n3\nat 6s merge m",
    ] {
        assert_eq!(told(&ended(&format!("seed 1\nend 12s\n{text}\n"))), [], "{text}");
    }
}

#[test]
fn an_edit_in_the_middle_of_a_run_leaves_the_remarks_of_a_fresh_start() {
    let text = "seed 1\nend 6s\nraft 3 nodes\nat 1s say \"one\"\nat 2s drop n1 -> c9\n\
                when n2 crashed  drop n1 -> c9\nat 3s crash n2\nat 4s c9: get x\nat 5s crash n2\n";
    let mut session = ended(text);
    for (from, to) in [
        ("at 5s crash n2\n", "at 5s crash n1\n"),
        ("at 5s crash n1\n", "at 5s say \"two\"\nat 5s crash n2\n"),
        ("seed 1\n", "seed 1\ntitle A line above\n"),
    ] {
        let edited = session.text().replace(from, to);
        session.edit(&edited);
        while !session.compute(10_000) {}
        assert_eq!(session.remarks(), ended(&edited).remarks(), "{edited}");
        assert!(session.remarks().len() >= 2, "{edited}");
    }
}
