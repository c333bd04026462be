import { messageOf, quote } from "../text.js";
import type { Connection } from "./connection.js";
import { Repeatable } from "./repeatable.js";
import type { Attempts } from "./replay.js";
import { NO_REPLY } from "./router.js";
import type { Session } from "./session.js";

/** How long a server keeps a silent waiter by default: client_timeout plus reconnect_grace. */
const WAITER_EXPIRY = 20_000;

/** Removes an acquire from the server, whether it waits there or was granted. */
export class Cancel extends Repeatable {
  constructor(session: Session, { key, tag, lease, oldConnections, last }: Attempts) {
    super(session, "C", key, String(tag));
    this.preferred = last;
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

  protected override handleLate(connection: Connection): void {
    super.handleLate(connection);
    connection.close(new Error(NO_REPLY));
    this.oldConnections = [...this.oldConnections, connection.number];
  }
}
