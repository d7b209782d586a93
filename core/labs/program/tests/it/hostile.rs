//! A program from a link can reach nothing, and is stopped with a clear verdict if it misbehaves.

use crate::{client, cluster, failure_of, log_lines, run, run_alone};
use shardlab_lab_program::view::view_model::first_failure;

#[track_caller]
fn assert_all_halt(reason: &str, programs: &[&str]) {
    for code in programs {
        let failure = failure_of(code);
        assert!(failure.text.contains(reason), "{code}\n{failure:?}");
    }
}

#[test]
fn endless_computations_halt_even_within_built_ins() {
    require_engine!();
    assert_all_halt(
        "computed for too long",
        &[
            "for (;;) try { for (;;); } catch {} finally { continue; }",
            "(function spin() { Promise.resolve().then(spin); })();",
            "Array.prototype.indexOf.call({ length: 2 ** 53 - 1 }, 1);",
            "/(a*)*b/.test('a'.repeat(60));",
            "const bytes = new Uint8Array(1e6); for (;;) bytes.copyWithin(0, 1);",
            "let big = 3n ** 200000n; for (;;) big * big;",
            // This leaves the function in which programs are compiled, and runs at compile time.
            "}); for (;;); (function () {",
        ],
    );
}

#[test]
fn many_long_steps_halt() {
    require_engine!();
    assert_all_halt(
        "in one simulated second",
        &["setInterval(() => { for (let i = 0; i < 1e5; i++); }, 0);"],
    );
}

#[test]
fn floods_of_memory_halt_and_cannot_be_caught() {
    require_engine!();
    assert_all_halt(
        "more memory",
        &[
            "try { new ArrayBuffer(1e9); } catch {}",
            "const kept = []; setInterval(() => kept.push(new ArrayBuffer(1e5)), 1);",
        ],
    );
}

#[test]
fn the_nodes_of_a_large_cluster_share_one_limit_on_memory() {
    require_engine!();
    let code = "const kept = new ArrayBuffer(12e6);";
    assert_eq!(first_failure(&run_alone(code)), None);
    let failure = first_failure(&run(&(cluster("12 nodes", code) + "end 1s"))).unwrap();
    assert!(failure.text.contains("more memory"), "{failure:?}");
}

/// These built-ins use so little of QuickJS's stack that only the limit on depth stops them.
#[test]
fn recursion_with_small_frames_halts_at_a_fixed_depth() {
    require_engine!();
    let chain = |length| {
        format!(
            "let p = {{}}; for (let i = 0; i < {length}; i++) p = new Proxy(p, {{}}); Object.getPrototypeOf(p);"
        )
    };
    assert_eq!(first_failure(&run_alone(&chain(500))), None);
    assert_all_halt("recursed too deeply", &[&chain(2_500)]);
}

#[test]
fn restarts_do_not_renew_the_limits() {
    require_engine!();
    let session = run(&(cluster("1 node", "for (;;);") + "every 1ms restart n1\nend 40ms"));
    let events = shardlab_testkit::events(&session);
    let last_halt = events.iter().rfind(|event| event.text.starts_with("halted:")).unwrap();
    assert!(last_halt.text.contains("in one simulated second"), "{last_halt:?}");
}

#[test]
fn deep_recursion_halts() {
    require_engine!();
    assert_all_halt("RangeError", &["(function f() { f(); })();"]);
    let nested = "let nested = []; for (let i = 0; i < 2e4; i++) nested = [nested];";
    for operation in ["JSON.stringify(nested)", "nested.flat(Infinity)", "String(nested)"] {
        let text = failure_of(&format!("{nested} {operation};")).text;
        assert!(text.contains("RangeError") || text.contains("too deeply"), "{operation}: {text}");
    }
}

#[test]
fn floods_of_output_halt() {
    require_engine!();
    assert_all_halt(
        "flood",
        &[
            "const echo = () => node.send('n1', { type: 'x' }); node.on('x', () => { echo(); echo(); }); echo();",
            "setInterval(() => { for (let i = 0; i < 20; i++) console.log(); }, 0);",
        ],
    );
}

#[test]
fn floods_of_timers_and_of_large_messages_halt() {
    require_engine!();
    assert_all_halt(
        "2,000 timers",
        &["setInterval(() => [1, 2, 3].map(() => node.sleep(1e6)), 1);"],
    );
    // A node may send 2 MB in its first second: a full allowance, and what is refilled meanwhile.
    failure_of(
        "node.on('x', () => {}); setInterval(() => node.send('n1', { type: 'x', text: 'x'.repeat(1e5) }), 40);",
    );
}

#[test]
fn the_disk_and_the_log_are_bounded() {
    require_engine!();
    let cases = [
        ("1 node", "disk.put(node.now(), text); disk.sync();", "on its disk"),
        ("1 node, raft", "raft.onApply(() => {}); raft.propose(text).catch(() => {});", "log grew"),
    ];
    for (options, write, reason) in cases {
        let code = format!("const text = 'x'.repeat(1e5); setInterval(() => {{ {write} }}, 200);");
        let failure = first_failure(&run(&(cluster(options, &code) + "end 12s"))).unwrap();
        assert!(failure.text.contains(reason), "{failure:?}");
    }
}

#[test]
fn nothing_outside_the_simulation_is_reachable() {
    require_engine!();
    let code =
        "const names = ['fetch', 'XMLHttpRequest', 'WebAssembly', 'process', 'std', 'os', 'test'];
        console.log(names.filter((name) => name in globalThis).length, new Date().toISOString());
        import('data:text/javascript,1').catch(() => console.log('no modules'));";
    assert_eq!(log_lines(&run_alone(code)), ["0 1970-01-01T00:00:00.000Z", "no modules"]);
}

/// The prelude shares its built-ins with the program, which can therefore write its own effects.
#[test]
fn forged_effects_are_validated() {
    require_engine!();
    let forged = [
        r#"{"test":{"check":null}}"#,
        r#"{"propose":{"id":1,"command":1}}"#,
        r#"{"send":{"to":"elsewhere","body":{"type":"x"}}}"#,
        r#"{"send":{"to":"n1","body":[]}}"#,
        r#"{"setTimer":{"id":1,"micros":-1}}"#,
        "not JSON",
    ];
    for effect in forged {
        let failure = failure_of(&format!("Array.prototype.join = () => `{effect}`;"));
        assert!(failure.text.contains("replaced a built-in"), "{effect}: {failure:?}");
    }
    // A timer in the far future is harmless, and one without a delay cannot stop the clock.
    run_alone(
        r#"Array.prototype.join = () => `{"setTimer":{"id":1,"micros":18446744073709551615}}`;"#,
    );
    failure_of(r#"Array.prototype.join = () => `{"setTimer":{"id":1,"micros":0}}`;"#);
}

#[test]
fn a_node_cannot_pass_a_test_by_answering_in_another_name() {
    require_engine!();
    let code = "node.on('ask', (request) => node.send('c1', { type: 'ok', in_reply_to: request.body.msg_id }));
        node.on('init', () => setInterval(() => node.send('c1', { type: 'ok', in_reply_to: 5 }), 5));";
    let test = "test.run(() => node.rpc('n2', { type: 'ask' }).then(() => console.log('answered'), () => {}));";
    let session = run(&(cluster("2 nodes", code) + &client(test) + "crash n2\nend 100ms"));
    assert_eq!(log_lines(&session), [""; 0]);
}

#[test]
fn output_is_bounded_plain_text() {
    require_engine!();
    let lines =
        log_lines(&run_alone(r"console.log('\x1b[2J\u202e\ud800', 'x'.repeat(1e4), globalThis);"));
    assert!(lines[0].starts_with(" [2J \u{fffd} x") && lines[0].chars().count() < 800, "{lines:?}");
}
