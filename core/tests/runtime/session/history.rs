use shardlab::LABS;
use shardlab::session::{Session, Time};

const STALE: &str = "seed 7\nring 3 nodes, 3 replicas\nat 1s c1: put \"x\" 1\nat 1.5s c2: get \"x\"
at 2s cut n1 c2 | others\nat 4.5s c1: put \"x\" 2\nat 5.5s c2: get \"x\"\nend 9s\n";

fn ended(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert!(session.diagnostics().is_empty(), "{:?}", session.diagnostics());
    while !session.compute(10_000) {}
    session
}

#[test]
fn a_stale_read_is_told_with_its_events() {
    let session = ended(&[STALE, "expect not linearizable\nexpect linearizable"].concat());
    let verdicts = session.verdicts();
    assert_eq!((verdicts[0].holds, verdicts[1].holds), (Some(true), Some(false)));
    let reason = &verdicts[0].reason;
    assert!(reason.starts_with("c2 read x = 1 at 5.75"), "{reason}");
    assert!(reason.contains("after c1's write of 2 had been acknowledged at 4.5"), "{reason}");
    let events: Vec<_> =
        verdicts[0].evidence.iter().filter_map(|seq| session.event(*seq)).collect();
    assert_eq!((events.len(), events[0].place.as_str()), (6, "c2"));
    assert_eq!(verdicts[0].at, Some(events[0].at));
}

const HALF: &str = "seed 3\nnetwork latency 1ms\nraft 3 nodes\nat 100ms campaign n1
at 500ms c1: put x 0 and put y 0\nat 700ms c2: get x\nat 800ms c3: get y\nat 900ms c2: get z
at 1s cut n3 c3 | n1 n2\nat 1400ms cut n1 n2 n3 -> c1\nat 1500ms c1: put x 1 and put y 1
at 3s c2: get x\nat 4s c3: get y by local\nend 8s\n";

#[test]
fn half_of_a_batch_is_told_with_the_batch() {
    let session = ended(&[HALF, "expect not linearizable\n"].concat());
    let verdict = &session.verdicts()[0];
    assert_eq!(verdict.holds, Some(true), "{verdict:?}");
    let reason = &verdict.reason;
    assert!(reason.starts_with("c3's get y = 0 was answered at 4.5"), "{reason}");
    assert!(reason.contains("after c2's get x = 1 had been at 3.0"), "{reason}");
    assert!(reason.contains("c1's put x 1 and put y 1 ? is one operation"), "{reason}");
    assert!(reason.contains("on x, y explains"), "{reason}");
    let few = session.history(0, None, true).expect("it is judged");
    assert_eq!((few.key.as_str(), few.joined, few.keys), ("x, y", 2, 3));
    let told: Vec<&str> = few.bars.iter().map(|bar| bar.told.as_str()).collect();
    assert!(told.contains(&"get y = 0") && told.contains(&"put x 1 and put y 1 ?"), "{told:?}");
    assert!(few.bars.iter().all(|bar| bar.proves));
    let states: Vec<&str> = few.bars.iter().map(|bar| bar.state.as_str()).collect();
    assert!(states.contains(&"x = 1, y = 1"), "{states:?}");
    let other = session.history(0, Some("z"), true).expect("it is judged");
    assert_eq!((other.joined, other.bars.len()), (1, 1));
}

#[test]
fn a_history_goes_by_the_number_of_its_party_and_who_has_no_clients_has_none() {
    let session = ended(
        "seed 3\nids i: ulid, 2 nodes\nplace p: ring, 3 nodes\nraft r: 3 nodes\nend 3s\n\
         at 1s r.c1: put x 1\nexpect linearizable(r)\n",
    );
    assert_eq!(session.verdicts()[0].holds, Some(true));
    assert_eq!(session.histories(), [1]);
    let judged = session.judged().expect("the run has ended");
    assert_eq!(judged.iter().map(|one| one.cluster).collect::<Vec<_>>(), [1]);
    assert!(session.history(1, None, false).is_some());
    assert!(session.history(0, None, false).is_none() && session.history(2, None, false).is_none());
}

#[test]
fn a_long_judgement_is_done_in_steps_and_comes_to_the_same() {
    let text = "seed 5\nraft 3 nodes, reads local\nat 100ms campaign n1\nend 12s\n\
                traffic c: 2000/s, 50% get 50% put, keys uniform of 1, 80 clients\n\
                at 3s cut n3 | n1 n2\nat 6s heal\nexpect linearizable\n";
    let whole = ended(text);
    let mut steps = Session::open_in_steps(LABS, text);
    let mut waited = 0;
    while !steps.compute(10_000) {
        waited += u32::from(steps.is_complete());
        assert!(
            !steps.is_complete() || !steps.is_judged() && steps.history(0, None, true).is_none()
        );
    }
    let spent = steps.judged().map(|all| all[0].judgement().spent());
    assert!(steps.is_judged() && waited > 0, "{waited} {spent:?}");
    assert_eq!(steps.verdicts(), whole.verdicts());
    // An edit cancels the check in progress.
    steps.edit(&[text, "title Another\n"].concat());
    while !steps.compute(10_000) {}
    assert_eq!(steps.verdicts(), whole.verdicts());
}

#[test]
fn a_long_trace_is_read_in_steps_and_a_late_scan_is_not_missed() {
    let text = "raft a: 3 nodes\nraft b: 3 nodes\nload 50 keys\nend 6s\ntraffic c: 1000/s\n\
                at 5900ms b.d: scan user:1 3\nexpect linearizable(a)\nexpect linearizable(b)\n";
    let (whole, mut steps) = (ended(text), Session::open_in_steps(LABS, text));
    let mut waited = 0;
    while !steps.compute(10_000) {
        waited += u32::from(steps.is_complete());
    }
    assert!(waited >= steps.event_count() / 10_000 && waited > 5, "{waited}");
    assert_eq!(steps.verdicts(), whole.verdicts());
    assert_eq!(steps.histories(), [0, 1]);
    assert!(steps.verdicts()[1].reason.contains("A scan counts"), "{:?}", steps.verdicts());
}

#[test]
fn an_edit_is_judged_anew_and_nothing_is_said_before_the_end() {
    let mut session = ended(&[STALE, "expect linearizable\n"].concat());
    assert_eq!(session.verdicts()[0].holds, Some(false));
    session.edit(
        &[&STALE.replace("at 2s cut n1 c2 | others\n", ""), "expect linearizable\n"].concat(),
    );
    while !session.compute(10_000) {}
    assert_eq!(session.verdicts()[0].holds, Some(true));
    let mut young = Session::open(LABS, &[STALE, "expect linearizable\n"].concat());
    young.seek(Time(1_000_000));
    assert_eq!(young.verdicts()[0].holds, None);
}

#[test]
fn what_was_loaded_was_there_before_anybody_asked() {
    let text = "ring 3 nodes\nload these x y\nat 1s c1: get \"x\"\nat 2s c1: put \"x\" 2
at 3s c2: get \"x\"\nat 3s c2: get \"z\"\nend 5s\nexpect linearizable\n";
    let session = ended(text);
    let verdict = &session.verdicts()[0];
    assert_eq!(verdict.holds, Some(true), "{verdict:?}");
    assert!(verdict.measured == "4 operations in order", "{verdict:?}");
}

#[test]
fn without_an_operation_nothing_holds() {
    let session = ended("ring 3 nodes\nend 1s\nexpect linearizable\nexpect not linearizable\n");
    assert!(session.verdicts().iter().all(|verdict| verdict.holds == Some(false)));
}
