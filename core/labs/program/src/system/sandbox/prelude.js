// The node API, which `static/exercises/api.md` documents. It runs inside the sandbox, before the user's program.
//
// The sandbox has no way to call out, so this file turns the API into a state machine. The simulator passes it
// *inputs*, such as a message, through `deliver`. Calls such as `node.send` only add an *effect* to a list, which
// the simulator collects from `advance` once the program has nothing left to do. `protocol.rs` defines both.
//
// For example, `await node.rpc("n2", body)` adds a `send` effect and keeps the promise's callbacks in `calls`. When
// the reply is delivered, perhaps a hundred steps later, the promise resolves and the handler continues.
//
// Nothing here is trusted. A program can overwrite any built-in that this file uses, so the Rust side validates
// every effect and enforces every limit.
(() => {
  "use strict";
  const { parse, stringify } = JSON;

  /** The monotonic clock in microseconds, as of the present step. */
  let now = 0;
  /** What the `boot` input said about this node and its cluster. */
  let identity = null;
  /** The effects of the present step, as JSON texts. */
  let effects = [];

  /** The inputs that this step has yet to handle. Promise callbacks run between them, as in a browser. */
  let pendingEvents = [];

  const emit = (kind, payload) => effects.push(`{"${kind}":${stringify(payload)}}`);

  function toJson(value, what) {
    const text = stringify(value);
    if (text === undefined) throw new TypeError(`${what} must be a JSON value, but is ${format(value)}`);
    return text;
  }

  function requireFunction(value, caller) {
    if (typeof value !== "function") throw new TypeError(`${caller} needs a function, but got ${format(value)}`);
    return value;
  }

  // Formatting

  const MAX_TEXT_LENGTH = 600;
  const MAX_ITEMS = 20;
  const MAX_DEPTH = 4;

  /** Writes a value as a console would. The work is bounded, however large or cyclic the value is. */
  function format(root) {
    let remaining = MAX_TEXT_LENGTH;
    const leaf = (text) => {
      const shown = text.length > remaining ? `${text.slice(0, Math.max(remaining, 8))}…` : text;
      remaining -= shown.length + 2;
      return shown;
    };
    const list = (items, size, depth, formatItem) => {
      const shown = [];
      for (const item of items) {
        if (shown.length === MAX_ITEMS || remaining <= 0 || depth === MAX_DEPTH) break;
        remaining -= 2;
        shown.push(formatItem(item));
      }
      if (shown.length < size) shown.push(`… ${size - shown.length} more`);
      return shown.join(", ");
    };
    const visit = (value, depth) => {
      if (typeof value === "string") return leaf(stringify(value.slice(0, MAX_TEXT_LENGTH)));
      if (typeof value === "function") return leaf(`function ${value.name}`);
      if (typeof value !== "object" || value === null || value instanceof Error) return leaf(String(value));
      if (value instanceof Promise) return leaf("Promise");
      if (value instanceof Date) return leaf(String(value.toJSON()));
      const inner = (item) => visit(item, depth + 1);
      if (Array.isArray(value)) return `[${list(value, value.length, depth, inner)}]`;
      if (value instanceof Set) return `Set {${list(value, value.size, depth, inner)}}`;
      if (value instanceof Map) {
        return `Map {${list(value, value.size, depth, ([key, item]) => `${inner(key)} → ${inner(item)}`)}}`;
      }
      const keys = Object.keys(value);
      return `{${list(keys, keys.length, depth, (key) => `${leaf(key)}: ${inner(value[key])}`)}}`;
    };
    return visit(root, 0);
  }

  const plainText = (value) => (typeof value === "string" ? value.slice(0, MAX_TEXT_LENGTH) : format(value));
  const log = (...values) => void emit("log", values.map(plainText).join(" ").toWellFormed());

  // Errors

  const TIMEOUT = 0;
  const NOT_SUPPORTED = 10;
  const UNAVAILABLE = 11;
  const INDEFINITE = 13;

  class RpcError extends Error {
    constructor(code, text = "", extra = {}) {
      if (!Number.isInteger(code)) throw new TypeError("the first argument of RpcError must be an error code");
      super(`${text} (code ${code})`);
      Object.assign(this, extra, { type: "error", code, text });
    }
  }
  RpcError.prototype.name = "RpcError";

  /** As in Maelstrom's library, a plain object with a numeric code serves too. Built-in exceptions do not. */
  const isRpcError = (error) =>
    error instanceof RpcError || (typeof error?.code === "number" && !(error instanceof Error));

  /** Thrown by a failed `test.check` to end the task, which has already reported why. */
  const CHECK_FAILED = Object.freeze({});

  /** The program is compiled with one line in front of it; see `engine.rs`. */
  const WRAPPER_LINES = 1;

  function describeError(error) {
    const [, line, column] = /node\.js:(\d+):(\d+)/.exec(error?.stack) ?? [];
    const text = error instanceof Error ? String(error) : `the program threw ${format(error)}`;
    const position = line && { line: Math.max(line - WRAPPER_LINES, 1), column: Number(column) };
    return { text: plainText(text).toWellFormed(), position };
  }

  /** A timeout that nobody awaits is ordinary, but any other exception is a bug that must not stay hidden. */
  function reportUncaught(error) {
    if (isRpcError(error)) log("Nothing caught", error);
    else if (error !== CHECK_FAILED) emit("throw", describeError(error));
  }

  /** Rejected promises without a handler. One may still get a handler before the step ends. */
  const unhandledRejections = new Map();

  // Timers. Each is a timer of the simulator, so that the trace shows which event caused it.

  const timers = new Map();
  let lastTimerId = 0;

  const armTimer = (id, micros) => effects.push(`{"setTimer":{"id":${id},"micros":${micros}}}`);

  function addTimer(callback, milliseconds, repeats) {
    // A minimum delay lets simulated time advance even if a timer keeps setting itself.
    const micros = Math.min(Math.max(Math.round(milliseconds * 1000) || 0, 1000), 1e15);
    timers.set(++lastTimerId, { callback, period: repeats ? micros : 0 });
    armTimer(lastTimerId, micros);
    return lastTimerId;
  }

  function clearTimer(id) {
    if (timers.delete(id)) effects.push(`{"clearTimer":${id}}`);
  }

  function fireTimer({ id }) {
    // The simulator may have queued the timer's input before it was cleared, as at a node that was paused.
    if (!timers.has(id)) return;
    const { callback, period } = timers.get(id);
    if (period > 0) armTimer(id, period);
    else timers.delete(id);
    callback();
  }

  const timerSetter = (name, repeats) => (callback, milliseconds, ...args) => {
    requireFunction(callback, name);
    return addTimer(() => callback(...args), milliseconds, repeats);
  };

  // Messages

  const DEFAULT_RPC_TIMEOUT = 1000;
  // No two requests have the same ID. Otherwise the reply to a request that a node has merely passed on, or that it
  // sent before a crash, could be taken for the reply to another. Nodes take turns, and each start has its own range.
  const MESSAGE_IDS_PER_BOOT = 1e7;

  const handlers = new Map();
  /** The requests that await a reply, by message ID. */
  const calls = new Map();
  let lastMessageId = 0;
  let addresses = new Set();

  /** The code that the latest input ran, which the page shows when a message is selected. */
  let lastHandler = null;

  function send(dest, body) {
    if (!addresses.has(dest)) throw new TypeError(`there is no node named ${format(dest)}`);
    if (typeof body?.type !== "string") {
      throw new TypeError(`a message body needs a "type", but this one is ${format(body)}`);
    }
    effects.push(`{"send":{"to":"${dest}","body":${stringify(body)}}}`);
  }

  function reply(request, body) {
    if (!request?.body) throw new TypeError("the first argument of node.reply must be the whole request");
    const id = request.body.msg_id;
    if (id !== undefined) send(request.src, { ...body, in_reply_to: id });
  }

  function rpc(dest, body, options) {
    const id = (lastMessageId += addresses.size);
    send(dest, { ...body, msg_id: id, in_reply_to: undefined });
    return new Promise((resolve, reject) => {
      const giveUp = () => {
        calls.delete(id);
        reject(new RpcError(TIMEOUT, `${dest} did not reply in time`));
      };
      const timer = addTimer(giveUp, options?.timeout ?? DEFAULT_RPC_TIMEOUT, false);
      calls.set(id, { resolve, reject, timer, dest, type: body.type });
    });
  }

  function receiveReply(from, body) {
    // Only the node that was asked can answer, or one node could pass a test in the name of all.
    const pending = calls.get(body.in_reply_to);
    const call = pending?.dest === from ? pending : undefined;
    lastHandler = { replyTo: call?.type };
    if (!call) return;
    calls.delete(body.in_reply_to);
    clearTimer(call.timer);
    if (body.type !== "error") call.resolve(body);
    else call.reject(new RpcError(Number.isInteger(body.code) ? body.code : INDEFINITE, plainText(body.text), body));
  }

  function receiveRequest(request) {
    const { type } = request.body;
    const handler = handlers.get(type);
    lastHandler = { type, handler };
    const onError = (error) => {
      if (isRpcError(error) && request.body.msg_id !== undefined) reply(request, { ...error, type: "error" });
      // A node whose `init` has stopped halfway would fail later, in a way that is hard to explain.
      else if (type === "init") emit("throw", describeError(error));
      else reportUncaught(error);
    };
    try {
      if (!handler) throw new RpcError(NOT_SUPPORTED, `${identity.name} has no handler for "${type}"`);
      const result = handler(request);
      if (result instanceof Promise) result.catch(onError);
    } catch (error) {
      onError(error);
    }
  }

  /** FNV-1a, followed by MurmurHash3's finalizer so that similar texts get unrelated hashes. */
  function hash(value) {
    const text = String(value);
    const { imul } = Math;
    let state = 0x811c9dc5 | 0;
    for (let index = 0; index < text.length; index++) state = imul(state ^ text.charCodeAt(index), 0x01000193);
    state = imul(state ^ (state >>> 16), 0x85ebca6b);
    state = imul(state ^ (state >>> 13), 0xc2b2ae35);
    return (state ^ (state >>> 16)) >>> 0;
  }

  /** Mulberry32, seeded from the node's own stream of the simulator. */
  let randomState = 0;
  function random() {
    randomState = (randomState + 0x6d2b79f5) | 0;
    let bits = Math.imul(randomState ^ (randomState >>> 15), randomState | 1);
    bits ^= bits + Math.imul(bits ^ (bits >>> 7), bits | 61);
    return ((bits ^ (bits >>> 14)) >>> 0) / 2 ** 32;
  }

  let describeNode = null;

  const node = {
    on(type, handler) {
      // Two handlers for "init" are an easy mistake, after which half of the program silently never starts.
      if (handlers.has(type)) log(`Warning: node.on("${type}") replaces an earlier handler.`);
      handlers.set(type, requireFunction(handler, "node.on"));
    },
    send,
    reply,
    rpc,
    nodeId: () => identity.name,
    nodeIds: () => [...identity.nodes],
    groups: () => Object.fromEntries(identity.groups.map((members, index) => [`g${index + 1}`, [...members]])),
    hash,
    now: () => now / 1000,
    sleep: (milliseconds) => new Promise((resolve) => addTimer(resolve, milliseconds, false)),
    show: (describe) => void (describeNode = requireFunction(describe, "node.show")),
    // Programs written for Maelstrom end with this call.
    main() {},
  };

  // The disk. At most one write is in flight, and the syncs that arrive meanwhile share the next one.

  /** Values are kept as JSON, so that changing an object after `put` does not change the disk. */
  let stored = new Map();
  /** The keys that have changed since the last write. A deleted key has the value `null`. */
  const unsynced = new Map();
  let awaitingNextWrite = [];
  let awaitingCurrentWrite = null;

  function startWrite() {
    awaitingCurrentWrite = awaitingNextWrite;
    awaitingNextWrite = [];
    emit("sync", [...unsynced]);
    unsynced.clear();
  }

  const disk = {
    get: (key) => (stored.has(String(key)) ? parse(stored.get(String(key))) : undefined),
    put(key, value) {
      const text = toJson(value, "the value of disk.put");
      const name = String(key);
      if (!name.isWellFormed()) throw new TypeError("the key of disk.put contains half of a surrogate pair");
      stored.set(name, text);
      unsynced.set(name, text);
    },
    delete(key) {
      if (stored.delete(String(key))) unsynced.set(String(key), null);
    },
    keys: () => [...stored.keys()].sort(),
    sync: () => new Promise((resolve) => awaitingNextWrite.push(resolve)),
  };

  // Raft, whose protocol runs outside the sandbox.

  let raftStatus = null;
  let appliedIndex = 0;
  /** Proposals and leadership checks that await their result, by request ID. */
  const raftRequests = new Map();
  let lastRaftRequestId = 0;
  let indexWaiters = [];
  const raftHandlers = { apply: null, snapshot: null, statusChange: null };

  function status() {
    if (!raftStatus) throw new TypeError("this cluster does not provide Raft");
    return { ...raftStatus, appliedIndex };
  }

  const notLeader = () => new RpcError(UNAVAILABLE, "not the leader", { leader: raftStatus.leader });

  function requestOfLeader(kind, fields) {
    if (status().role !== "leader") return Promise.reject(notLeader());
    const id = ++lastRaftRequestId;
    effects.push(`{"${kind}":{"id":${id}${fields}}}`);
    return new Promise((resolve, reject) => raftRequests.set(id, { resolve, reject }));
  }

  function takeRaftRequest(id) {
    const request = raftRequests.get(id);
    raftRequests.delete(id);
    return request;
  }

  function advanceAppliedIndex(index) {
    appliedIndex = index;
    if (indexWaiters.length === 0) return;
    for (const waiter of indexWaiters) if (waiter.index <= index) waiter.resolve();
    indexWaiters = indexWaiters.filter((waiter) => waiter.index > index);
  }

  function requireIndex(index, caller) {
    if (!Number.isSafeInteger(index) || index < 0) {
      throw new TypeError(`${caller} needs a log index, but got ${format(index)}`);
    }
  }

  const raft = {
    onApply: (handler) => void (raftHandlers.apply = requireFunction(handler, "raft.onApply")),
    onSnapshot: (handler) => void (raftHandlers.snapshot = requireFunction(handler, "raft.onSnapshot")),
    onStatusChange: (handler) => void (raftHandlers.statusChange = requireFunction(handler, "raft.onStatusChange")),
    status,
    propose: (command) => requestOfLeader("propose", `,"command":${toJson(command, "a command")}`),
    confirmLeader: () => requestOfLeader("confirm", ""),
    waitForIndex(index) {
      requireIndex(index, "raft.waitForIndex");
      if (index <= appliedIndex) return Promise.resolve();
      return new Promise((resolve) => indexWaiters.push({ index, resolve }));
    },
    compact(index, state) {
      requireIndex(index, "raft.compact");
      if (index > status().appliedIndex) throw new RangeError(`entry ${index} has not been applied yet`);
      effects.push(`{"compact":{"index":${index},"state":${toJson(state, "a snapshot")}}}`);
    },
  };

  // The API of test clients, which `docs/exercises.md` documents.

  let lastOperationId = 0;
  let hasPassedCheck = false;

  const report = (kind, payload) => emit("test", { [kind]: payload });

  /** The history checker compares texts, and `null` stands for a key that does not exist. */
  function historyValue(value) {
    if (value == null) return null;
    return typeof value === "string" ? value.toWellFormed() : stringify(value);
  }

  function beginOperation(details) {
    const id = ++lastOperationId;
    report("begin", { id, ...details });
    const end = (outcome, results = []) => void report("end", { id, outcome, results: results.map(historyValue) });
    return {
      id,
      ok: (results) => end("ok", results),
      abort: () => end("aborted"),
      fail: () => end("failed"),
      timeout: () => end("unknown"),
    };
  }

  const test = {
    run(task) {
      report("task", "started");
      const finish = () => report("task", "finished");
      (async () => task())().then(finish, (error) => {
        if (error === CHECK_FAILED) finish();
        else emit("throw", describeError(error));
      });
    },
    check(condition, complaint) {
      if (!condition) test.fail(typeof complaint === "function" ? complaint() : complaint);
      if (!hasPassedCheck) report("check", null);
      hasPassedCheck = true;
    },
    fail(complaint) {
      report("check", plainText(complaint).toWellFormed());
      throw CHECK_FAILED;
    },
    format,
    clientIds: () => [...identity.clients],
    begin(accesses = []) {
      const encode = ([kind, key, ...values]) => ({ kind, key: String(key), values: values.map(historyValue) });
      return beginOperation({ accesses: accesses.map(encode) });
    },
    transaction() {
      const operation = beginOperation({ isTransaction: true });
      const encode = ([kind, key, value]) => {
        const isList = kind === "r" && Array.isArray(value);
        const values = (isList ? value : [value]).map(historyValue);
        return { kind: isList ? "read-list" : kind, key: String(key), values };
      };
      const record = (accesses) => void report("record", { id: operation.id, accesses: accesses.map(encode) });
      return { ...operation, record };
    },
  };

  // Inputs

  /** The compiled program, and afterwards a function that evaluates a name in its top-level scope. */
  let program = null;
  let readVariable = null;

  const inputHandlers = {
    boot(input) {
      identity = input;
      addresses = new Set([...input.nodes, ...input.clients, ...input.services]);
      stored = new Map(input.disk);
      randomState = input.seed | 0;
      const position = [...addresses].indexOf(input.name);
      lastMessageId = input.restartCount * MESSAGE_IDS_PER_BOOT * addresses.size + position;
      if (input.clients.includes(input.name)) globalThis.test = test;
      readVariable = program();
      if (handlers.has("init")) {
        const body = { type: "init", node_id: input.name, node_ids: node.nodeIds() };
        receiveRequest({ src: input.name, dest: input.name, body });
      }
    },
    message({ from, body }) {
      if (body.in_reply_to === undefined) receiveRequest({ src: from, dest: identity.name, body });
      else receiveReply(from, body);
    },
    timer: fireTimer,
    synced() {
      for (const resolve of awaitingCurrentWrite) resolve();
      awaitingCurrentWrite = null;
    },
    apply({ index, command, proposal }) {
      const handler = raftHandlers.apply;
      if (!handler) throw new TypeError("a command has committed, but the program has not called raft.onApply");
      lastHandler = { name: "raft.onApply", handler };
      advanceAppliedIndex(index);
      const request = takeRaftRequest(proposal);
      let result;
      try {
        result = handler(command, index);
      } catch (error) {
        if (!isRpcError(error)) throw error;
        return request?.reject(error);
      }
      if (result instanceof Promise) {
        throw new TypeError("the handler of raft.onApply must not be async: commands take effect one at a time");
      }
      request?.resolve(result);
    },
    skip: ({ index }) => advanceAppliedIndex(index),
    snapshot({ index, state }) {
      const handler = raftHandlers.snapshot;
      if (!handler) throw new TypeError("the node must load a snapshot, but has not called raft.onSnapshot");
      lastHandler = { name: "raft.onSnapshot", handler };
      advanceAppliedIndex(index);
      handler(state, index);
    },
    confirmed: ({ id, index }) => takeRaftRequest(id)?.resolve(index),
    refused: ({ id }) => takeRaftRequest(id)?.reject(notLeader()),
    deposed({ id }) {
      const text = "lost the leadership before the command was applied";
      takeRaftRequest(id)?.reject(new RpcError(INDEFINITE, text, { leader: raftStatus.leader }));
    },
    statusChange: () => raftHandlers.statusChange?.(status()),
  };

  function handleNextEvent() {
    const event = pendingEvents.shift();
    try {
      inputHandlers[event.kind](event);
    } catch (error) {
      reportUncaught(error);
    }
  }

  // Inspection, which runs on a copy of the node.

  const TOP_LEVEL_DECLARATION = /^(?:let|const|var)\s+([A-Za-z_$][\w$]*)/gm;
  const MAX_FIELDS = 24;
  let variableNames = [];

  function topLevelVariables() {
    const variables = {};
    for (const name of variableNames) {
      try {
        const value = readVariable(name);
        // By convention, a name in capitals is a constant and no part of the state.
        if (typeof value !== "function" && value !== node && name !== name.toUpperCase()) variables[name] = value;
      } catch {
        // The pattern also matches lines within comments and strings, which declare nothing.
      }
    }
    return variables;
  }

  function describeLastHandler() {
    if (!lastHandler) return null;
    const { name, type, handler, replyTo } = lastHandler;
    if (handler) return { text: name ?? `node.on(${format(type)})`, line: handler.lineNumber - WRAPPER_LINES };
    if (type !== undefined) return { text: `none for ${format(type)}` };
    return { text: replyTo ? `the code that awaits node.rpc(${format(replyTo)})` : "none, as nothing awaits this reply" };
  }

  function inspect() {
    let shown;
    try {
      shown = describeNode?.() ?? {};
    } catch (error) {
      shown = { fields: { "node.show": error } };
    }
    const entries = Object.entries(shown.fields ?? topLevelVariables()).slice(0, MAX_FIELDS);
    const formatValue = shown.fields ? plainText : format;
    const fields = entries.map(([label, value]) => [label.toWellFormed(), formatValue(value).toWellFormed()]);
    const badge = shown.badge == null ? null : plainText(shown.badge).toWellFormed();
    return stringify({ badge, fields, handler: describeLastHandler() });
  }

  Object.assign(globalThis, {
    node,
    disk,
    raft,
    RpcError,
    console: { log, info: log, warn: log, error: log, debug: log },
    setTimeout: timerSetter("setTimeout", false),
    setInterval: timerSetter("setInterval", true),
    clearTimeout: clearTimer,
    clearInterval: clearTimer,
    structuredClone: deepCopy,
    require(name) {
      if (!/(^|\/)node(\.js)?$/.test(name)) throw new TypeError(`a program cannot load ${format(name)}`);
      return node;
    },
  });
  Math.random = random;
  globalThis.performance = { now: node.now };

  /** Supports the types that the state of a node usually has, but no cycles. */
  function deepCopy(value) {
    if (typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map(deepCopy);
    if (value instanceof Map) return new Map(deepCopy([...value]));
    if (value instanceof Date) return new Date(value);
    if (value instanceof Set) return new Set(deepCopy([...value]));
    return Object.fromEntries(deepCopy(Object.entries(value)));
  }

  // The functions that `engine.rs` calls.
  return {
    load(compiled) {
      program = compiled;
      variableNames = Array.from(String(compiled).matchAll(TOP_LEVEL_DECLARATION), (match) => match[1]);
    },
    deliver(text) {
      const step = parse(text);
      now = step.now;
      raftStatus = step.raft;
      pendingEvents = step.inputs;
      handleNextEvent();
    },
    /** Handles the next event and returns nothing, or returns the step's effects if no event is left. */
    advance() {
      if (pendingEvents.length > 0) {
        handleNextEvent();
        return "";
      }
      if (unhandledRejections.size > 0) {
        unhandledRejections.forEach(reportUncaught);
        unhandledRejections.clear();
      }
      if (awaitingNextWrite.length > 0 && !awaitingCurrentWrite) startWrite();
      const text = `[${effects.join(",")}]`;
      effects = [];
      return text;
    },
    inspect,
    describeError: (error) => stringify(describeError(error)),
    /** Receives the reason only if the promise has just been rejected, and not if it has got a handler. */
    trackRejection(promise, ...reason) {
      if (reason.length > 0) unhandledRejections.set(promise, reason[0]);
      else unhandledRejections.delete(promise);
    },
  };
})();
