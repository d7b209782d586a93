//! Readers of a trace that is mostly evicted: streams and the views at the live edge.

use shardlab::LABS;
use shardlab::session::{Duration, EventStream, Limits, NodeId, Session, StreamStatus, Time};

const SCENARIO: &str = "raft 3 nodes\nend never\n";
const SMALL_CACHE: Limits = Limits { trace_chunks: 2, ..Limits::INTERACTIVE };

fn play_to(session: &mut Session, seconds: u64) {
    session.seek(Time::ZERO + Duration::seconds(seconds));
    while !session.compute(1_000) {}
}

fn open_at(seconds: u64, limits: Limits) -> Session {
    let mut session = Session::open_incremental(LABS, SCENARIO).with_limits(limits);
    play_to(&mut session, seconds);
    session
}

#[test]
fn stream_replays_evicted_events_once() {
    let session = open_at(120, SMALL_CACHE);
    let mut reference = Session::open(LABS, &session.finite_text());
    reference.run_to_end();
    let end = session.event_count();
    for first_seq in [0, end / 2] {
        let (mut stream, mut events) = (EventStream::replay(&session, first_seq), Vec::new());
        while stream.next_seq() < end {
            let status = stream.read_before(end, 500, |event| events.push(event));
            assert_eq!(status, StreamStatus::InProgress);
        }
        assert_eq!(events, reference.events(first_seq, end - first_seq));
        assert!(stream.session().simulated_event_count() <= u64::from(end));
    }
}

#[test]
fn views_at_the_live_edge_cause_no_replay() {
    let mut session = open_at(50, Limits::INTERACTIVE);
    let selected = session.event_count() - 1;
    let chain = session.causal_chain(selected);
    play_to(&mut session, 400);
    assert_eq!(session.causal_chain(selected), chain);
    let seqs = session.seqs_of_last(Duration::seconds(1), 1_000);
    assert!(!session.arrivals(seqs.start, seqs.end - seqs.start).is_empty());
    let _ = (session.recent_foreground_events(900), session.client_log(NodeId(0), 10));
    assert!(!session.is_loading_trace());
}
