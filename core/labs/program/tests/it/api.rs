//! The node API behaves as `static/exercises/api.md` says.

use crate::{cluster, failure_of, log_lines, run, run_alone};
use shardlab_lab_program::Position;
use shardlab_lab_program::view::view_model::members;

#[test]
fn timers_fire_in_order_on_the_simulated_clock() {
    require_engine!();
    let session = run_alone(
        "const started = Date.now();
         setTimeout(() => console.log('b', node.now(), new Date() - started), 200);
         clearTimeout(setTimeout(() => console.log('cleared'), 50));
         const interval = setInterval(() => console.log('a', node.now()), 150);
         node.sleep(320).then(() => clearInterval(interval));",
    );
    assert_eq!(log_lines(&session), ["a 150", "b 200 200", "a 300"]);
}

#[test]
fn rpc_returns_replies_errors_and_timeouts() {
    require_engine!();
    let code = "node.on('ok', (request) => node.reply(request, { type: 'ok_ok', from: request.src }));
        node.on('no', async () => { throw new RpcError(22, 'no', { value: 3 }); });
        node.on('silent', () => {});
        node.on('init', async () => {
          if (node.nodeId() !== 'n1') return;
          console.log((await node.rpc('n2', { type: 'ok' })).from);
          for (const type of ['no', 'unknown', 'silent']) {
            await node.rpc('n2', { type }, { timeout: 100 }).catch((e) => console.log(e.code, e.value));
          }
        });";
    let session = run(&(cluster("2 nodes", code) + "end 1s"));
    assert_eq!(log_lines(&session), ["n1", "22 3", "10 undefined", "0 undefined"]);
}

#[test]
fn replacing_a_handler_logs_a_warning() {
    require_engine!();
    let session = run_alone(
        "node.on('init', () => console.log('first'));
         node.on('init', () => console.log('second'));",
    );
    let warning = "Warning: node.on(\"init\") replaces an earlier handler.";
    assert_eq!(log_lines(&session), [warning, "second"]);
}

#[test]
fn a_crash_keeps_exactly_the_synced_keys() {
    require_engine!();
    let code = "console.log(disk.keys().map((key) => `${key}=${disk.get(key)}`).join());
        node.on('init', async () => {
          disk.put('kept', 1); disk.put('deleted', 2);
          await disk.sync();
          disk.delete('deleted');
          await disk.sync();
          disk.put('unsynced', 3);
          await node.sleep(400);
          disk.put('syncing', 4);
          disk.sync();
        });";
    let faults = "disk sync 100ms\nat 650ms crash n1\nat 700ms restart n1\nend 750ms";
    assert_eq!(log_lines(&run(&(cluster("1 node", code) + faults))), ["", "kept=1"]);
}

#[test]
fn each_node_and_each_start_has_its_own_random_numbers() {
    require_engine!();
    let faults = "at 10ms crash n1\nat 20ms restart n1\nend 1s";
    let scenario = cluster("2 nodes", "console.log(Math.random());") + faults;
    let mut numbers = log_lines(&run(&scenario));
    assert_eq!(numbers, log_lines(&run(&scenario)));
    numbers.sort();
    numbers.dedup();
    assert_eq!(numbers.len(), 3);
}

#[test]
fn errors_are_reported_at_their_line() {
    require_engine!();
    let cases = [
        ("let a = 1;\nlet b = ;", "SyntaxError", 2),
        ("function f() {\n  return 1;\n", "ends too early", 3),
        ("\n\nmisspelled = 1;", "ReferenceError", 3),
        ("setTimeout(() => {\n  null.field;\n}, 5);", "TypeError", 2),
        ("async function f() {\n  await node.sleep(5);\n  null.field;\n}\nf();", "TypeError", 3),
        ("\nnode.send('n9', { type: 'x' });", "no node named \"n9\"", 2),
        ("\nnode.send('n1', { kind: 'x' });", "needs a \"type\"", 2),
        ("\nraft.propose(1);", "does not provide Raft", 2),
    ];
    for (code, text, line) in cases {
        let failure = failure_of(code);
        assert!(failure.text.contains(text), "{failure:?}");
        assert_eq!(failure.position.map(|Position { line, .. }| line), Some(line), "{code}");
    }
}

#[test]
fn a_rejection_that_gets_its_handler_in_the_same_step_is_no_error() {
    require_engine!();
    let code = "(async () => { try { await Promise.reject(new Error()); } catch { console.log('caught'); } })();";
    assert_eq!(log_lines(&run_alone(code)), ["caught"]);
}

#[test]
fn the_inspector_shows_top_level_variables_or_what_the_program_chooses() {
    require_engine!();
    let state = |code: &str| {
        let session = run_alone(code);
        let node = session.snapshot().nodes.remove(0);
        let fields = node.state.iter().map(|field| format!("{}: {}", field.label, field.value));
        (members(&session, 0).remove(0).badge, fields.collect::<Vec<_>>())
    };
    let variables =
        "const LIMIT = 3;\nlet count = 1;\nconst data = new Map([['x', [1]]]);\nconst f = () => 0;";
    assert_eq!(state(variables).1, ["count: 1", "data: Map {\"x\" → [1]}"]);
    let (badges, fields) = state("node.show(() => ({ badge: 7, fields: { Role: 'primary' } }));");
    assert_eq!((badges, fields), (Some("7".into()), vec!["Role: primary".into()]));
    assert!(state("node.show(() => { for (;;); });").1[0].contains("too long"));
}

#[test]
fn promise_callbacks_run_between_timers() {
    require_engine!();
    let code =
        "node.sleep(10).then(() => console.log('a')); setTimeout(() => console.log('b'), 10);";
    assert_eq!(log_lines(&run_alone(code)), ["a", "b"]);
}

#[test]
fn the_reply_to_a_request_that_was_passed_on_resolves_no_other() {
    require_engine!();
    let code = "const next = { n1: 'n2', n2: 'n3' }[node.nodeId()];
        if (next) node.rpc(next, { type: 'ask' }).then((reply) => console.log(reply.asker), () => {});
        node.on('ask', (request) => {
          if (next) node.send(next, { ...request.body, type: 'passed' });
        });
        node.on('passed', (request) => node.reply(request, { type: 'ok', asker: 'n1' }));";
    assert_eq!(log_lines(&run(&(cluster("3 nodes", code) + "end 1s"))), [""; 0]);
}

#[test]
fn only_an_rpc_error_outside_init_may_go_uncaught() {
    require_engine!();
    assert!(
        failure_of("node.on('init', () => node.rpc('n1', { type: 'x' }));")
            .text
            .contains("no handler")
    );
    assert!(failure_of("setTimeout(() => atob('*'));").text.contains("Error"));
    assert!(
        log_lines(&run_alone("node.rpc('n1', { type: 'x' });"))[0].starts_with("Nothing caught")
    );
}

#[test]
fn programs_within_the_limits_are_not_halted_by_the_work_of_the_runtime() {
    require_engine!();
    let many_timers = "node.on('x', () => {}); setInterval(() => node.rpc('n1', { type: 'x' }).catch(() => {}), 1);";
    let full_disk = "let count = disk.keys().length;
        setInterval(() => {
          for (let i = 0; i < 200 && count < 12000; i++) disk.put(count++, { value: 1 });
          disk.sync();
        }, 20);";
    let large_log = "const command = Array.from({ length: 1500 }, (_, index) => [index, 1]);
        raft.onApply(() => {});
        setInterval(() => Date.now() < 1900 && raft.propose(command).catch(() => {}), 40);";
    let restart = "at 2s crash n1\nat 2010ms restart n1\nend 3s";
    for (options, code) in
        [("1 node", many_timers), ("1 node", full_disk), ("1 node, raft", large_log)]
    {
        assert_eq!(log_lines(&run(&(cluster(options, code) + restart))), [""; 0]);
    }
}
