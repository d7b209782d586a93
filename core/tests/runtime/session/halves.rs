use shardlab::LABS;
use shardlab::session::{HalfFact, Session, Time};

const TEXT: &str = "\
end      6s
raft     a: 3 nodes
load     50 keys \"user:{n}\"
traffic  c: 200/s, 50% get 50% put, 4 clients
at 3s    slow n1 n2 n3 20x
";

fn studied(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert!(session.diagnostics().is_empty(), "{:?}", session.diagnostics());
    while !session.compute(100_000) {}
    while !session.study(100_000) {}
    session
}

#[test]
fn both_sides_together_are_the_run() {
    let session = studied(TEXT);
    let whole = &session.halves(Time::ZERO, Time::ZERO)[0];
    assert_eq!(whole.before, HalfFact::default());
    assert!(whole.after.answered > 800);
    let figure = |name: &str| {
        let figures = session.final_metrics();
        figures.iter().find(|one| one.name == name).map_or(-1, |one| one.value)
    };
    let times = whole.after.times.unwrap_or_default().map(|it| it.0 as i64);
    assert_eq!(times, [figure("p50"), figure("p99"), figure("p999")]);
    assert_eq!(whole.after.mean.0 as i64, figure("latency"));
    for at in [1, 1_234_567, 3_000_000, 5_999_999] {
        let both = &session.halves(Time::ZERO, Time(at))[0];
        let sum = |of: fn(&HalfFact) -> u64| of(&both.before) + of(&both.after);
        assert_eq!(sum(|it| it.answered), whole.after.answered);
        assert_eq!(sum(|it| it.failed), whole.after.failed);
        assert_eq!(sum(|it| it.span.0), whole.after.span.0);
    }
}

#[test]
fn the_first_election_can_be_left_out() {
    let session = studied(TEXT);
    let p99 =
        |from| session.halves(Time(from), Time(3_000_000))[0].before.times.map_or(0, |it| it[1].0);
    assert!(p99(1_500_000) > 0 && p99(1_500_000) * 2 < p99(0));
}

#[test]
fn what_slows_a_run_down_shows_behind_it() {
    let both = &studied(TEXT).halves(Time::ZERO, Time(3_000_000))[0];
    let median = |half: &HalfFact| half.times.map_or(0, |times| times[0].0);
    assert!(median(&both.after) > median(&both.before) * 3, "{both:?}");
}
