//! A deadline that extends while the page makes progress, to tolerate slow machines.

use std::time::{Duration, Instant};

/// Must exceed the time that a worker may be starved of CPU.
const REST: Duration = Duration::from_secs(30);
/// Bounds the wait for a page that never stops changing.
const TOTAL: Duration = Duration::from_secs(240);
const LOOK: Duration = Duration::from_secs(1);

pub(super) struct Patience {
    began: Instant,
    looked: Instant,
    changed: Instant,
    state: Option<String>,
}

impl Patience {
    pub(super) fn new(now: Instant) -> Self {
        Self { began: now, looked: now, changed: now, state: None }
    }

    /// Returns the reason if the deadline has expired.
    pub(super) fn ends(
        &mut self,
        now: Instant,
        look: impl FnOnce() -> Option<String>,
    ) -> Option<String> {
        if now.duration_since(self.began) >= TOTAL {
            return Some(format!("the page still changes after {} s", TOTAL.as_secs()));
        }
        if now.duration_since(self.looked) < LOOK {
            return None;
        }
        self.looked = now;
        // No answer is no progress either: the browser may be gone.
        if let Some(state) = look().filter(|state| self.state.as_ref() != Some(state)) {
            self.state = Some(state);
            self.changed = now;
        }
        let rests = now.duration_since(self.changed) >= REST;
        rests.then(|| format!("nothing on the page has changed for {} s", REST.as_secs()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After how many seconds a wait ends for a page with that state in each second, and why.
    fn wait(state: impl Fn(u64) -> Option<String>) -> (u64, String) {
        let began = Instant::now();
        let mut patience = Patience::new(began);
        let mut seconds = (0..1_000).filter_map(|second| {
            let now = began + Duration::from_secs(second);
            patience.ends(now, || state(second)).map(|why| (second, why))
        });
        seconds.next().expect("every wait ends")
    }

    #[test]
    fn a_page_that_rests_is_given_up_and_one_that_gets_on_is_not() {
        let (after, why) = wait(|_| Some("the same".to_owned()));
        assert!(after == 31 && why.contains("nothing on the page has changed"), "{after} {why}");
        // A slow one, with a change in 20 seconds, comes to rest after 100.
        let (after, _) = wait(|second| Some((second.min(100) / 20).to_string()));
        assert_eq!(after, 130);
    }

    #[test]
    fn a_page_that_plays_for_ever_or_does_not_answer_is_given_up_too() {
        let (after, why) = wait(|second| Some(second.to_string()));
        assert!(after == 240 && why.contains("still changes"), "{after} {why}");
        assert_eq!(wait(|_| None).0, 30);
    }
}
