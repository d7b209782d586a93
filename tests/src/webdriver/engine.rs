//! Starts the WebDriver server of a browser.

use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::process::{Command, Stdio};

use serde_json::Value;
use xtask::browser::Engine;

use super::process::Process;

/// A WebDriver server, plus an Xvfb display for WebKit.
#[derive(Debug)]
pub(super) struct Driver {
    port: u16,
    process: Process,
    _xvfb: Option<Process>,
}

impl Driver {
    pub(super) fn address(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    pub(super) fn is_running(&mut self) -> bool {
        self.process.is_running()
    }
}

/// A running driver, and the capabilities to request from it.
pub(super) struct StartedDriver {
    pub(super) driver: Driver,
    pub(super) capabilities: Value,
}

/// Starts the driver of `engine` on a free port.
pub(super) fn start(engine: Engine) -> Result<StartedDriver, String> {
    let installed = engine.find().ok_or_else(|| {
        format!("{} is not installed; run `cargo xtask setup --full`", engine.name())
    })?;
    let port = free_port()?;
    let mut command = Command::new(&installed.driver);
    let mut xvfb = None;
    match engine {
        Engine::Chromium => {
            command.arg(format!("--port={port}"));
        }
        Engine::Firefox => {
            command.args(["--port", &port.to_string(), "--websocket-port"]);
            command.arg(free_port()?.to_string());
        }
        Engine::WebKit => {
            let VirtualDisplay { process, display } = start_xvfb()?;
            xvfb = Some(process);
            command.arg(format!("--port={port}"));
            command.env("DISPLAY", display);
            // Concurrent JIT in WebKitGTK 2.50 on x86-64 can corrupt the locals of large wasm
            // functions (see docs/limitations.md).
            command.env("JSC_useConcurrentJIT", "false");
            // Without a GPU, compositing can crash in Mesa's software renderer.
            command.env("WEBKIT_DISABLE_COMPOSITING_MODE", "1");
            command.env_remove("WAYLAND_DISPLAY").env("GDK_BACKEND", "x11");
        }
    }
    let process = Process::start(&mut command)?;
    Ok(StartedDriver {
        driver: Driver { port, process, _xvfb: xvfb },
        capabilities: installed.capabilities(),
    })
}

/// Asks the OS for an unused port. Another process may take it before the driver binds it.
fn free_port() -> Result<u16, String> {
    let listener = TcpListener::bind(("127.0.0.1", 0)).map_err(|error| error.to_string())?;
    Ok(listener.local_addr().map_err(|error| error.to_string())?.port())
}

/// A running Xvfb, with the value of `DISPLAY` that selects it.
struct VirtualDisplay {
    process: Process,
    display: String,
}

/// Returns the X server and the display it chose.
fn start_xvfb() -> Result<VirtualDisplay, String> {
    let mut command = Command::new("Xvfb");
    command.args(["-displayfd", "1", "-screen", "0", "1600x1200x24", "-nolisten", "tcp"]);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut process = Process(command.spawn().map_err(|error| format!("Xvfb: {error}"))?);
    let stdout = process.0.stdout.take().ok_or("Xvfb has no output")?;
    let mut number = String::new();
    BufReader::new(stdout).read_line(&mut number).map_err(|error| format!("Xvfb: {error}"))?;
    match number.trim() {
        "" => Err("Xvfb did not start".to_owned()),
        number => Ok(VirtualDisplay { process, display: format!(":{number}") }),
    }
}
