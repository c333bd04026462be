import * as timers from "node:timers";
import { runInNewContext } from "node:vm";

// These are copies, so that the fake timers of a test framework cannot stop the client.
export const { setTimeout, clearTimeout, setInterval, setImmediate, clearImmediate } = timers;

/** Jest can replace process.nextTick before this module loads. The replacement has a clock. */
export const nextTick: (task: () => void) => void =
  "clock" in process.nextTick ? setImmediate : process.nextTick;

/** Date.now, unless a test framework has replaced it before this module loads. */
export const wallClock: () => number =
  "clock" in Date || "isMock" in Date || Object(Date.now).mock
    ? runInNewContext("Date.now")
    : Date.now;

/** Node runs a timer with a longer delay at once. */
export const MAX_DELAY = 2 ** 31 - 1;
