//! A static file server with fault injection. `dist` is the directory of the built page.

use std::collections::{BTreeSet, HashMap};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;

use crate::paths;

/// Not the root, because the page must work under any base path.
const BASE_PATH: &str = "/some/folder/";

/// Prefix for fault injection: `/fault/truncated/wasm/` truncates files whose names end in `wasm`.
pub const FAULT_PREFIX: &str = "/fault/";

/// An empty same-origin page, served even in offline mode.
pub const BLANK: &str = "/blank";
/// After a request for this path, the server drops requests for files.
pub const GO_OFFLINE: &str = "/offline";
/// Restores normal service.
pub const GO_ONLINE: &str = "/online";
/// Until `GO_ONLINE` is requested, simulates a new build by changing the hashes in file names.
pub const REDEPLOY: &str = "/redeploy";

#[derive(Debug, Default)]
struct ServerState {
    stop: AtomicBool,
    offline: AtomicBool,
    redeployed: AtomicBool,
    /// Precompressed response bodies.
    compressed: HashMap<PathBuf, (Encoding, Vec<u8>)>,
}

/// An HTTP content encoding.
#[derive(Debug, Clone, Copy)]
pub enum Encoding {
    /// gzip at level 9.
    Gzip,
    /// Brotli at quality 11. Uses Node's encoder, which spares test builds a large crate.
    Brotli,
}

impl Encoding {
    fn header(self) -> &'static str {
        match self {
            Self::Gzip => "Content-Encoding: gzip\r\n",
            Self::Brotli => "Content-Encoding: br\r\n",
        }
    }

    fn compress(self, file: &Path) -> io::Result<Vec<u8>> {
        let mut input = File::open(file)?;
        match self {
            Self::Gzip => {
                let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
                io::copy(&mut input, &mut encoder)?;
                encoder.finish()
            }
            Self::Brotli => {
                let script = "process.stdin.pipe(zlib.createBrotliCompress()).pipe(process.stdout)";
                let output = Command::new("node").args(["-e", script]).stdin(input).output();
                let output = output.map_err(|error| io::Error::other(format!("node: {error}")))?;
                if !output.status.success() {
                    return Err(io::Error::other(String::from_utf8_lossy(&output.stderr)));
                }
                Ok(output.stdout)
            }
        }
    }
}

/// Serves a folder until dropped.
#[derive(Debug)]
pub struct StaticServer {
    address: SocketAddr,
    state: Arc<ServerState>,
    thread: Option<JoinHandle<()>>,
}

impl StaticServer {
    /// Starts to serve at a free local port.
    pub fn open(dist: &Path) -> Result<Self, String> {
        Self::start(dist, ServerState::default())
    }

    /// Like [`Self::open`], with every file compressed ahead of time.
    pub fn compressed(dist: &Path, encoding: Encoding) -> Result<Self, String> {
        let mut compressed = HashMap::new();
        for file in paths::files(dist) {
            let body = encoding.compress(&file);
            let body =
                body.map_err(|error| format!("cannot compress {}: {error}", file.display()))?;
            compressed.insert(file, (encoding, body));
        }
        Self::start(dist, ServerState { compressed, ..ServerState::default() })
    }

    fn start(dist: &Path, state: ServerState) -> Result<Self, String> {
        let listener = TcpListener::bind(("127.0.0.1", 0)).map_err(|error| error.to_string())?;
        let address = listener.local_addr().map_err(|error| error.to_string())?;
        let state = Arc::new(state);
        let (dist, shared) = (dist.to_path_buf(), Arc::clone(&state));
        let thread = std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                if shared.stop.load(Ordering::Relaxed) {
                    break;
                }
                let (dist, state) = (dist.clone(), Arc::clone(&shared));
                std::thread::spawn(move || handle_request(stream, &dist, &state));
            }
        });
        Ok(Self { address, state, thread: Some(thread) })
    }

    /// The size of the body that a [compressed](Self::compressed) server sends for `url`.
    #[must_use]
    pub fn compressed_size(&self, dist: &Path, url: &str) -> Option<usize> {
        let path = url.strip_prefix(&format!("http://{}", self.address))?;
        let (_, body) = self.state.compressed.get(&locate(dist, path)?.file)?;
        Some(body.len())
    }

    /// The address of the page, ending in a slash.
    #[must_use]
    pub fn address(&self) -> String {
        format!("http://{}{BASE_PATH}", self.address)
    }
}

impl Drop for StaticServer {
    fn drop(&mut self) {
        self.state.stop.store(true, Ordering::Relaxed);
        // Unblock `accept` so that the thread sees the flag.
        drop(TcpStream::connect(self.address));
        if let Some(thread) = self.thread.take() {
            drop(thread.join());
        }
    }
}

/// I/O errors are ignored, since clients may disconnect early.
fn handle_request(mut stream: TcpStream, dist: &Path, state: &ServerState) {
    drop(stream.set_read_timeout(Some(Duration::from_secs(60))));
    let Ok(copy) = stream.try_clone() else { return };
    let mut lines = BufReader::new(copy).lines().map_while(Result::ok);
    let request = lines.next().unwrap_or_default();
    // Read and discard the request headers, at most 200 lines.
    for _ in lines.by_ref().take_while(|line| !line.is_empty()).take(200) {}
    let path = request.split(' ').nth(1).unwrap_or("/");
    for (control_path, offline, redeployed) in
        [(GO_OFFLINE, true, false), (GO_ONLINE, false, false), (REDEPLOY, false, true)]
    {
        if path == control_path {
            state.offline.store(offline, Ordering::Relaxed);
            state.redeployed.store(redeployed, Ordering::Relaxed);
        }
    }
    let redeployed = state.redeployed.load(Ordering::Relaxed);
    // After a redeploy, the browser asks for reversed hashes; reversing again finds the real file.
    let original_path =
        if redeployed { reverse_build_hashes(path.as_bytes(), dist) } else { path.into() };
    let found = locate(dist, &String::from_utf8_lossy(&original_path));
    if found.is_some() && state.offline.load(Ordering::Relaxed) {
        return;
    }
    let fault = found.as_ref().and_then(|located| located.fault);
    let found = found.map(|located| located.file).filter(|_| fault != Some(Fault::Missing));
    let found = found.and_then(|file| Some((std::fs::read(&file).ok()?, file)));
    let found = found.map(|(mut body, file)| {
        if fault == Some(Fault::WrongBuild) {
            // wasm-bindgen prefixes the names of its imports with `__wbg_`.
            body = String::from_utf8_lossy(&body).replace("__wbg_", "__old_").into_bytes();
        } else if redeployed {
            // Rewrite the hashes in file contents too. A wasm file names hashed files only in its
            // import section, near the start, so only the first MiB of a file is searched.
            let head = ..body.len().min(1 << 20);
            body.splice(head, reverse_build_hashes(&body[head], dist));
        }
        (body, file)
    });
    let not_found = std::fs::read(dist.join("404.html")).unwrap_or_default();
    let (status, content_type, mut body) = match &found {
        _ if [BLANK, GO_OFFLINE, GO_ONLINE, REDEPLOY, "/favicon.ico"].contains(&path) => {
            ("200 OK", "text/html; charset=utf-8", b"<!doctype html>".as_slice())
        }
        Some((body, file)) => ("200 OK", content_type(file), body.as_slice()),
        None => ("404 Not Found", "text/html; charset=utf-8", not_found.as_slice()),
    };
    let mut extra_headers = "";
    if let Some((encoding, compressed)) =
        found.as_ref().and_then(|(_, file)| state.compressed.get(file))
    {
        (body, extra_headers) = (compressed.as_slice(), encoding.header());
    }
    match fault {
        Some(Fault::Truncated) => body = &body[..body.len() / 2],
        Some(Fault::Delayed) => std::thread::sleep(FAULT_DELAY),
        _ => {}
    }
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {content_type}\r\nContent-Length: {}\r\nCache-Control: no-store\r\nConnection: close\r\n{extra_headers}\r\n",
        body.len()
    );
    let body = if request.starts_with("HEAD ") { &[] } else { body };
    let body = if fault == Some(Fault::Dropped) { &body[..body.len() / 2] } else { body };
    let (before_stall, after_stall) =
        body.split_at(if fault == Some(Fault::Stalled) { body.len() / 2 } else { 0 });
    let write_result =
        stream.write_all(head.as_bytes()).and_then(|()| stream.write_all(before_stall));
    if !before_stall.is_empty() {
        std::thread::sleep(FAULT_DELAY);
    }
    drop(write_result.and_then(|()| stream.write_all(after_stall)));
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Missing,
    /// Half the body, with a matching `Content-Length`.
    Truncated,
    /// The connection closes in the middle of the body.
    Dropped,
    Delayed,
    /// The second half of the body is delayed.
    Stalled,
    /// The JavaScript bindings do not match the wasm module's imports, as if from another build.
    WrongBuild,
}

const FAULT_DELAY: Duration = Duration::from_secs(9);

/// The file that a URL names, and the fault to inject when serving it.
#[derive(Debug, PartialEq)]
struct LocatedFile {
    file: PathBuf,
    fault: Option<Fault>,
}

/// Resolves a URL path to a file and its injected fault. Rejects path traversal.
fn locate(dist: &Path, path: &str) -> Option<LocatedFile> {
    let path = path.split(['?', '#']).next()?;
    let (path, fault) = match path.strip_prefix(FAULT_PREFIX) {
        Some(fault_spec) => {
            let mut parts = fault_spec.splitn(3, '/');
            let fault = match parts.next()? {
                "missing" => Fault::Missing,
                "truncated" => Fault::Truncated,
                "dropped" => Fault::Dropped,
                "delayed" => Fault::Delayed,
                "stalled" => Fault::Stalled,
                "wrong-build" => Fault::WrongBuild,
                _ => return None,
            };
            let suffix = parts.next()?;
            let path = parts.next()?;
            (path, path.ends_with(suffix).then_some(fault))
        }
        None => (path.strip_prefix(BASE_PATH)?, None),
    };
    if path.split('/').any(|segment| segment == "..") {
        return None;
    }
    let file = dist.join(path);
    Some(LocatedFile { file: if file.is_dir() { file.join("index.html") } else { file }, fault })
}

/// Simulates another build by spelling every build ID and file hash backward. This is its own
/// inverse. The hashes are taken from the service worker, `offline.js`.
fn reverse_build_hashes(bytes: &[u8], dist: &Path) -> Vec<u8> {
    let is_hash =
        |hash: &&str| hash.len() == 16 && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    let service_worker = std::fs::read_to_string(dist.join("offline.js")).unwrap_or_default();
    let hashes =
        service_worker.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(is_hash);
    let hashes: BTreeSet<&str> = hashes.collect();
    let mut bytes = bytes.to_vec();
    for hash in hashes {
        let reversed: Vec<u8> = hash.bytes().rev().collect();
        let (hash, mut at) = (hash.as_bytes(), 0);
        while let Some(found) =
            bytes[at..].windows(hash.len()).position(|window| window == hash || window == reversed)
        {
            at += found;
            bytes[at..at + hash.len()].reverse();
            at += hash.len();
        }
    }
    bytes
}

fn content_type(file: &Path) -> &'static str {
    match file.extension().and_then(|extension| extension.to_str()).unwrap_or_default() {
        "html" => "text/html; charset=utf-8",
        "js" | "mjs" => "text/javascript; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "wasm" => "application/wasm",
        "json" | "webmanifest" => "application/json",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "ico" => "image/x-icon",
        "woff2" => "font/woff2",
        _ => "text/plain; charset=utf-8",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn locate_parses_faults_and_rejects_outside_paths() {
        let dist = Path::new("dist");
        let found = |path| locate(dist, path);
        assert_eq!(
            found("/some/folder/a.js?x=1"),
            Some(LocatedFile { file: dist.join("a.js"), fault: None })
        );
        assert_eq!(
            found("/fault/truncated/js/a.js"),
            Some(LocatedFile { file: dist.join("a.js"), fault: Some(Fault::Truncated) })
        );
        assert_eq!(
            found("/fault/truncated/wasm/a.js"),
            Some(LocatedFile { file: dist.join("a.js"), fault: None })
        );
        assert_eq!(found("/a.js"), None);
        assert_eq!(found("/some/folder/../secret"), None);
    }
}
