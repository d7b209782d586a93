//! The JavaScript package, as Node, a type checker and a bundler have it.

use std::path::Path;

use serde_json::json;

use super::{Report, Tally, cargo};
use crate::scenario::traced;
use crate::site::Site;
use crate::tool::Toolbox;
use crate::visit::ensure;
use crate::webdriver::{Engine, Window};
use crate::{page, place, say};
use shardlab_cli::scenario::report::report;

/// Packs the engine and lets Node run what `web/package/tests` asks of it.
pub(super) fn package() -> Result<Report, String> {
    let folder = page::package()?;
    let toolbox = Toolbox::open()?;
    if toolbox.find("node").is_none() {
        return Ok(Report::skipped("Node is not on this machine"));
    }
    // A program of its own, which finds the package by its name.
    let program = place::scratch().join("node");
    for file in place::files(&folder) {
        let name = file.file_name().unwrap_or_default();
        copy(&file, &program.join("node_modules/shardlab").join(name))?;
    }
    for name in ["node.mjs", "typed.mts", "index.html"] {
        copy(&place::root().join("web/package/tests").join(name), &program.join(name))?;
    }
    place::write(&program.join("scenarios.json"), scenarios()?)?;
    let mut command = toolbox.command("node");
    command.args(["node.mjs", "scenarios.json"]).current_dir(&program);
    let node = cargo::one("the package in Node", command)?;
    let tools = cargo::join([typed(&toolbox, &program)?, bundled(&toolbox, &program)?]);
    Ok(cargo::join([node, tools]))
}

/// A strict program checks against the package's types, without those of the DOM or of Node.
fn typed(toolbox: &Toolbox, program: &Path) -> Result<Report, String> {
    let mut command = match toolbox.of_package("tsc") {
        Ok(command) => command,
        Err(why) => return Ok(Report::skipped(&why)),
    };
    command.args(["--noEmit", "--strict", "--module", "nodenext", "--lib", "es2022", "typed.mts"]);
    command.current_dir(program);
    cargo::one("the types of the package", command)
}

/// A bundler without any configuration makes a page of that program, whose trace is the native one.
fn bundled(toolbox: &Toolbox, program: &Path) -> Result<Report, String> {
    const TEXT: &str = "raft 3 nodes\nat 1s c1: put x 1\nend 2s\n";
    let (mut command, window) =
        match (toolbox.of_package("vite"), Window::open(Engine::Chromium, toolbox)) {
            (Ok(command), Ok(window)) => (command, window),
            (Err(why), _) | (_, Err(why)) => return Ok(Report::skipped(&why)),
        };
    command.args(["build", "--base", "./"]).current_dir(program);
    let label = "Bundling the package";
    say::watch(label, &mut command)?.expect(label)?;
    let site = Site::open(&program.join("dist"))?;
    window.visit(&site.address())?;
    window.wait_until("window.hashOf")?;
    let here = window.run_async("return await hashOf(arguments[0])", &[TEXT.into()])?;
    let native =
        format!("{:016x}", report("bundle", TEXT).map_err(|error| error.to_string())?.hash);
    ensure(here == native, format!("the bundle gives {here}, and natively it is {native}"))?;
    Ok(Report { tally: Tally::passed(), ..Report::default() })
}

/// The texts of the gallery, each with the hash of its trace.
fn scenarios() -> Result<String, String> {
    let known = traced::gallery()?.iter();
    let known = known.map(|it| json!({ "name": it.name, "text": it.text, "hash": it.hash }));
    Ok(json!(known.collect::<Vec<_>>()).to_string())
}

fn copy(from: &Path, to: &Path) -> Result<(), String> {
    let bytes = std::fs::read(from).map_err(|error| format!("{}: {error}", from.display()))?;
    place::write(to, bytes)
}
