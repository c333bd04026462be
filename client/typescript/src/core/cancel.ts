import { messageOf, quote } from "../text.js";
import type { Call, Connection } from "./connection.js";
import { FIRST_ATTEMPT_TIMEOUT, Repeatable } from "./repeatable.js";
import type { Attempts } from "./replay.js";
import { NO_REPLY } from "./router.js";
import type { Session } from "./session.js";

/** How long a server keeps a silent waiter by default: client_timeout plus reconnect_grace. */
const WAITER_EXPIRY = 20_000;

/** Removes an acquire from the server, whether it waits there or was granted. */
export class Cancel extends Repeatable {
  readonly #acquiredOn: Connection | undefined;

  constructor(session: Session, { key, tag, lease, oldConnections, last }: Attempts) {
    super(session, "C", key, String(tag));
    this.preferred = this.#acquiredOn = last;
    this.oldConnections = last ? [...oldConnections, last.number] : oldConnections;
    this.searchTimeout = Infinity;
    this.deadline = this.clock.now() + WAITER_EXPIRY + lease;
    this.duringClose = this.duringRefusal = true;
  }

  /** Retries until the waiter and any lease granted to it must have expired. It never rejects. */
  async send(): Promise<void> {
    try {
      await this.run();
    } catch (error) {
      const reason = messageOf(error);
      this.session.log("warn", `could not cancel the acquire of ${quote(this.key)}: ${reason}`);
    }
  }

  /** An attempt on any other connection would end the acquire's with an X. */
  protected override pick(): Connection | undefined {
    const picked = super.pick();
    return picked && (this.session.router.usable.find((c) => c === this.#acquiredOn) ?? picked);
  }

  /**
   * A late attempt costs its connection, because the acquire may still be in transit there. A redial
   * would add to the load of a slow server, so the attempt gets as long as a ping. A client that is
   * closing has no such time, and must still free the key behind a half-open connection.
   */
  protected override replyDue({ sent }: Call): number {
    const { state, settings } = this.session;
    return sent + Math.max(FIRST_ATTEMPT_TIMEOUT, state === "open" ? settings.pingTimeout : 0);
  }

  protected override handleLate(call: Call): void {
    super.handleLate(call);
    if (this.clock.now() < this.replyDue(call)) return; // Only the operation's deadline has passed.
    call.connection.close(new Error(NO_REPLY));
    this.oldConnections = [...this.oldConnections, call.connection.number];
  }
}
