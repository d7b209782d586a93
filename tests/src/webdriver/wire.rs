//! HTTP transport for WebDriver commands.

use std::time::{Duration, Instant};

use serde_json::Value;
use ureq::Agent;

const STARTUP_TIMEOUT: Duration = Duration::from_secs(120);
const MAX_RESPONSE_BYTES: u64 = 64 << 20;

/// An HTTP client that ignores proxy settings.
pub(super) fn agent(timeout: Duration) -> Agent {
    let config = Agent::config_builder().http_status_as_error(false).proxy(None);
    config.timeout_global(Some(timeout)).build().into()
}

/// Polls a new driver until it responds, exits or times out.
pub(super) fn await_driver(
    agent: &Agent,
    address: &str,
    mut is_running: impl FnMut() -> bool,
) -> Result<(), String> {
    let started = Instant::now();
    while is_running() && started.elapsed() < STARTUP_TIMEOUT {
        if call(agent, "GET", &format!("{address}/status"), &Value::Null).is_ok() {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    Err(format!("no driver answers at {address}"))
}

pub(super) fn call(
    agent: &Agent,
    method: &str,
    address: &str,
    body: &Value,
) -> Result<Value, String> {
    let response = match method {
        "GET" => agent.get(address).call(),
        "DELETE" => agent.delete(address).call(),
        _ => agent.post(address).send_json(body),
    };
    let mut response = response.map_err(|error| format!("{method} {address}: {error}"))?;
    let mut limited = response.body_mut().with_config().limit(MAX_RESPONSE_BYTES).reader();
    let value: Value = serde_json::from_reader(&mut limited)
        .map_err(|error| format!("{method} {address}: {error}"))?;
    if response.status().is_success() {
        return Ok(value["value"].clone());
    }
    let error = &value["value"];
    let field = |name: &str| error[name].as_str().unwrap_or_default();
    Err(format!("{}: {}", field("error"), field("message").lines().next().unwrap_or_default()))
}
