//! Prints how the memory of a long run grows, driving its session as the page does.
//!
//! For example, `cargo run -p shardlab --example memory -- bank.lab 0.5 10 60` reports on a
//! scenario with `end never` after 30 seconds, ten minutes and an hour of simulated time.
#![allow(clippy::disallowed_types, reason = "the wall time is only printed")]

use std::alloc::System;
use std::error::Error;
use std::time::Instant;
use std::{env, fs};

use cap::Cap;
use shardlab::LABS;
use shardlab::base::{Duration, Time};
use shardlab::session::{Limits, MemoryBudget, Session};

#[global_allocator]
static ALLOCATOR: Cap<System> = Cap::new(System, usize::MAX);

/// The page simulates in short slices of events, between which it draws a frame.
const EVENTS_PER_SLICE: u32 = 2_000;
/// The distance of the backward seek that is timed at the end.
const REWIND: Duration = Duration::seconds(5);

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let text = fs::read_to_string(arguments.next().ok_or("usage: memory FILE MINUTE...")?)?;
    let minutes: Vec<f64> = arguments.map(|minute| minute.parse()).collect::<Result<_, _>>()?;

    let started = Instant::now();
    let mut session = open(&text);
    println!("  minute   wall s       events   heap MB  checkpoints  cached events");
    for minute in minutes {
        seek(&mut session, Time((minute * 60e6) as u64));
        println!(
            "{:8.2} {:8.1} {:12} {:9.2} {:12} {:14}",
            session.now().0 as f64 / 60e6,
            started.elapsed().as_secs_f64(),
            session.event_count(),
            heap_megabytes(),
            session.timeline().checkpoints().len(),
            session.timeline().cached_event_count()
        );
    }
    print_results(&session);

    let (started, target) = (Instant::now(), Time(session.now().0.saturating_sub(REWIND.0)));
    seek(&mut session, target);
    println!("seeking back to {target} took {:.1?}", started.elapsed());

    // The frontier is the run's most advanced state. Dropping the rest of the session shows how
    // much memory is not owed to checkpoints or to the trace cache.
    let frontier = session.timeline().frontier().clone();
    drop(session);
    println!("the frontier at {} alone holds {:.2} MB", frontier.now(), heap_megabytes());
    // A heap profiler then reports exactly the frontier as leaked.
    std::mem::forget(frontier);
    Ok(())
}

fn open(text: &str) -> Session {
    let memory = Some(MemoryBudget {
        bytes_in_use: || ALLOCATOR.allocated(),
        checkpoint_bytes: 80_000_000,
        // The growth beyond the point at which the page would pause is of interest too.
        total_bytes: usize::MAX,
    });
    let limits = Limits { memory, ..Limits::INTERACTIVE };
    let mut session = Session::open_incremental(LABS, text).with_limits(limits);
    session.request_history_check();
    session
}

fn seek(session: &mut Session, target: Time) {
    session.seek(target);
    while !session.compute(EVENTS_PER_SLICE) {}
}

fn print_results(session: &Session) {
    for diagnostic in session.diagnostics() {
        println!("{}", diagnostic.message);
    }
    if let Some(truncation) = session.truncation() {
        println!("{}", truncation.message());
    }
    for verdict in session.provisional_verdicts() {
        println!("{:?} {}: {}", verdict.outcome(), verdict.text, verdict.reason);
    }
}

fn heap_megabytes() -> f64 {
    ALLOCATOR.allocated() as f64 / 1e6
}
