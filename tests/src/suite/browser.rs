//! The end-to-end part: every visit in every engine that can be had.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use serde_json::json;

use super::cargo::join;
use super::{Report, Tally};
use crate::site::Site;
use crate::tool::Toolbox;
use crate::visit::{self, OF_FINISHED, VISITS, Visit};
use crate::webdriver::{ENGINES, Engine, Window};
use crate::{page, place, say};

/// A usual screen.
const WINDOW: (u32, u32) = (1400, 900);

/// Which visits to make in which engines.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Choice {
    /// Only these engines, with commas between them.
    #[arg(long, value_delimiter = ',', value_parser = ENGINES.map(Engine::name))]
    engine: Vec<String>,
    /// Only visits whose name holds these words.
    #[arg(long, default_value = "")]
    only: String,
    /// How many times slower the processor is for the page: what a visit takes for granted shows. Only Chromium can.
    #[arg(long, default_value_t = 1)]
    slower: u32,
}

impl Choice {
    fn wants(&self, engine: Engine) -> bool {
        self.engine.is_empty() || self.engine.iter().any(|name| name == engine.name())
    }

    /// The window of a visitor with a usual screen.
    fn window(&self, engine: Engine, toolbox: &Toolbox) -> Result<Window, String> {
        let window = Window::open(engine, toolbox)?;
        window.resize(WINDOW.0, WINDOW.1).ok();
        if self.slower > 1 && engine == Engine::Chromium {
            window.devtools("Emulation.setCPUThrottlingRate", &json!({ "rate": self.slower }))?;
        }
        Ok(window)
    }
}

/// A visit with its name, as `visit` lists them.
type Planned = &'static (&'static str, visit::Make);

pub(super) fn browser(choice: &Choice) -> Result<Report, String> {
    let wanted = |(name, _): &Planned| name.contains(&choice.only);
    let visits: Vec<Planned> = VISITS.iter().filter(wanted).collect();
    let page = page::finished().map_or_else(page::quick, Ok)?;
    let (timed, others): (Vec<Planned>, _) = visits.iter().partition(|it| it.0 == visit::TIMED);
    let second_tries = &AtomicU64::new(0);
    let mut report = tours(&page, &others, &ENGINES, choice, second_tries)?;
    for engine in ENGINES.into_iter().filter(|_| !timed.is_empty()) {
        report = join([report, tours(&page, &timed, &[engine], choice, second_tries)?]);
    }
    Ok(report)
}

/// Builds the page for visitors, weighs it, and visits it where hosts and links are bad.
pub(super) fn released(choice: &Choice) -> Result<Report, String> {
    page::build(None)?;
    let built = Report { tally: Tally::passed(), ..Report::default() };
    let visits = OF_FINISHED.iter().filter(|(name, _)| name.contains(&choice.only));
    let visits: Vec<Planned> = visits.collect();
    Ok(join([built, tours(&page::release()?, &visits, &ENGINES, choice, &AtomicU64::new(0))?]))
}

/// The visits in those of these engines that are wanted and can be had. The engines go side by side, so that no core is idle.
fn tours(
    dist: &Path,
    visits: &[Planned],
    engines: &[Engine],
    choice: &Choice,
    second_tries: &AtomicU64,
) -> Result<Report, String> {
    let toolbox = &Toolbox::open()?;
    std::thread::scope(|scope| {
        let (mut report, mut tours) = (Report::default(), Vec::new());
        // Windows are opened one after the other, as an engine may have to be installed first.
        for engine in engines.iter().copied().filter(|engine| choice.wants(*engine)) {
            match choice.window(engine, toolbox) {
                Ok(window) => {
                    let site = Site::open(dist)?;
                    let go = move || tour(window, &site, visits, toolbox, choice, second_tries);
                    tours.push(scope.spawn(go));
                }
                Err(problem) => {
                    let count = visits.len() as u64;
                    report.tally.skipped += count;
                    let engine = engine.name();
                    report.remarks.push(format!("skipped {count} in {engine}: {problem}"));
                }
            }
        }
        for tour in tours {
            report = join([report, tour.join().map_err(|_| "a visit has panicked")?]);
        }
        Ok(report)
    })
}

/// How many visits of a part may need a second try. WebKit now and then loses a page before it lives, or
/// hangs with its window: it answers nothing more, or it answers and draws no frame any more.
const SECOND_TRIES: u64 = 3;

/// An engine that draws no frame for so long, while the timers of its page run, has stopped.
const STOPPED: Duration = Duration::from_secs(10);

/// Visits in one engine, one line each. A visit whose page never came to life, or whose engine has stopped
/// to draw, is made once more in a new window, aloud; a visit that had its page in an engine that draws never
/// is.
fn tour(
    mut window: Window,
    site: &Site,
    visits: &[Planned],
    toolbox: &Toolbox,
    choice: &Choice,
    second_tries: &AtomicU64,
) -> Report {
    let (engine, mut report) = (window.engine, Report::default());
    for (name, make) in visits {
        let begun = Instant::now();
        let mut go = |remarks: &mut Vec<String>| {
            let mut visit = Visit::new(&window, site.address(), toolbox);
            let mut result = make(&mut visit);
            remarks.append(&mut visit.remarks);
            let mut alive = visit.alive;
            if let Err(problem) = &mut result {
                if alive && !window.draws(STOPPED) {
                    alive = false;
                    problem.push_str("; the engine does not draw any more");
                }
                *problem = format!("{} {name}: {problem}\n{}", engine.name(), story(&window, name));
                if let Ok(fresh) = choice.window(engine, toolbox) {
                    window = fresh;
                }
            }
            (result, alive)
        };
        let (mut remarks, mut how) = (Vec::new(), "ok");
        let (mut result, alive) = go(&mut remarks);
        if let Err(problem) = &result
            && !alive
            && second_tries.fetch_add(1, Ordering::Relaxed) < SECOND_TRIES
        {
            report.output.push_str(problem);
            remarks = vec![format!("tried again in a new window, as it failed: {problem}")];
            (result, _) = go(&mut remarks);
            how = "ok at the second try";
        }
        let took = say::duration(begun.elapsed());
        report.remarks.extend(remarks.iter().map(|it| format!("{} {name}: {it}", engine.name())));
        match result {
            Ok(()) => {
                println!("  {} {name} … {how} in {took}", engine.name());
                report.tally = report.tally + Tally::passed();
            }
            Err(problem) => {
                println!("  {} {name} … FAILED in {took}", engine.name());
                report.tally = report.tally + Tally::failed();
                report.output.push_str(&problem);
            }
        }
    }
    report
}

/// What a failed visit leaves behind: a picture, the address, the console.
fn story(window: &Window, name: &str) -> String {
    let file = place::scratch().join("failed");
    let file = file.join(format!("{}-{}.png", window.engine.name(), name.replace(' ', "-")));
    let picture = match window.picture(&file) {
        Ok(()) => format!("  picture: {}\n", file.display()),
        Err(problem) => format!("  no picture: {problem}\n"),
    };
    let address = window.address().unwrap_or_default();
    let console = window.console().into_iter().map(|line| format!("  console {line}\n"));
    format!("{picture}  address: {address}\n{}", console.collect::<String>())
}
