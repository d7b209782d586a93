//! A minimal blocking WebDriver client.

mod deadline;
mod engine;
mod key;
mod process;
mod wire;

use std::path::Path;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use ureq::Agent;
use wire::{agent, await_driver, call};

use crate::paths;
use deadline::ProgressDeadline;

pub use xtask::browser::Engine;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(180);

/// Short, because diagnostics are requested from windows that may have hung.
const DIAGNOSTIC_TIMEOUT: Duration = Duration::from_secs(20);

/// URL, load progress and an FNV-1a hash of the DOM.
const PAGE_FINGERPRINT: &str = "let hash = 0x811c9dc5;
    for (const letter of document.documentElement?.outerHTML ?? '')
        hash = Math.imul(hash ^ letter.codePointAt(0), 0x01000193);
    const loaded = performance.getEntriesByType('resource').length;
    return [location.href, document.readyState, loaded, hash].join(' ');";

/// Scrolls an element into view and checks that it stays in place for two frames. If the browser
/// renders no frames, 100 ms count as one.
const IS_STABLE: &str =
    "document.querySelector(arguments[0])?.scrollIntoView({ block: 'nearest', inline: 'nearest' });
    const frame = () => new Promise(resolve => { requestAnimationFrame(resolve); setTimeout(resolve, 100); });
    const bounds = () => {
        const box = document.querySelector(arguments[0])?.getBoundingClientRect();
        return box && [box.x, box.y, box.width, box.height].join(' ');
    };
    const before = bounds();
    await frame();
    await frame();
    return before !== undefined && before === bounds();";

/// Opens the menu that hides an element. Some controls fold into a menu depending on the width of
/// the stage, which differs between browsers.
const OPEN_ENCLOSING_MENU: &str =
    "const list = document.querySelector(arguments[0])?.closest('.menu-list');
    if (list && !list.checkVisibility()) list.parentElement.querySelector('button').click();";

/// Scrolls an element into view and returns its centre in the viewport, or null if it is missing.
const CENTER: &str = "const element = document.querySelector(arguments[0]);
    if (!element) return null;
    element.scrollIntoView({ block: 'nearest', inline: 'nearest' });
    const { x, y, width, height } = element.getBoundingClientRect();
    return { x: Math.round(x + width / 2), y: Math.round(y + height / 2) };";

const SCROLL_TO_CENTER: &str =
    "document.querySelector(arguments[0])?.scrollIntoView({ block: 'center' })";

/// Records whether the next click reaches an element. Drivers report success even if a layout
/// shift has moved it away, which is common in WebKit because it has no scroll anchoring.
const TRACK_CLICK: &str = "const intended = document.querySelector(arguments[0]);
    window.pressMissed = intended !== null;
    const id = window.pressId = (window.pressId || 0) + 1;
    const onEvent = event => {
        const { type, target } = event;
        if (id !== window.pressId) return;
        const hit = intended.contains(target) || target.localName === 'select' && target.contains(intended);
        if (type !== 'mouseup') window.pressMissed &&= !hit;
        // A button that moves between press and release is not activated.
        else if (!hit && intended.isConnected && intended.matches('button, a, summary')) window.pressMissed = true;
        // A stray click must not activate the control that has moved under the pointer.
        if (type === 'click' && window.pressMissed) {
            event.preventDefault();
            event.stopPropagation();
        }
    };
    for (const kind of ['pointerdown', 'mousedown', 'mouseup', 'click', 'change'])
        addEventListener(kind, onEvent, { capture: true });";

/// Whether the tracked click missed, after a grace period. False after navigation.
const CLICK_MISSED: &str = "for (let poll = 0; poll < 20 && window.pressMissed; poll++)
        await new Promise(resolve => setTimeout(resolve, 50));
    // Disarms the listeners of TRACK_CLICK, which act only while their ID is current.
    window.pressId++;
    return window.pressMissed === true;";

/// The JSON key under which the W3C WebDriver protocol passes an element's ID.
const ELEMENT_ID_KEY: &str = "element-6066-11e4-a52e-4f735466cecf";

/// A position in CSS pixels from the top left corner of the viewport.
#[derive(Clone, Copy, Debug)]
pub struct ViewportPoint {
    pub x: f64,
    pub y: f64,
}

/// A browser session. Dropping it closes the browser and its driver.
#[derive(Debug)]
pub struct Window {
    /// The browser engine, such as Chromium or WebKit.
    pub engine: Engine,
    agent: Agent,
    session_url: String,
    _driver: engine::Driver,
}

/// A WebDriver element ID.
#[derive(Debug, Clone)]
pub struct Element(String);

impl Window {
    /// Starts the engine and opens one empty window.
    pub fn open(engine: Engine) -> Result<Self, String> {
        let engine::StartedDriver { mut driver, capabilities } = engine::start(engine)?;
        // The HTTP client waits longer than the driver, so that the driver reports a timeout first.
        let agent = agent(COMMAND_TIMEOUT + Duration::from_secs(20));
        let address = driver.address();
        await_driver(&agent, &address, || driver.is_running())?;
        let body = json!({ "capabilities": { "alwaysMatch": capabilities } });
        let response = call(&agent, "POST", &format!("{address}/session"), &body)?;
        let id = response["sessionId"].as_str().ok_or("the driver opened no session")?;
        let session_url = format!("{address}/session/{id}");
        let window = Self { engine, agent, session_url, _driver: driver };
        let limit = COMMAND_TIMEOUT.as_millis() as u64;
        let limits = json!({ "script": limit, "pageLoad": limit, "implicit": 0 });
        window.post("/timeouts", &limits)?;
        Ok(window)
    }

    /// Goes to an address and waits until the document has loaded.
    pub fn navigate(&self, address: &str) -> Result<(), String> {
        self.post("/url", &json!({ "url": address })).map(drop)
    }

    pub fn address(&self) -> Result<String, String> {
        Ok(self.get("/url")?.as_str().unwrap_or_default().to_owned())
    }

    pub fn reload(&self) -> Result<(), String> {
        self.post("/refresh", &json!({})).map(drop)
    }

    /// Goes one step back in the history.
    pub fn back(&self) -> Result<(), String> {
        self.post("/back", &json!({})).map(drop)
    }

    pub fn resize(&self, width: u32, height: u32) -> Result<(), String> {
        self.post("/window/rect", &json!({ "width": width, "height": height })).map(drop)
    }

    /// Gives the page exactly this width and height, whatever the toolbars take. Chromium only.
    pub fn set_viewport(&self, [width, height]: [u32; 2]) -> Result<(), String> {
        let metrics =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.devtools("Emulation.setDeviceMetricsOverride", &metrics).map(drop)
    }

    /// Runs a function body in the page. Retries on JavaScript errors, as an element may not exist
    /// yet.
    pub fn run(&self, script: &str, arguments: &[Value]) -> Result<Value, String> {
        let is_script_error = |error: &String| error.contains("javascript error");
        match self.run_once(script, arguments) {
            Err(error) if is_script_error(&error) => {
                self.wait("the script to succeed", || self.run_once(script, arguments).map(Some))
            }
            response => response,
        }
    }

    fn run_once(&self, script: &str, arguments: &[Value]) -> Result<Value, String> {
        self.post("/execute/sync", &json!({ "script": script, "args": arguments }))
    }

    /// Runs the body of an async function in the page and waits for what it returns.
    pub fn run_async(&self, script: &str, arguments: &[Value]) -> Result<Value, String> {
        let wrapped = format!(
            "const done = arguments[arguments.length - 1];
             (async function() {{ {script} }}).apply(null, arguments)
               .then(value => done({{ value }}), error => done({{ error: String(error) }}));"
        );
        let body = json!({ "script": wrapped, "args": arguments });
        let response = self.post("/execute/async", &body)?;
        match response["error"].as_str() {
            Some(error) => Err(error.to_owned()),
            None => Ok(response["value"].clone()),
        }
    }

    /// Returns the elements that match `selector`, without waiting.
    pub fn find_all(&self, selector: &str) -> Result<Vec<Element>, String> {
        let body = json!({ "using": "css selector", "value": selector });
        let found = self.post("/elements", &body)?;
        let ids =
            found.as_array().into_iter().flatten().filter_map(|item| item[ELEMENT_ID_KEY].as_str());
        Ok(ids.map(|id| Element(id.to_owned())).collect())
    }

    /// Waits for the first element that matches `selector`.
    pub fn find(&self, selector: &str) -> Result<Element, String> {
        self.wait(&format!("an element {selector}"), || {
            Ok(self.find_all(selector)?.into_iter().next())
        })
    }

    /// Clicks on the first element that matches `selector`.
    pub fn click(&self, selector: &str) -> Result<(), String> {
        self.wait(&format!("a click on {selector}"), || {
            let Some(Element(id)) = self.find_all(selector)?.into_iter().next() else {
                return Ok(None);
            };
            self.run_once(OPEN_ENCLOSING_MENU, &[selector.into()])?;
            // Drivers locate first and click later, so they silently miss a moving element.
            if !self.run_async(IS_STABLE, &[selector.into()]).is_ok_and(|stable| stable == true) {
                return Ok(None);
            }
            self.run_once(TRACK_CLICK, &[selector.into()])?;
            if self.post(&format!("/element/{id}/click"), &json!({})).is_err() {
                // The element may be obscured; centre it and retry.
                self.run_once(SCROLL_TO_CENTER, &[selector.into()])?;
                return Ok(None);
            }
            let missed = self.run_async(CLICK_MISSED, &[]).is_ok_and(|missed| missed == true);
            Ok((!missed).then_some(()))
        })?;
        Ok(())
    }

    /// The visible text of an element.
    pub fn text(&self, element: &Element) -> Result<String, String> {
        let text = self.get(&format!("/element/{}/text", element.0))?;
        Ok(text.as_str().unwrap_or_default().to_owned())
    }

    /// Sends a key or a chord, such as `Enter` or `Control+z`, to the focused element.
    pub fn key(&self, chord: &str) -> Result<(), String> {
        let keys: Vec<String> = key::chord(chord);
        let down = keys.iter().map(|key| json!({ "type": "keyDown", "value": key }));
        let up = keys.iter().rev().map(|key| json!({ "type": "keyUp", "value": key }));
        let steps: Vec<Value> = down.chain(up).collect();
        let source = json!({ "type": "key", "id": "keyboard", "actions": steps });
        self.post("/actions", &json!({ "actions": [source] })).map(drop)
    }

    /// Types a text wherever the focus is.
    pub fn type_text(&self, text: &str) -> Result<(), String> {
        let steps = text.chars().flat_map(|letter| {
            ["keyDown", "keyUp"].map(|kind| json!({ "type": kind, "value": letter.to_string() }))
        });
        let steps: Vec<Value> = steps.collect();
        let source = json!({ "type": "key", "id": "keyboard", "actions": steps });
        self.post("/actions", &json!({ "actions": [source] })).map(drop)
    }

    /// Moves the mouse over the first element that matches `selector`.
    pub fn hover(&self, selector: &str) -> Result<(), String> {
        let Element(id) = self.find(selector)?;
        let origin = json!({ ELEMENT_ID_KEY: id });
        let step =
            json!({ "type": "pointerMove", "duration": 0, "origin": origin, "x": 0, "y": 0 });
        let mouse = json!({ "type": "pointer", "id": "mouse", "actions": [step] });
        self.post("/actions", &json!({ "actions": [mouse] })).map(drop)
    }

    /// Clicks at the centre of the first match, even if it is obscured. Use this for overlapping
    /// SVG shapes, where WebDriver rejects an element click.
    pub fn click_center(&self, selector: &str) -> Result<(), String> {
        // WebKit's driver refuses an element as the origin if that element ignores the pointer.
        let center = self.wait(selector, || {
            Ok(Some(self.run_once(CENTER, &[selector.into()])?).filter(|center| !center.is_null()))
        })?;
        let steps = json!([
            { "type": "pointerMove", "duration": 0, "x": center["x"], "y": center["y"] },
            { "type": "pointerDown", "button": 0 },
            { "type": "pointerUp", "button": 0 },
        ]);
        let mouse = json!({ "type": "pointer", "id": "mouse", "actions": steps });
        self.post("/actions", &json!({ "actions": [mouse] })).map(drop)
    }

    /// Performs a multi-touch gesture with one pointer per path of viewport positions.
    pub fn touch(&self, paths: &[Vec<ViewportPoint>]) -> Result<(), String> {
        let finger = |(number, path): (usize, &Vec<ViewportPoint>)| {
            let mut steps = Vec::new();
            for (index, ViewportPoint { x, y }) in path.iter().enumerate() {
                let duration_ms = if index == 0 { 0 } else { 60 };
                let (x, y) = (*x as i64, *y as i64);
                steps.push(
                    json!({ "type": "pointerMove", "duration": duration_ms, "x": x, "y": y }),
                );
                if index == 0 {
                    steps.push(json!({ "type": "pointerDown", "button": 0 }));
                }
            }
            // A finger that lifts while moving starts a fling, and the next tap would only stop that.
            if path.len() > 1 {
                steps.push(json!({ "type": "pause", "duration": 200 }));
            }
            steps.push(json!({ "type": "pointerUp", "button": 0 }));
            let kind = json!({ "pointerType": "touch" });
            json!({ "type": "pointer", "id": format!("finger {number}"), "parameters": kind, "actions": steps })
        };
        let fingers: Vec<Value> = paths.iter().enumerate().map(finger).collect();
        self.post("/actions", &json!({ "actions": fingers })).map(drop)
    }

    /// Polls until there is a result. The timeout is extended, up to a limit, while the page keeps
    /// changing.
    pub fn wait<T>(
        &self,
        description: &str,
        mut poll: impl FnMut() -> Result<Option<T>, String>,
    ) -> Result<T, String> {
        let mut deadline = ProgressDeadline::new(Instant::now());
        let mut last_error = String::new();
        loop {
            match poll() {
                Ok(Some(response)) => return Ok(response),
                Ok(None) => last_error.clear(),
                Err(error) => last_error = format!(" ({error})"),
            }
            if let Some(reason) = deadline.check_expired(Instant::now(), || self.fingerprint()) {
                return Err(format!("timed out waiting for {description}{last_error}: {reason}"));
            }
            std::thread::sleep(Duration::from_millis(60));
        }
    }

    /// Changes whenever the page does. `None` if the page is unresponsive.
    fn fingerprint(&self) -> Option<String> {
        let fingerprint = self.run_once(PAGE_FINGERPRINT, &[]).ok()?;
        fingerprint.as_str().map(str::to_owned)
    }

    /// Waits until a JavaScript expression holds.
    pub fn wait_until(&self, expression: &str) -> Result<(), String> {
        let script = format!("return Boolean({expression})");
        self.wait(expression, || Ok((self.run_once(&script, &[])? == true).then_some(())))
    }

    pub fn screenshot(&self, file: &Path) -> Result<(), String> {
        if self.engine == Engine::WebKit {
            // WebKit's driver waits for the next paint, which never comes on an idle page.
            let script = "document.body.animate({ opacity: [1, 0.99] }, 3000)";
            self.diagnostic_call(
                "POST",
                "/execute/sync",
                &json!({ "script": script, "args": [] }),
            )?;
        }
        let response = self.diagnostic_call("GET", "/screenshot", &Value::Null)?;
        paths::write(file, decode_base64(&response)?)
    }

    /// Prints to PDF. Not supported by every driver.
    pub fn print(&self) -> Result<Vec<u8>, String> {
        let response = self.post("/print", &json!({}))?;
        decode_base64(&response)
    }

    /// Returns and clears the console's messages. This fails in browsers other than Chromium.
    pub fn console(&self) -> Result<Vec<String>, String> {
        let log = self.diagnostic_call("POST", "/se/log", &json!({ "type": "browser" }))?;
        let entries = log.as_array().into_iter().flatten();
        let line = |entry: &Value| {
            let field = |name: &str| entry[name].as_str().unwrap_or_default().to_owned();
            format!("{}: {}", field("level"), field("message"))
        };
        Ok(entries.map(line).collect())
    }

    /// Sends a Chrome DevTools Protocol command (Chromium only).
    pub fn devtools(&self, command: &str, parameters: &Value) -> Result<Value, String> {
        self.post("/goog/cdp/execute", &json!({ "cmd": command, "params": parameters }))
    }

    /// False if the page runs timers but renders no frame in time, which means that the browser
    /// hung.
    #[must_use]
    pub fn is_rendering(&self, timeout: Duration) -> bool {
        let script = "const [timeoutMs, done] = arguments;
             requestAnimationFrame(() => done('drawn'));
             setTimeout(() => done('stopped'), timeoutMs);";
        let body = json!({ "script": script, "args": [timeout.as_millis() as u64] });
        match self.diagnostic_call("POST", "/execute/async", &body) {
            Ok(response) => response == "drawn",
            // A failed call says nothing about rendering, so it is not reported as a hang.
            Err(_) => true,
        }
    }

    fn diagnostic_call(&self, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        call(&agent(DIAGNOSTIC_TIMEOUT), method, &format!("{}{path}", self.session_url), body)
    }

    fn get(&self, path: &str) -> Result<Value, String> {
        call(&self.agent, "GET", &format!("{}{path}", self.session_url), &Value::Null)
    }

    fn post(&self, path: &str, body: &Value) -> Result<Value, String> {
        call(&self.agent, "POST", &format!("{}{path}", self.session_url), body)
    }
}

impl Drop for Window {
    fn drop(&mut self) {
        // Closes the browser. The driver process is terminated by its own `Drop`.
        drop(call(&agent(Duration::from_secs(10)), "DELETE", &self.session_url, &Value::Null));
    }
}

fn decode_base64(response: &Value) -> Result<Vec<u8>, String> {
    let text = response.as_str().ok_or("expected a base64 string from the browser")?;
    BASE64_STANDARD
        .decode(text)
        .map_err(|error| format!("invalid base64 from the browser: {error}"))
}
