//! Runs end-to-end flows, with one thread per browser window.
//!
//! A flow is a named test that drives the page as a user would.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use serde_json::json;

use super::loading::ensure_no_blocked_styles;
use super::report::Report;
use super::{EXCLUSIVE_FLOW, Flow, MAIN_FLOWS, OTHER_FLOWS, TestContext};
use crate::paths;
use crate::static_server::StaticServer;
use crate::webdriver::{Engine, Window};

/// Total retries allowed across all flows. A flow is retried once, and only if the browser hung.
const MAX_RETRIES: u64 = 3;
/// A page keeps only one core busy, so a single browser engine gets this many windows.
const MIN_WINDOWS: usize = 2;
/// A browser that runs timers but renders no frame for this long has hung.
const FRAME_TIMEOUT: Duration = Duration::from_secs(10);

/// Selects flows and browsers.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Directory of the built page.
    dist: PathBuf,
    /// Browsers to use.
    #[arg(long, value_delimiter = ',', default_value = "chromium")]
    engine: Vec<Engine>,
    /// Run only the main flows, as CI does.
    #[arg(long)]
    main: bool,
    /// Run only flows whose name contains this text. Repeatable.
    #[arg(long, default_value = "")]
    only: Vec<String>,
    /// Run only the flows of this module, and retry none: a retry for each module would add up
    /// to enough to hide a page that often fails to start.
    #[arg(long)]
    module: Option<String>,
    /// Throttle Chromium's CPU by this factor.
    #[arg(long, default_value_t = 1)]
    slower: u32,
}

/// The modules that contain flows.
pub fn modules() -> BTreeSet<&'static str> {
    MAIN_FLOWS.iter().chain(OTHER_FLOWS).map(|(name, _)| module_of(name)).collect()
}

fn module_of(flow_name: &str) -> &str {
    flow_name.split_once("::").map_or(flow_name, |(module, _)| module)
}

/// Returns whether all selected flows passed.
pub fn run(options: &Options) -> Result<bool, String> {
    if !options.dist.join("index.html").is_file() {
        return Err(format!("no index.html in {}", options.dist.display()));
    }
    let (exclusive, concurrent): (Vec<Flow>, Vec<Flow>) = MAIN_FLOWS
        .iter()
        .chain(if options.main { &[] } else { OTHER_FLOWS })
        .filter(|(name, _)| options.only.iter().any(|text| name.contains(text)))
        .filter(|(name, _)| options.module.as_ref().is_none_or(|module| module == module_of(name)))
        .partition(|(name, _)| *name == EXCLUSIVE_FLOW);
    if exclusive.is_empty() && concurrent.is_empty() {
        return Err(format!("no flow matches {:?}", options.only));
    }
    let runner = Runner { options, report: Report::default(), retries: AtomicU64::new(0) };
    let queues =
        Vec::from_iter(options.engine.iter().map(|engine| Queue::new(*engine, &concurrent)));
    std::thread::scope(|scope| {
        for queue in queues.iter().cycle().take(queues.len().max(MIN_WINDOWS)) {
            scope.spawn(|| runner.run_flows(queue));
        }
    });
    // The exclusive flow counts frames, so no other browser may run at the same time.
    for engine in &options.engine {
        runner.run_flows(&Queue::new(*engine, &exclusive));
    }
    Ok(runner.report.finish())
}

/// The flows that remain for one browser engine. Several windows can take flows from one queue.
struct Queue<'a> {
    engine: Engine,
    flows: &'a [Flow],
    next_index: AtomicUsize,
}

impl<'a> Queue<'a> {
    fn new(engine: Engine, flows: &'a [Flow]) -> Self {
        Self { engine, flows, next_index: AtomicUsize::new(0) }
    }

    fn pop(&self) -> Option<Flow> {
        self.flows.get(self.next_index.fetch_add(1, Ordering::Relaxed)).copied()
    }
}

/// A browser window, and the server from which it loads the page.
struct ServedWindow {
    window: Window,
    server: StaticServer,
}

struct Runner<'a> {
    options: &'a Options,
    report: Report,
    retries: AtomicU64,
}

impl Runner<'_> {
    fn run_flows(&self, queue: &Queue<'_>) {
        let engine = queue.engine;
        let mut reusable_window_and_server = None;
        while let Some((name, flow)) = queue.pop() {
            let name = format!("{}: {name}", engine.name());
            self.report.skippable_test(&name, || {
                let mut retried = false;
                loop {
                    // A failed flow may leave any state behind, so its window is not reused.
                    let ServedWindow { window, server } =
                        reusable_window_and_server.take().map_or_else(|| self.open(engine), Ok)?;
                    let mut ctx = TestContext::new(&window, &self.options.dist, server.address());
                    let result = flow(&mut ctx).and_then(|()| ensure_no_blocked_styles(&window));
                    ctx.notes.iter().for_each(|remark| println!("note: {name}: {remark}"));
                    let Err(error) = result else {
                        let outcome = ctx.outcome();
                        reusable_window_and_server = Some(ServedWindow { window, server });
                        return Ok(outcome);
                    };
                    let hung = !ctx.page_started || !window.is_rendering(FRAME_TIMEOUT);
                    let error = format!("{error}\n{}", diagnostics(&window, &name));
                    if !hung
                        || retried
                        || self.options.module.is_some()
                        || self.retries.fetch_add(1, Ordering::Relaxed) >= MAX_RETRIES
                    {
                        return Err(error);
                    }
                    println!("note: {name}: retrying, the page did not start or render: {error}");
                    retried = true;
                }
            });
        }
    }

    /// Starts a browser, and a server for the built page.
    fn open(&self, engine: Engine) -> Result<ServedWindow, String> {
        let window = Window::open(engine)?;
        window.resize(1400, 900).ok();
        let rate = self.options.slower;
        if rate > 1 && engine == Engine::Chromium {
            window.devtools("Emulation.setCPUThrottlingRate", &json!({ "rate": rate }))?;
        }
        Ok(ServedWindow { window, server: StaticServer::open(&self.options.dist)? })
    }
}

/// Saves a screenshot and describes the window's URL and console.
fn diagnostics(window: &Window, name: &str) -> String {
    let stem = name.replace(|character: char| !character.is_alphanumeric(), "-");
    let file = paths::scratch().join(format!("failed/{stem}.png"));
    // The screenshot's path, or the error that prevented saving it.
    let screenshot = window.screenshot(&file).err().unwrap_or_else(|| file.display().to_string());
    let url = window.address().unwrap_or_default();
    let messages = window.console().unwrap_or_default();
    let console: String = messages.iter().map(|line| format!("\n  {line}")).collect();
    format!("  screenshot: {screenshot}\n  url: {url}{console}")
}
