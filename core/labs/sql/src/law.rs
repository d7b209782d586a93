//! Differential checking: every result must match that of a single-node reference database.
//!
//! Non-transactional statements are replayed in completion order, which is their serial order
//! because a write runs alone. Timed-out statements are skipped. Results marked as partial, and
//! those that exceed a single node's limits, are counted but not checked.
//!
//! Transactional statements are replayed when the gateway starts them, and commits when it reports
//! them. The results agree because the gateway locks rows in statement start order.

use super::client::TRANSACTION_LOST;
use super::machine::Config;
use super::measure::Measures;
use super::message::{Came, Note, Outcome};
use super::{Process, words};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::many;
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Monitor;
use shardlab_runtime::lab::{Known, Moment, Seen, Site, Watched};
use shardlab_runtime::metric::Common;
use shardlab_sql::gateway::SCATTERS;
use shardlab_sql::value::Row;
use shardlab_sql::{Cluster, Problem, Reply, Settings, Value};

#[derive(Clone, Debug)]
pub struct Laws {
    pub(super) one: Box<Cluster>,
    judged: u64,
    /// Number of results marked as partial.
    partial: u64,
    /// Number of results left unchecked because the reference hit a resource limit.
    beyond: u64,
    /// The reference missed a write, so no later result can be checked.
    behind: bool,
    wrong: u64,
    /// Event sequence number and description.
    first: Option<(u32, String)>,
    /// Client names; the session ID is the index plus one.
    pub(super) people: Vec<Rc<str>>,
    /// The next gateway event to apply. Events that wait for the disk can arrive out of order.
    next: u64,
    early: BTreeMap<u64, Note>,
    /// The reference's latest result for each session.
    pub(super) answers: BTreeMap<u32, Answer>,
}

pub(super) type Answer = Result<Reply, Problem>;

impl Default for Laws {
    fn default() -> Self {
        let one = Box::new(Cluster::new(Settings::default()));
        Self {
            one,
            judged: 0,
            partial: 0,
            beyond: 0,
            behind: false,
            wrong: 0,
            first: None,
            people: Vec::new(),
            next: 1,
            early: BTreeMap::new(),
            answers: BTreeMap::new(),
        }
    }
}

/// Compares floats with a tolerance, because shards sum in a different order.
fn is_same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Real(one), Value::Real(other)) => {
            let size = one.abs().max(other.abs());
            one == other || (one - other).abs() <= size * 1e-9 || one.is_nan() && other.is_nan()
        }
        _ => one == other,
    }
}

fn are_same(one: &Reply, other: &Reply) -> bool {
    let in_order = |reply: &Reply| {
        let mut rows: Vec<Row> = reply.rows.clone();
        rows.sort();
        rows
    };
    let (one, other) = (in_order(one), in_order(other));
    let same = |(one, other): (&Row, &Row)| {
        one.iter().zip(&**other).all(|(one, other)| is_same(one, other))
    };
    one.len() == other.len() && one.iter().zip(&other).all(same)
}

/// Whether the result may depend on how ties are ordered.
fn is_loose(text: &str) -> bool {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    let mut words = words.filter(|word| !word.is_empty()).peekable();
    while let Some(word) = words.next() {
        let is = |other: &&str| word.eq_ignore_ascii_case(other);
        let on = |next: &&str| next.eq_ignore_ascii_case("on");
        let loose = ["limit", "fetch", "offset", "over"].iter().any(is);
        if loose || is(&"distinct") && words.peek().is_some_and(on) {
            return true;
        }
    }
    false
}

fn last(replies: Vec<Reply>) -> Reply {
    replies.into_iter().next_back().unwrap_or_default()
}

impl Laws {
    /// Replays a non-transactional statement and describes the mismatch, if any.
    fn judge(&mut self, outcome: &Outcome) -> Option<String> {
        let Outcome { text, came, .. } = outcome;
        let wanted = match came {
            Came::Silent(_) | Came::Open(_) => return None,
            // The statement never ran.
            Came::Refused(problem) if problem.message == TRANSACTION_LOST => return None,
            // A single node never scatters.
            Came::Refused(problem) if problem.message == SCATTERS => return None,
            // Resource limits apply per node, so the reference hits them at different points.
            Came::Refused(problem) if problem.is_stop() => return None,
            Came::Part(..) => {
                self.partial += 1;
                return None;
            }
            Came::Done(_) | Came::Refused(_) => self.one.run(text).map(last),
        };
        self.compare(text, came, wanted)
    }

    /// Describes how `result` differs from `expected`, if it does.
    pub(super) fn compare(&mut self, text: &str, came: &Came, wanted: Answer) -> Option<String> {
        if text.get(..7).is_some_and(|word| word.eq_ignore_ascii_case("explain")) {
            return None;
        }
        // Work that fits on the shards may exceed one node's limits. If it was a write, the
        // reference diverges.
        let is_beyond = wanted.as_ref().is_err_and(Problem::is_stop);
        self.behind |= is_beyond && came.reply().is_some_and(|it| !it.done.starts_with("SELECT"));
        if is_beyond || self.behind {
            self.beyond += 1;
            return None;
        }
        self.judged += 1;
        match (came, wanted) {
            (Came::Done(reply), Ok(wanted)) => {
                let (came, should) = (reply.rows.len(), wanted.rows.len());
                if came != should {
                    return Some(format!("{} instead of {should}", many(came, "row")));
                }
                let is_right = are_same(reply, &wanted) || is_loose(text);
                (!is_right).then(|| match (reply.rows.first(), wanted.rows.first()) {
                    (Some(came), Some(should)) if came.len() == 1 && reply.rows.len() == 1 => {
                        let shown = |row: &Row| row[0].shown(shardlab_sql::Dialect::Postgres);
                        format!("{} instead of {}", shown(came), shown(should))
                    }
                    _ => String::from("other rows"),
                })
            }
            (Came::Refused(problem), Ok(_)) => Some(format!("refused: {}", problem.message)),
            (Came::Done(_), Err(problem)) => Some(format!("an answer, not: {}", problem.message)),
            _ => None,
        }
    }

    /// Replays a gateway event and describes the mismatch, if any.
    fn take(&mut self, note: &Note) -> Option<String> {
        match note {
            Note::Ended(outcome) if outcome.within.is_some() => self.ends(outcome),
            Note::Ended(outcome) => self.judge(outcome),
            Note::Within(person, text, alone, _) => {
                self.begins(person, text, *alone);
                None
            }
            Note::Aborted { person, ends_block, .. } => {
                self.abort(person, *ends_block);
                None
            }
            Note::Back(_) | Note::Began(..) | Note::Waits(..) => None,
        }
    }
}

impl Monitor<Process> for Laws {
    fn read(
        &mut self,
        moment: Moment,
        seen: Seen<'_, Note>,
        site: &Site<'_, Process>,
        _: &mut Common,
    ) -> Watched {
        let Seen::Own(note) = seen else { return Watched::default() };
        if let Some(Config::Gateway(setting)) = site.nodes().next().and_then(|it| site.config(it)) {
            self.one.watch(setting.watch);
        }
        let order = match note {
            Note::Ended(outcome) => outcome.order,
            Note::Within(.., order) | Note::Aborted { order, .. } => *order,
            Note::Back(people) => {
                self.early.clear();
                self.next = 1;
                self.restart(people);
                return Watched::default();
            }
            Note::Began(..) | Note::Waits(..) => return Watched::default(),
        };
        if order < self.next {
            // The gateway restarted; events that it had not emitted are lost.
            self.early.clear();
            self.next = 1;
        }
        self.early.insert(order, note.clone());
        let mut broken = false;
        while let Some(note) = self.early.remove(&self.next) {
            self.next += 1;
            if let Some(wrong) = self.take(&note) {
                self.wrong += 1;
                if self.first.is_none() {
                    self.first = Some((moment.seq, wrong));
                    broken = true;
                }
            }
        }
        Watched { broken, counted: false }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Law {
    Right,
}

type Of<'p> = Known<'p, Laws, Measures>;

impl Invariant<Process> for Law {
    fn named(word: &str) -> Option<Self> {
        (word == words::RIGHT).then_some(Self::Right)
    }

    fn is_at_end(self) -> bool {
        false
    }

    fn holds(self, of: Of<'_>) -> bool {
        of.laws.first.is_none()
    }

    fn idle(self, of: Of<'_>) -> Option<&'static str> {
        (of.laws.judged == 0).then_some("no statement was answered")
    }

    fn measured(self, each: &[Of<'_>], _: &NodeTable) -> String {
        let wrong: u64 = each.iter().map(|of| of.laws.wrong).sum();
        match each.iter().find_map(|of| of.laws.first.as_ref()) {
            None => {
                let right = many(each.iter().map(|of| of.laws.judged).sum::<u64>(), "answer");
                let apart = |count: fn(&Laws) -> u64, words: &str| match each
                    .iter()
                    .map(|of| count(of.laws))
                    .sum::<u64>()
                {
                    0 => String::new(),
                    some => format!(", {some} {words}"),
                };
                let partial = apart(|laws| laws.partial, "said to lack rows");
                let beyond = apart(|laws| laws.beyond, "too much for one machine to judge");
                format!("{right} right{partial}{beyond}")
            }
            Some((_, first)) => format!("{}, the first: {first}", many(wrong, "wrong answer")),
        }
    }

    fn evidence(self, each: &[Of<'_>]) -> Vec<u32> {
        each.iter().filter_map(|of| of.laws.first.as_ref()).map(|(seq, _)| *seq).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::{Came, Laws, Problem, Reply, is_loose};

    #[test]
    fn what_is_too_much_for_one_machine_is_not_wrong_on_shards() {
        let came = |done: &str| Came::Done(Reply { done: done.into(), ..Reply::default() });
        let (stop, other) = (Problem::new("stopped: too many"), Problem::new("no such table"));
        let mut laws = Laws::default();
        assert_eq!(laws.compare("select", &came("SELECT 0"), Err(stop.clone())), None);
        assert!(laws.compare("select", &came("SELECT 0"), Err(other.clone())).is_some());
        // After the reference misses a write, nothing more is checked.
        assert_eq!(laws.compare("insert", &came("INSERT 0"), Err(stop)), None);
        assert_eq!(laws.compare("select", &came("SELECT 0"), Err(other)), None);
        assert_eq!((laws.judged, laws.beyond), (1, 3));
    }

    #[test]
    fn only_words_of_sql_leave_rows_open() {
        assert!(is_loose("select a from t order by a LIMIT 3"));
        assert!(is_loose("select sum(a) over(partition by b) from t"));
        assert!(is_loose("select distinct\non (a) a from t"));
        assert!(!is_loose("select distinct recovered, over_limit from covers"));
    }
}
