//! Long work away from the page: a worker that loads the same engine and runs many seeds.

use crate::player::fact::MetricFact;
use crate::player::fact::source::Files;
use serde::Deserialize;
use shardlab_view::prelude::*;
use std::rc::Rc;
use wasm_bindgen::prelude::Closure;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::{MessageEvent, Worker, WorkerOptions, WorkerType};

/// What became of one seed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct SeedReport {
    /// The seed.
    pub seed: u64,
    /// Whether every expectation held.
    pub holds: bool,
    /// The expectations that did not, with what was measured.
    #[serde(default)]
    pub failed: Vec<String>,
    /// The same expectations, as the text has them.
    #[serde(default)]
    pub broken: Vec<String>,
    /// How many expectations were not decided.
    #[serde(default)]
    pub undecided: u32,
    /// The expectations about laws that nothing put to the test.
    #[serde(default)]
    pub untested: Vec<String>,
    /// That the run was cut before its end, in words.
    #[serde(default)]
    pub truncated: Option<String>,
    /// What was not understood of the text.
    #[serde(default)]
    pub diagnostics: Vec<Mistake>,
}

/// Something that was not understood of a text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct Mistake {
    /// What is wrong, in a sentence.
    pub message: String,
    /// True for a hint that keeps nothing from running.
    #[serde(default)]
    pub mild: bool,
}

/// What a worker says.
#[derive(Clone, Debug, Default, Deserialize)]
struct Said {
    #[serde(default)]
    ready: bool,
    #[serde(default)]
    seeds: Vec<SeedReport>,
    #[serde(default)]
    end: bool,
    error: Option<String>,
}

/// A sweep, as far as it has come.
#[derive(Clone, Copy)]
pub struct Sweep {
    /// Seeds that have been run.
    pub seeds: RwSignal<Vec<SeedReport>>,
    /// The text that is run with each of them.
    pub text: RwSignal<String>,
    /// The files that it reads keys from.
    pub files: StoredValue<Rc<Files>, LocalStorage>,
    /// Whether all of them have been run.
    pub ended: RwSignal<bool>,
    /// How many there will be.
    pub total: RwSignal<u64>,
    /// Whether it is running.
    pub running: RwSignal<bool>,
    /// What went wrong, if something did.
    pub error: RwSignal<Option<String>>,
    worker: StoredValue<Option<Worker>, LocalStorage>,
    job: StoredValue<u32>,
}

impl Default for Sweep {
    fn default() -> Self {
        Self {
            seeds: RwSignal::new(Vec::new()),
            text: RwSignal::new(String::new()),
            files: StoredValue::new_local(Rc::default()),
            ended: RwSignal::new(false),
            total: RwSignal::new(0),
            running: RwSignal::new(false),
            error: RwSignal::new(None),
            worker: StoredValue::new_local(None),
            job: StoredValue::new(0),
        }
    }
}

impl Sweep {
    /// Runs `text` with the seeds from `from` up to but not including `to`.
    pub fn start(self, text: String, files: Rc<Files>, from: u64, to: u64) {
        self.cancel();
        self.seeds.set(Vec::new());
        self.text.set(text.clone());
        self.ended.set(false);
        self.total.set(to.saturating_sub(from));
        self.error.set(None);
        let hired = hire_with(&files);
        self.files.set_value(files);
        let Some((worker, load)) = hired else {
            self.error.set(Some(
                "This browser gives no worker, so many seeds cannot be run here.".to_owned(),
            ));
            return;
        };
        self.running.set(true);
        self.job.update_value(|job| *job += 1);
        let job = self.job.get_value();
        let asked = worker.clone();
        let heard = Closure::<dyn FnMut(MessageEvent)>::new(move |event: MessageEvent| {
            if self.job.try_get_value() != Some(job) {
                return;
            }
            let Ok(said) = serde_wasm_bindgen::from_value::<Said>(event.data()) else {
                self.error.set(Some(
                    "The worker answered in words that this page does not know.".to_owned(),
                ));
                return;
            };
            if said.ready {
                let _ = asked.post_message(&object(&[
                    ("job", job.into()),
                    ("text", JsValue::from_str(&text)),
                    ("from", JsValue::from_f64(from as f64)),
                    ("to", JsValue::from_f64(to as f64)),
                ]));
            }
            if !said.seeds.is_empty() {
                self.seeds.update(|seeds| seeds.extend(said.seeds));
            }
            if let Some(error) = said.error {
                self.error.set(Some(error));
                self.running.set(false);
            }
            if said.end {
                self.running.set(false);
                self.ended.set(true);
            }
        });
        worker.set_onmessage(Some(heard.as_ref().unchecked_ref()));
        // The worker calls it for as long as it lives.
        heard.forget();
        let failed = Closure::<dyn FnMut(JsValue)>::new(move |_| {
            self.error.set(Some("The worker could not be started.".to_owned()));
            self.running.set(false);
        });
        worker.set_onerror(Some(failed.as_ref().unchecked_ref()));
        failed.forget();
        let _ = worker.post_message(&load);
        self.worker.set_value(Some(worker));
    }

    /// Stops at once; what has been found stays.
    pub fn cancel(self) {
        self.running.set(false);
        self.job.update_value(|job| *job += 1);
        self.worker.update_value(|worker| {
            if let Some(worker) = worker.take() {
                worker.terminate();
            }
        });
    }
}

/// A text of a family, run to its end.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Member {
    /// What is its own.
    pub value: String,
    /// The same as a number, if it is one.
    pub amount: Option<f64>,
    /// The text.
    pub text: String,
    /// What was measured: a name, the number, and how it reads.
    pub figures: Vec<(String, f64, String)>,
}

impl Member {
    fn read(said: &js_sys::Array) -> Self {
        let words = |list: &js_sys::Array, at| list.get(at).as_string().unwrap_or_default();
        let figure = |figure: JsValue| {
            let figure = js_sys::Array::from(&figure);
            (words(&figure, 0), figure.get(1).as_f64().unwrap_or(0.0), words(&figure, 2))
        };
        Self {
            value: words(said, 0),
            amount: said.get(1).as_f64().filter(|amount| amount.is_finite()),
            text: words(said, 2),
            figures: js_sys::Array::from(&said.get(3)).iter().map(figure).collect(),
        }
    }

    /// A figure of a party: it has the party's name where there are several.
    #[must_use]
    pub fn figure(&self, word: &str, party: &str) -> Option<&(String, f64, String)> {
        let name = MetricFact::named(word, Some(party));
        self.figures.iter().find(|figure| figure.0 == name || figure.0 == word)
    }
}

/// A family of texts, as far as it has been run in a worker.
#[derive(Clone, Copy)]
pub struct Family {
    /// Those that have come to their end.
    pub members: RwSignal<Vec<Member>>,
    /// How many there will be; zero if none was asked for.
    pub total: RwSignal<u32>,
    /// What went wrong, if something did.
    pub error: RwSignal<Option<String>>,
    worker: StoredValue<Option<Worker>, LocalStorage>,
}

impl Default for Family {
    fn default() -> Self {
        Self {
            members: RwSignal::new(Vec::new()),
            total: RwSignal::new(0),
            error: RwSignal::new(None),
            worker: StoredValue::new_local(None),
        }
    }
}

impl Family {
    /// Runs what varies in a text, or so many seeds of it.
    pub fn start(self, text: &str, files: &Files, seeds: u32) {
        self.cancel();
        self.members.set(Vec::new());
        self.total.set(0);
        self.error.set(None);
        let Some((worker, load)) = hire_with(files) else {
            self.error.set(Some(
                "This browser gives no worker, so nothing can be run in a worker.".to_owned(),
            ));
            return;
        };
        let task = object(&[("text", text.into()), ("seeds", seeds.into())]);
        let asked = worker.clone();
        let heard = Closure::<dyn FnMut(MessageEvent)>::new(move |event: MessageEvent| {
            let said = event.data();
            let field = |name| field(&said, name);
            if field("ready").is_truthy() {
                let _ = asked.post_message(&object(&[("job", 1.into()), ("family", task.clone())]));
            }
            if let Some(total) = field("total").as_f64() {
                self.total.set(total as u32);
            }
            if let Ok(member) = field("member").dyn_into::<js_sys::Array>() {
                self.members.update(|members| members.push(Member::read(&member)));
            }
            if let Some(error) = field("error").as_string() {
                self.error.set(Some(error));
                self.cancel();
            } else if field("end").is_truthy() {
                self.cancel();
            }
        });
        worker.set_onmessage(Some(heard.as_ref().unchecked_ref()));
        // The worker calls it for as long as it lives.
        heard.forget();
        let _ = worker.post_message(&load);
        self.worker.set_value(Some(worker));
    }

    /// Stops at once; what has come to its end stays.
    pub fn cancel(self) {
        self.worker.try_update_value(|worker| {
            if let Some(worker) = worker.take() {
                worker.set_onmessage(None);
                worker.terminate();
            }
        });
    }

    /// How many are still to come.
    #[must_use]
    pub fn left(self) -> u32 {
        self.total.get().saturating_sub(self.members.with(Vec::len) as u32)
    }
}

/// The same as [`hire`], for a run that may read its keys from files.
pub(crate) fn hire_with(files: &Files) -> Option<(Worker, JsValue)> {
    let (worker, load) = hire()?;
    let pair = |(name, bytes): (&String, &Rc<[u8]>)| {
        js_sys::Array::of2(&name.into(), &js_sys::Uint8Array::from(&bytes[..]))
    };
    let pairs: js_sys::Array = files.iter().map(pair).collect();
    js_sys::Reflect::set(&field(&load, "load"), &"files".into(), &pairs).ok()?;
    Some((worker, load))
}

/// A worker, and the message that makes it load the very files that this page has loaded.
pub(crate) fn hire() -> Option<(Worker, JsValue)> {
    let engine = document().query_selector("link[rel=engine]").ok()??;
    let named = |name: &str| engine.get_attribute(name);
    let options = WorkerOptions::new();
    options.set_type(WorkerType::Module);
    let worker = Worker::new_with_options(&named("data-worker")?, &options).ok()?;
    let load = object(&[("module", named("data-module")?.into()), ("wasm", named("href")?.into())]);
    Some((worker, object(&[("load", load)])))
}

/// A field of what a worker says.
pub(crate) fn field(said: &JsValue, name: &str) -> JsValue {
    js_sys::Reflect::get(said, &JsValue::from_str(name)).unwrap_or_default()
}

pub(crate) fn object(fields: &[(&str, JsValue)]) -> JsValue {
    let object = js_sys::Object::new();
    for (name, value) in fields {
        // Setting a field of a plain object cannot fail.
        let _ = js_sys::Reflect::set(&object, &JsValue::from_str(name), value);
    }
    object.into()
}
