//! The times, counts and messages that the guided tour quotes are those of its scenarios' runs.
//!
//! A scenario's `expect` lines check its outcome, but the text around it also quotes details, such
//! as the time of an election. Those change with the engine. Each test here runs a chapter's
//! scenario, formats such details as the chapter does, and looks for them in its text.

use shardlab::LABS;
use shardlab::session::{EventView, Session};
use shardlab_testkit::{events, files, metric_millionths, run};

/// A chapter of the tour.
struct Chapter {
    markdown: String,
}

impl Chapter {
    fn read(name: &str) -> Self {
        let path = files::root().join(format!("docs/design/tour/{name}.md"));
        Self { markdown: std::fs::read_to_string(path).expect("the chapter is readable") }
    }

    /// The text of a `lab` code fence, counting from zero.
    fn scenario(&self, index: usize) -> &str {
        let mut fences = self.markdown.split("```").filter_map(|block| block.strip_prefix("lab\n"));
        fences.nth(index).expect("the chapter has this scenario")
    }

    /// Line breaks and the width of spaces are ignored.
    #[track_caller]
    fn assert_says(&self, phrase: &str) {
        let words: Vec<&str> = self.markdown.split_whitespace().collect();
        assert!(words.join(" ").contains(phrase), "the chapter should say: {phrase}");
    }

    /// Asserts that the chapter quotes a verdict of the run, from the words `start` to the end of
    /// that sentence.
    #[track_caller]
    fn assert_quotes_verdict(&self, session: &Session, start: &str) {
        let reasons: String =
            session.verdicts().iter().map(|verdict| format!("{} ", verdict.reason)).collect();
        let (_, rest) = reasons.split_once(start).expect("a verdict has these words");
        let (rest_of_sentence, _) = rest.split_once(". ").expect("the sentence ends");
        self.assert_says(&format!("{start}{rest_of_sentence}"));
    }
}

/// The time in seconds of the node's first event whose description has these words.
#[track_caller]
fn seconds_of(session: &Session, node: &str, words: &str) -> f64 {
    let is_wanted = |event: &EventView| event.node_name == node && event.text.contains(words);
    let event = events(session).into_iter().find(is_wanted).expect("the run has this event");
    event.at.0 as f64 / 1e6
}

#[test]
fn simulator() {
    let chapter = Chapter::read("simulator");
    let session = run(LABS, chapter.scenario(0));
    chapter.assert_says(&format!("all {} events", session.event_count()));

    // The chapter lists the chain of causes that ends with the reply to Ann's write.
    let trace = events(&session);
    let is_reply = |event: &&EventView| event.kind == "delivered" && event.node_name == "ann";
    let mut event = trace.iter().rfind(is_reply).expect("Ann gets a reply");
    loop {
        let cause = event.cause.expect("the chain begins with Ann's request");
        chapter.assert_says(&format!("{} {} {cause} {}", event.seq, event.at.0, event.node_name));
        if event.kind == "sent" && event.node_name == "ann" {
            break;
        }
        event = &trace[cause as usize];
    }

    let reseeded = run(LABS, &chapter.scenario(0).replace("seed     1", "seed     2"));
    chapter.assert_says(&format!("a run of {} events", reseeded.event_count()));

    let with_bug = chapter.scenario(1);
    let without_bug: Vec<&str> = with_bug.lines().filter(|line| !line.starts_with("bug")).collect();
    let session = run(LABS, &without_bug.join("\n"));
    let succeeded_ms = seconds_of(&session, "ann", "wrote x") * 1e3;
    chapter.assert_says(&format!("she succeeds at {succeeded_ms:.0} ms"));
}

#[test]
fn raft() {
    let chapter = Chapter::read("raft");
    let session = run(LABS, chapter.scenario(0));
    let appended = seconds_of(&session, "n2", "appends entry 3");
    let elected = seconds_of(&session, "n1", "becomes leader in term 2");
    let committed = seconds_of(&session, "n1", "advances its commit index to 4");
    let stepped_down = seconds_of(&session, "n2", "steps down");
    chapter.assert_says(&format!("At {appended:.3} s, n2 appends"));
    chapter.assert_says(&format!("At {elected:.3} s, n1 wins term 2"));
    chapter.assert_says(&format!("commits it as `4@2` at {committed:.3} s"));
    chapter.assert_says(&format!("At {stepped_down:.3} s it notices"));
    chapter.assert_says(&format!("Between {committed:.3} s and {stepped_down:.3} s"));

    chapter.assert_quotes_verdict(&run(LABS, chapter.scenario(1)), "n5 becomes leader");
}

#[test]
fn two_phase_commit() {
    let chapter = Chapter::read("two-phase-commit");
    let session = run(LABS, chapter.scenario(0));
    let voted_ms = seconds_of(&session, "n2", "vote yes") * 1e3;
    let in_doubt = metric_millionths(&session, "in-doubt-time") as f64 / 1e6;
    chapter.assert_says(&format!("vote yes at {voted_ms:.0} ms"));
    chapter.assert_says(&format!("locked for {in_doubt:.2} s"));

    let with_bug = chapter.scenario(1);
    chapter.assert_quotes_verdict(&run(LABS, with_bug), "transaction 1.");
    let without_bug: Vec<&str> = with_bug.lines().filter(|line| !line.starts_with("bug")).collect();
    let session = run(LABS, &without_bug.join("\n"));
    let crashed = seconds_of(&session, "gateway", "crashes");
    let stepped_in = seconds_of(&session, "gateway2", "abort");
    chapter.assert_says(&format!("the gateway crashes at {crashed:.2} s"));
    chapter.assert_says(&format!("steps in at {stepped_in:.2} s"));
}

#[test]
fn resharding() {
    let chapter = Chapter::read("resharding");
    let session = run(LABS, chapter.scenario(0));
    let [stop_copy_ms, catch_up_ms] = ["stop-copy", "catch-up"].map(|cluster| {
        metric_millionths(&session, &format!("shard-downtime({cluster})")) as f64 / 1e3
    });
    chapter.assert_says(&format!("unavailable for {stop_copy_ms:.0} ms"));
    chapter.assert_says(&format!("with catching up, for {catch_up_ms:.2} ms"));
}

#[test]
fn checkers() {
    let chapter = Chapter::read("checkers");
    chapter.assert_quotes_verdict(&run(LABS, chapter.scenario(0)), "bob read");
}
