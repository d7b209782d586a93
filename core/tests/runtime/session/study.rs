use shardlab::LABS;
use shardlab::metric::peaks::STRETCHES;
use shardlab::session::{Session, Span, Time, TroubleFact};

const TEXT: &str = "\
end      5s
ring     a: 4 nodes, 50 vnodes
ring     b: 3 nodes
load     100 keys \"user:{n}\"
traffic  c: 200/s, 80% get 20% put
at 1s    crash a.n2
";

fn studied(text: &str, most: u32) -> Session {
    let mut session = Session::open(LABS, text);
    while !session.compute(1_000) {
        session.study(most);
    }
    while !session.study(most) {}
    session
}

#[test]
fn charts_and_figures_tell_the_same() {
    let session = studied(TEXT, 777);
    let figures = session.final_metrics();
    let figure =
        |name: String| figures.iter().find(|one| one.name == name).map_or(-1, |one| one.value);
    let facts = session.latencies();
    assert_eq!(facts.len(), 2);
    for fact in facts {
        let answered = fact.steps.last().map_or(0, |step| step.1);
        let failed: u64 = fact.failed.iter().map(|count| u64::from(*count)).sum();
        let name = &fact.name;
        assert!(answered > 500);
        assert_eq!((answered + failed) as i64 * 1_000_000, figure(format!("operations({name})")));
        let p99 =
            fact.steps.iter().find(|step| step.1 * 1_000 >= answered * 990).map(|step| step.0);
        // Duration metrics are in millionths of a second.
        assert_eq!(p99.map(|it| it.0 as i64), Some(figure(format!("p99({name})"))));
    }
}

#[test]
fn a_stall_that_lasts_to_the_end_is_in_the_charts_and_counts_as_in_available() {
    let text = "raft 3 nodes\nat 1s traffic c: 100/s, 4 clients\nat 3s pause n1 n2 n3\nend 9s\n";
    let session = studied(text, 999);
    let fact = &session.latencies()[0];
    let lengths = [fact.times.len(), fact.answered.len(), fact.failed.len()];
    assert_eq!((lengths, fact.answered.last()), ([STRETCHES as usize; 3], Some(&0)));
    let sum = |counts: &[u32]| counts.iter().map(|it| u64::from(*it)).sum::<u64>();
    let (answered, figures) = (sum(&fact.answered), session.final_metrics());
    let share = answered * 1_000_000 / (answered + sum(&fact.failed) + fact.overdue);
    let available = figures.iter().find(|it| it.name == "available").map_or(0, |it| it.value);
    assert!(fact.overdue > 100 && available.abs_diff(share as i64) <= 1, "{share} {available}");
}

#[test]
fn a_quantile_that_is_the_timeout_of_clients_is_known_as_such() {
    let text = "\
end      9s
quorum   5 nodes, 3 replicas, timeout 250ms
network  latency 1ms
load     100 keys \"user:{n}\"
traffic  c: 200/s, 80% get 20% put
at 1s    crash n2
";
    let waited = |text: &str| studied(text, 10_000).latencies()[0].waited;
    assert_eq!(waited(text), Some(Span::millis(250)));
    assert_eq!(waited(&text.replace("250ms", "90ms")), Some(Span::millis(90)));
    assert_eq!(waited(&text.replace("at 1s    crash n2\n", "")), None);
}

#[test]
fn an_edit_is_read_anew_and_steps_do_not_matter() {
    let mut session = studied(TEXT, 100_000);
    assert_eq!(session.latencies(), studied(TEXT, 13).latencies());
    let calm = TEXT.replace("at 1s    crash a.n2\n", "");
    session.edit(&calm);
    while !session.compute(1_000) {}
    while !session.study(1_000) {}
    assert_eq!(session.latencies(), studied(&calm, 1_000).latencies());
    assert_eq!(session.loads(), studied(&calm, 1_000).loads());
}

#[test]
fn a_story_of_two_is_no_comparison() {
    let compares = |text: &str| Session::open(LABS, text).compares();
    assert!(compares(TEXT));
    assert!(!compares("end 2s\nring a: 3 nodes\nring b: 3 nodes\n"));
    assert!(!compares(&format!("{TEXT}at 1s say \"One.\"\nat 2s say \"Two.\"\n")));
    assert!(
        compares("transfers 2 clients\n") && compares("transfers a: saga\ntransfers b: saga\n")
    );
    assert!(!compares("transfers 3 shards\nat 1s pay 30 from 1 to 2\n"));
    assert!(compares("end 2s\nplace a: ring, 3 nodes\nplace b: jump, 3 nodes\nload 9 keys\n"));
}

#[test]
fn a_busy_node_has_a_line_and_every_answer_has_its_node() {
    let text = "\
end      4s
raft     a: 3 nodes
node     message 400us
node     a.n2 slow 3x
load     50 keys \"user:{n}\"
traffic  c: 300/s, 50% get 50% put, 4 clients
";
    let session = studied(text, 10_000);
    let loads = session.loads();
    let cells = || loads[0].nodes.iter().flat_map(|(_, cells)| cells);
    let answered: u64 = cells().map(|cell| u64::from(cell.answered)).sum();
    let took: u64 = cells().map(|cell| cell.took.0).sum();
    let all = session.latencies()[0].steps.last().map_or(0, |step| step.1);
    assert!(answered > 500);
    assert_eq!(answered, all);
    assert!(took / answered > 400, "an answer takes longer than the work on one message");
    assert!(cells().all(|cell| (cell.messages > 0) == (cell.bytes > 0)));
    // The peak queue length must match the `queue` metric.
    let figures = session.final_metrics();
    let queue = figures.iter().find(|one| one.name.starts_with("queue")).map(|one| one.value);
    let line = cells().map(|cell| cell.line).max().unwrap_or(0);
    assert_eq!(queue, Some(i64::from(line) * 1_000_000));
    let free = studied(&text.replace("node     message 400us\n", ""), 10_000);
    assert!(free.loads()[0].nodes.iter().flat_map(|it| &it.1).all(|cell| cell.line == 0));
}

#[test]
fn what_is_worse_than_at_the_start_is_trouble_until_it_is_mended() {
    let of = |lines: &str| {
        let session = studied(&format!("end 5s\nring 3 nodes\n{lines}\n"), 1_000);
        assert_eq!(session.diagnostics(), [], "{lines}");
        let seconds = |time: Time| time.0 / 1_000_000;
        let span = |it: &TroubleFact| (seconds(it.from), it.until.map(seconds));
        session.troubles().iter().map(span).collect::<Vec<_>>()
    };
    for (start, worse, mended) in [
        ("node message 300us", "node n2 message 3ms", "node n2 message 300us"),
        ("", "node n2 slow 10x", "node n2 slow none"),
        ("", "node n2 card 1MB/s", "node n2 card none"),
        ("disk sync 2ms", "disk n2 sync 50ms", "disk sync 2ms"),
        ("slow n1 2x", "slow n2 10x", "slow n2 1x"),
        ("", "slow n2 10x", "network slow none"),
        ("network loss 1%", "network loss 5%", "network loss 1%"),
    ] {
        assert_eq!(of(&format!("{start}\nat 1s {worse}")), [(1, None)], "{worse}");
        let both = format!("{start}\nat 1s {worse}\nat 3s {mended}");
        assert_eq!(of(&both), [(1, Some(3))], "{worse}");
        assert_eq!(of(&format!("{start}\n{worse}\nat 3s {mended}")), [], "it gets better: {worse}");
    }
    let two = "at 1s slow n2 10x\nat 2s crash n1\nat 3s slow n2 1x\nat 4s restart n1";
    assert_eq!(of(two), [(1, Some(4))]);
}

#[test]
fn a_dead_node_hears_nothing() {
    let session = studied(TEXT, 100_000);
    let loads = session.loads();
    let (name, cells) = &loads[0].nodes[1];
    let came: Vec<u32> = cells.iter().map(|cell| cell.messages).collect();
    assert_eq!((loads.len(), name.as_str()), (2, "n2"));
    let after = (2_000_000 / loads[0].stretch.0) as usize;
    assert!(came.iter().take(after / 3).sum::<u32>() > 0);
    assert_eq!(came.iter().skip(after).sum::<u32>(), 0);
    let crash = TroubleFact { from: Time(1_000_000), until: None };
    assert_eq!(session.troubles(), [crash]);
}
