// Most lock libraries take seconds, so a very short time is more often a mistake than a wish.

/** Below these many milliseconds, the value of an option looks like seconds. */
const LIMITS = {
  lease: 1000,
  atLeast: 1000,
  atMost: 1000,
  margin: 100,
  wait: 100,
  unavailableAfter: 100,
  dialTimeout: 100,
  pingInterval: 100,
  pingTimeout: 100,
};

export type TimeOption = keyof typeof LIMITS;

/** Returns a hint about the unit if a time looks like seconds. */
export function secondsHint(option: TimeOption, time: number): string | undefined {
  if (time === 0 || time >= LIMITS[option]) return undefined;
  return `${option} is only ${time} milliseconds; for ${time} seconds, write ${time * 1000}`;
}
