// Instruments the browser APIs whose use the tests cannot observe in the DOM.

const nativeSetTimeout = window.setTimeout.bind(window);
export const sleep = (ms) => new Promise((resolve) => nativeSetTimeout(resolve, ms));

// Counts recurring work. A one-shot timer counts when it is scheduled, not when it fires, because
// a harmless one may fire seconds after its component has unmounted.
let activity = 0;
for (const name of ["setTimeout", "requestAnimationFrame"]) {
  const schedule = window[name].bind(window);
  window[name] = (...args) => {
    activity++;
    return schedule(...args);
  };
}
const nativeSetInterval = window.setInterval.bind(window);
window.setInterval = (callback, delay) =>
  nativeSetInterval(() => {
    activity++;
    callback();
  }, delay);
export const timer_activity = () => activity;

const listeners = new Map();
for (const target of [window, document]) {
  const { addEventListener, removeEventListener } = target;
  target.addEventListener = (type, listener, options) => {
    listeners.set(listener, type);
    addEventListener.call(target, type, listener, options);
  };
  target.removeEventListener = (type, listener, options) => {
    listeners.delete(listener);
    removeEventListener.call(target, type, listener, options);
  };
}
export const global_listeners = () => [...listeners.values()].sort();

// A panic in an effect or event handler does not reach the test's own task.
const errors = [];
window.onerror = (message) => void errors.push(String(message));
window.onunhandledrejection = ({ reason }) => void errors.push(String(reason));
for (const level of ["warn", "error"]) {
  const log = console[level];
  console[level] = (...args) => {
    errors.push(args.join(" "));
    log(...args);
  };
}
export const take_errors = () => errors.splice(0);

// Synthetic clicks lack the user activation that the real clipboard requires.
const copied = [];
const record_copy = async (text) => void copied.push(text);
navigator.clipboard.writeText = record_copy;
export function refuse_next_copy() {
  navigator.clipboard.writeText = async () => {
    navigator.clipboard.writeText = record_copy;
    throw new DOMException("Write permission denied.", "NotAllowedError");
  };
}
export const take_clipboard = () => copied.pop();
