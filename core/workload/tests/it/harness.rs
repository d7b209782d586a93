//! Connects a driver to a cluster through random delays.

use shardlab_base::text::{Reader, tokenize};
use shardlab_base::{Duration, Rng, Time};
use shardlab_sql::parse::parse;
use shardlab_sql::{Cluster, Dialect, Progress, Reply, Settings, SqlError, SqlState};
use shardlab_workload::{
    Action, Traffic, TrafficChecker, TrafficEvent, TrafficInvariant, TrafficMetrics, TrafficSpec,
};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const SHARDS: u32 = 4;

pub(crate) fn try_parse(text: &str) -> Result<Option<TrafficSpec>, String> {
    let (lines, mut diagnostics) = (tokenize(text), Vec::new());
    let mut reader = Reader::new(&lines[0], &mut diagnostics);
    reader.accept("workload");
    TrafficSpec::parse(&mut reader).map_err(|_| diagnostics[0].message.clone())
}

pub(crate) fn spec(text: &str) -> TrafficSpec {
    try_parse(text).unwrap().unwrap()
}

type Response = Result<Reply, SqlError>;

/// A way in which the database mishandles one statement.
#[derive(Clone)]
pub(crate) enum Fault {
    Rewrite(String),
    /// Rolls back instead of running the statement, and gives this response.
    Abort(Response),
    /// Runs the statement, but gives this response.
    Misreport(Response),
    Hang,
}

pub(crate) fn error(state: SqlState) -> Response {
    Err(SqlError::new(state, "injected"))
}

/// Chooses the fault for a statement, if any.
pub(crate) type Injector = fn(&str, &mut Rng) -> Option<Fault>;

#[derive(Clone)]
enum Message {
    Request(String),
    Response(Response),
}

/// A driver, its checker and its metrics, connected to an in-process database.
#[derive(Clone)]
pub(crate) struct Run {
    pub(crate) cluster: Cluster,
    /// A frozen copy that serves YCSB's reads.
    pub(crate) follower: Option<Cluster>,
    pub(crate) traffic: Traffic,
    pub(crate) checker: TrafficChecker,
    pub(crate) metrics: TrafficMetrics,
    pub(crate) events: Vec<TrafficEvent>,
    pub(crate) inject: Injector,
    pub(crate) now: Time,
    rng: Rng,
    network: BTreeMap<(Time, u32), Message>,
    outstanding: BTreeSet<u32>,
    forged: BTreeMap<u32, Response>,
}

impl Run {
    pub(crate) fn new(text: &str) -> Self {
        Self::with_faults(text, |_, _| None)
    }

    pub(crate) fn with_faults(text: &str, inject: Injector) -> Self {
        Self {
            cluster: Cluster::new(Settings { shards: SHARDS as _, ..Settings::default() }),
            follower: None,
            traffic: Traffic::new(spec(text), SHARDS, Time::ZERO),
            checker: TrafficChecker::default(),
            metrics: TrafficMetrics::default(),
            events: Vec::new(),
            inject,
            now: Time::ZERO,
            rng: Rng::derive(1, 0),
            network: BTreeMap::new(),
            outstanding: BTreeSet::new(),
            forged: BTreeMap::new(),
        }
    }

    pub(crate) fn finish(self) -> Self {
        let run = self.advance(60_000);
        assert!(run.traffic.is_finished(), "{:?}", run.events.last());
        assert_eq!(run.traffic.next_wakeup(), None);
        run
    }

    pub(crate) fn advance(mut self, millis: u64) -> Self {
        let end = self.now + Duration::millis(millis);
        loop {
            let delivery = self.network.keys().next().map(|(time, _)| *time);
            let next = Time::earlier(delivery, self.traffic.next_wakeup());
            let Some(time) = next.filter(|time| *time <= end) else { break };
            self.now = self.now.max(time);
            let actions = if next == delivery {
                self.deliver()
            } else {
                self.traffic.poll(self.now, &mut self.rng)
            };
            actions.into_iter().for_each(|action| self.perform(action));
        }
        Self { now: end, ..self }
    }

    fn perform(&mut self, action: Action) {
        match action {
            Action::Execute { client, sql } => {
                assert!(self.outstanding.insert(client), "second statement: {sql}");
                self.send(client, Message::Request(sql));
            }
            Action::Event(event) => {
                self.checker.observe(self.events.len() as u32, self.now, &event);
                self.metrics.observe(self.now, &event);
                self.events.push(event);
            }
        }
    }

    fn send(&mut self, client: u32, message: Message) {
        self.network.insert((self.now + Duration(self.rng.between(1, 4_000)), client), message);
    }

    fn deliver(&mut self) -> Vec<Action> {
        match self.network.pop_first().unwrap() {
            ((_, client), Message::Request(sql)) => {
                self.receive(client, &sql);
                Vec::new()
            }
            ((_, client), Message::Response(response)) => {
                self.outstanding.remove(&client);
                let response = self.forged.remove(&client).unwrap_or(response);
                self.traffic.on_result(client, &response, self.now, &mut self.rng)
            }
        }
    }

    fn receive(&mut self, client: u32, sql: &str) {
        let (sql, forged) = match (self.inject)(sql, &mut self.rng) {
            None => (sql.into(), None),
            Some(Fault::Rewrite(sql)) => (sql, None),
            Some(Fault::Abort(response)) => ("rollback".into(), Some(response)),
            Some(Fault::Misreport(response)) => (sql.into(), Some(response)),
            Some(Fault::Hang) => return,
        };
        self.forged.extend(forged.map(|response| (client, response)));
        let statements = parse(&sql, Dialect::Postgres).expect(&sql);
        assert_eq!(statements.len(), 1, "{sql}");
        let follower = self.follower.as_mut().filter(|_| sql.starts_with("select *"));
        if let Progress::Done(response) =
            follower.unwrap_or(&mut self.cluster).start(client, statements[0].clone())
        {
            self.send(client, Message::Response(response));
        }
        while let Some(resumed) = self.cluster.resume_next_blocked() {
            self.send(resumed.session, Message::Response(resumed.result));
        }
    }

    pub(crate) fn metric(&self, keyword: &str) -> f64 {
        self.metrics.get(keyword, self.now).unwrap().millionths as f64 / 1e6
    }

    #[track_caller]
    pub(crate) fn assert_correct(&self) {
        for invariant in TrafficInvariant::ALL {
            let (summary, description) =
                (self.traffic.spec().summary(), self.checker.describe(invariant));
            assert!(self.checker.holds(invariant), "{summary}: {description}");
        }
    }

    #[track_caller]
    pub(crate) fn assert_violates(&self, invariant: TrafficInvariant, expected: &str) {
        let (summary, description) =
            (self.traffic.spec().summary(), self.checker.describe(invariant));
        assert!(
            !self.checker.holds(invariant) && description.contains(expected),
            "{summary}: {description}"
        );
        assert!(!self.checker.evidence(invariant).is_empty(), "{description}");
    }
}
