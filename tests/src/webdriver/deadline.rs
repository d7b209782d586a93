//! A deadline that extends while the page makes progress, to tolerate slow machines.

use std::time::{Duration, Instant};

/// Must exceed the time that a worker may be starved of CPU.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Bounds the wait for a page that never stops changing.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(240);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Decides when to give up a wait. A *fingerprint* summarizes the page's state, so a change of it
/// shows progress.
pub(super) struct ProgressDeadline {
    started: Instant,
    last_poll: Instant,
    last_change: Instant,
    last_fingerprint: Option<String>,
}

impl ProgressDeadline {
    pub(super) fn new(now: Instant) -> Self {
        Self { started: now, last_poll: now, last_change: now, last_fingerprint: None }
    }

    /// Returns the reason if the deadline has expired. `fingerprint` summarizes the page's current
    /// state, or returns `None` if the page does not respond.
    pub(super) fn check_expired(
        &mut self,
        now: Instant,
        fingerprint: impl FnOnce() -> Option<String>,
    ) -> Option<String> {
        if now.duration_since(self.started) >= TOTAL_TIMEOUT {
            return Some(format!("the page still changes after {} s", TOTAL_TIMEOUT.as_secs()));
        }
        if now.duration_since(self.last_poll) < POLL_INTERVAL {
            return None;
        }
        self.last_poll = now;
        // An unresponsive page counts as idle: the browser may have crashed.
        if let Some(state) =
            fingerprint().filter(|state| self.last_fingerprint.as_ref() != Some(state))
        {
            self.last_fingerprint = Some(state);
            self.last_change = now;
        }
        let idle = now.duration_since(self.last_change) >= IDLE_TIMEOUT;
        idle.then(|| format!("nothing on the page has changed for {} s", IDLE_TIMEOUT.as_secs()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second at which a deadline expired, and the reason.
    struct Expiry {
        expired_at: u64,
        reason: String,
    }

    /// Simulates a wait, given each second's fingerprint. Returns the expiry second and reason.
    fn wait(state: impl Fn(u64) -> Option<String>) -> Expiry {
        let started = Instant::now();
        let mut deadline = ProgressDeadline::new(started);
        let mut seconds = (0..1_000).filter_map(|second| {
            let now = started + Duration::from_secs(second);
            deadline
                .check_expired(now, || state(second))
                .map(|reason| Expiry { expired_at: second, reason })
        });
        seconds.next().expect("every wait ends")
    }

    #[test]
    fn progress_extends_idle_timeout() {
        let Expiry { expired_at, reason } = wait(|_| Some("the same".to_owned()));
        assert!(
            expired_at == 31 && reason.contains("nothing on the page has changed"),
            "{expired_at} {reason}"
        );
        // A page that changes every 20 s until second 100.
        let Expiry { expired_at, .. } = wait(|second| Some((second.min(100) / 20).to_string()));
        assert_eq!(expired_at, 130);
    }

    #[test]
    fn busy_and_unresponsive_pages_time_out() {
        let Expiry { expired_at, reason } = wait(|second| Some(second.to_string()));
        assert!(expired_at == 240 && reason.contains("still changes"), "{expired_at} {reason}");
        assert_eq!(wait(|_| None).expired_at, 30);
    }
}
