import type { Settings } from "../input/settings.js";
import type { Clock } from "./clock.js";
import { Identity } from "./identity.js";
import type { Runtime } from "./runtime.js";

/** The state that every layer shares: a client's settings, outside world and ID. */
export class Context {
  readonly clock: Clock;
  readonly log: Settings["log"];
  readonly identity: Identity;

  constructor(
    readonly settings: Settings,
    readonly runtime: Runtime,
  ) {
    this.clock = runtime.clock;
    this.log = settings.log;
    this.identity = new Identity(settings.id, this.clock);
  }
}
