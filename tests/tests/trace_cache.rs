//! The size of the trace cache changes nothing that a user can see.
//!
//! Each scenario runs twice, with a cache of two chunks and with an unlimited one. Both sessions
//! then answer the queries that the page makes, at several playheads, and the answers must be
//! equal. As in the page, a query that misses evicted events is repeated once they are loaded.

use std::fmt::Debug;

use shardlab::LABS;
use shardlab::labs::{
    commit, ids, placement, quorum, raft, ring, shards, sql, storage, transactions,
};
use shardlab::session::{Limits, Session, Time};
use shardlab_testkit::files::{self, ScenarioFile};
use shardlab_testkit::scale;

use crate::gallery::gallery;

const EVENTS_PER_SLICE: u32 = 5_000;
/// The first chunk and the last two are always cached, so a shorter run may evict nothing.
const MIN_EVICTING_EVENTS: u32 = 4 * 8_192;
/// A query that follows causes backward may discover only one missing chunk per attempt.
const MAX_ATTEMPTS: usize = 100;
/// The length of the lists that are requested.
const LIST_LEN: usize = 20;

#[test]
#[ignore = "full tier: runs the whole gallery several times"]
fn no_gallery_scenario_depends_on_the_cache() {
    let gallery = gallery();
    let evictions = scale::par_map(&gallery, |file| compare(file, &[100, 30, 75, 0]));
    let evicting = evictions.into_iter().filter(|has_evicted| *has_evicted).count();
    assert!(evicting >= gallery.len() / 4, "only {evicting} scenarios evicted events");
}

#[test]
fn sample_scenarios_do_not_depend_on_the_cache() {
    for (lab, name) in [("raft", "raft-join"), ("shards", "shards-ways"), ("sql", "sql-backup")] {
        let file = files::gallery(lab).into_iter().find(|file| file.name == name).expect(name);
        assert!(compare(&file, &[100, 40]), "{name} is too short to evict events");
    }
}

/// Compares the two runs of a scenario, and returns whether the small cache evicted events.
fn compare(file: &ScenarioFile, playhead_percents: &[u64]) -> bool {
    let name = file.name.as_str();
    let (small, unlimited) = (run(&file.text, 2), run(&file.text, usize::MAX));
    let is_whole = |session: &Session| {
        session.timeline().cached_event_count() == session.event_count() as usize
    };
    let has_evicted = !is_whole(&small);
    assert!(is_whole(&unlimited), "{name}: the unlimited cache evicted events");
    assert!(has_evicted || small.event_count() < MIN_EVICTING_EVENTS, "{name}: nothing evicted");

    // Results are folded into the run, so they have to be right without loading anything.
    assert_eq!(small.trace_hash(), unlimited.trace_hash(), "{name}");
    assert_eq!(small.verdicts(), unlimited.verdicts(), "{name}");
    assert_eq!(small.final_metrics(), unlimited.final_metrics(), "{name}");
    assert_eq!(small.lanes(), unlimited.lanes(), "{name}");

    let mut pair = SessionPair { name, small, unlimited };
    pair.compare_whole_run();
    for percent in playhead_percents {
        pair.seek(Time(pair.unlimited.end().0 * percent / 100));
        pair.compare_labs();
        pair.compare_generic_views();
    }
    has_evicted
}

fn run(text: &str, trace_chunks: usize) -> Session {
    let limits = Limits { trace_chunks, ..Limits::BATCH };
    let mut session = Session::open_incremental(LABS, text).with_limits(limits);
    session.request_history_check();
    settle(&mut session);
    session
}

fn settle(session: &mut Session) {
    while !session.compute(EVENTS_PER_SLICE) {}
}

/// The first, the middle and the last item, without repetitions.
fn sample<T>(items: &[T]) -> impl Iterator<Item = &T> {
    let is_sampled = |index: &usize| [0, items.len() / 2, items.len() - 1].contains(index);
    (0..items.len()).filter(is_sampled).map(|index| &items[index])
}

/// Two sessions of one scenario that differ only in the size of their trace caches.
struct SessionPair<'a> {
    name: &'a str,
    small: Session,
    unlimited: Session,
}

impl SessionPair<'_> {
    fn seek(&mut self, time: Time) {
        for session in [&mut self.small, &mut self.unlimited] {
            session.seek(time);
            settle(session);
        }
    }

    /// Asserts that both sessions give the same answer to `query`, and returns that answer.
    #[track_caller]
    fn check<T: Debug + PartialEq>(&mut self, query: impl Fn(&Session) -> T) -> T {
        let (name, now) = (self.name, self.unlimited.now());
        for _ in 0..MAX_ATTEMPTS {
            let answer = query(&self.small);
            if !self.small.is_loading_trace() {
                assert_eq!(answer, query(&self.unlimited), "{name} at {now}");
                return answer;
            }
            settle(&mut self.small);
        }
        panic!("{name} at {now}: the query never stops missing events");
    }

    fn compare_whole_run(&mut self) {
        self.check(Session::runtime_warnings);
        self.check(Session::alerts);
        self.check(Session::latencies);
        self.check(Session::node_loads);
        self.check(ring::view::view_model::final_transfers);
        self.check(placement::view::view_model::final_moves);
        for metric in self.unlimited.final_metrics() {
            self.check(|session| session.series(&metric.name));
        }
        for cluster in self.check(Session::clusters_with_history) {
            for counterexample_only in [false, true] {
                self.check(|session| session.history(cluster, None, counterexample_only));
            }
        }
        for verdict in self.unlimited.verdicts() {
            for &seq in sample(&verdict.evidence) {
                self.check(|session| session.explain_event(seq));
                self.check(|session| session.causal_chain(seq));
            }
        }
    }

    fn compare_generic_views(&mut self) {
        self.check(Session::metrics);
        self.check(Session::last_marker);
        self.check(Session::current_line);
        self.check(Session::run_summary);
        let earlier_seq = self.check(|session| session.seq_after(Time(session.now().0 / 2)));
        self.check(|session| session.events(earlier_seq, LIST_LEN as u32));
        self.check(|session| session.arrivals(earlier_seq, LIST_LEN as u32));
        let recent = self.check(|session| session.recent_foreground_events(LIST_LEN));
        if let Some(event) = recent.last() {
            self.check(|session| session.causal_chain(event.seq));
        }
        // Clients are added after the servers.
        if let Some(node) = self.check(Session::snapshot).nodes.last() {
            self.check(|session| session.client_log(node.id, LIST_LEN));
        }
    }

    fn compare_labs(&mut self) {
        self.check(ids::view::view_model::recent_ids);
        self.check(placement::view::view_model::analyses);
        self.check(placement::view::view_model::moves);
        self.check(transactions::view::view_model::databases);
        for cluster in self.unlimited.clusters_of::<ids::Process>() {
            self.check(|session| ids::view::view_model::generators(session, cluster));
        }
        for cluster in self.unlimited.clusters_of::<storage::Process>() {
            self.check(|session| storage::view::view_model::engine(session, cluster));
        }
        self.compare_commit();
        self.compare_quorum();
        self.compare_raft();
        self.compare_shards();
        self.compare_sql();
    }

    fn compare_commit(&mut self) {
        self.check(commit::view::view_model::imbalances);
        self.check(commit::view::view_model::transfer_costs);
        for cluster in self.unlimited.clusters_of::<commit::Process>() {
            let bank = self.check(|session| commit::view::view_model::bank(session, cluster));
            for transfer in bank.iter().flat_map(|bank| sample(&bank.transfers)) {
                self.check(|session| {
                    commit::view::sequence::sequence(session, cluster, &transfer.name)
                });
            }
        }
    }

    fn compare_quorum(&mut self) {
        self.check(quorum::view::view_model::tree_differences);
        for cluster in self.unlimited.clusters_of::<quorum::Process>() {
            self.check(|session| quorum::view::view_model::hints(session, cluster));
            // The empty key selects that of the latest operation.
            self.check(|session| quorum::view::quorum_sets::quorum_sets(session, cluster, ""));
        }
    }

    fn compare_raft(&mut self) {
        self.check(raft::view::view_model::clients);
        let replicas = self.check(raft::view::view_model::replicas);
        let Some(replica) = replicas.first() else { return };
        let cluster = replica.cluster as usize;
        for entry in sample(&replica.entries) {
            self.check(|session| {
                raft::view::view_model::entry_history(session, cluster, entry.index, entry.term)
            });
        }
    }

    fn compare_shards(&mut self) {
        use shards::view::heat::{GridSize, HeatArea};
        use shards::view::view_model;

        self.check(view_model::stores);
        let (size, until) = (GridSize { columns: 16, rows: 8 }, self.unlimited.now());
        for cluster in self.check(view_model::clusters) {
            self.check(|session| view_model::gauge_samples(session, cluster));
            self.check(|session| view_model::alerts(session, cluster));
            self.check(|session| shards::view::usage::usage_view(session, cluster));
            let map = self.check(|session| view_model::heat_map(session, cluster, size, None));
            for range in map.iter().flat_map(|map| sample(&map.row_ranges)) {
                let area = HeatArea { range: range.clone(), from: Time::ZERO, until };
                self.check(|session| view_model::operations(session, cluster, &area, LIST_LEN));
            }
        }
    }

    fn compare_sql(&mut self) {
        use sql::view::view_model;

        let earlier = Time(self.unlimited.now().0 / 2);
        for cluster in self.unlimited.clusters_of::<sql::Process>() {
            self.check(|session| view_model::cluster(session, cluster));
            self.check(|session| view_model::region_map(session, cluster));
            self.check(|session| view_model::workload(session, cluster));
            self.check(|session| sql::view::profile::Profile::of_workload(session, cluster));
            self.check(|session| sql::view::inspect::activity_view(session, cluster));
            self.check(|session| sql::view::heat::heat_map(session, cluster));
            self.check(|session| sql::view::heat::cell_details(session, cluster, earlier, 0));
            let statements = self.check(|session| view_model::statements(session, cluster));
            for seq in sample(&statements).map(|statement| statement.seq) {
                self.check(|session| view_model::statement(session, seq));
                self.check(|session| view_model::result_rows(session, seq, 0..LIST_LEN));
                self.check(|session| sql::view::profile::of_scripted(session, seq));
                self.check(|session| sql::view::waterfall::of_statement(session, seq));
            }
        }
    }
}
