// Declaring the job of a lock, so that the server raises an alert if it fails or does not run.

import type { Terms } from "../input/terms.js";
import { messageOf, quote } from "../text.js";
import type { HeldLock } from "./lock.js";
import { Repeatable } from "./repeatable.js";
import type { Session } from "./session.js";
import { formatTime, type Request } from "./wire.js";

/** Limits the wait for a declaration, because the job matters more than its alert. */
const DECLARE_TIMEOUT = 5000;

/** Declares a key of a new lock. It rejects only if the call or the lock has ended meanwhile. */
export async function declareJob(
  session: Session,
  lock: Pick<HeldLock, "check" | "discard">,
  key: string,
  terms: Terms,
): Promise<void> {
  await new Declaration(session, key, terms).send();
  try {
    terms.signal?.throwIfAborted();
    lock.check();
  } catch (error) {
    await session.waitBriefly(lock.discard());
    throw error;
  }
}

/** Keeps a job from counting as running while it waits for its other keys. It never rejects. */
export function declareUnstarted(session: Session, key: string, terms: Terms): Promise<void> {
  return new Declaration(session, key, terms, "+outcome=unstarted").sendQuietly();
}

class Declaration extends Repeatable {
  readonly #facts: string;

  constructor(session: Session, key: string, { monitor, lease, signal }: Terms, outcome = "") {
    super(session, "Q", key, "", signal);
    this.#facts = `${outcome}+monitor=${formatTime(monitor)}`;
    this.deadline = this.clock.now() + Math.min(DECLARE_TIMEOUT, lease / 3);
  }

  /** Retries until the deadline, and warns of a failure. It never rejects. */
  async send(): Promise<void> {
    try {
      const reply = await this.run();
      if (reply.kind === "E") throw this.session.refused(this.key, reply.code);
    } catch (error) {
      if (this.signal?.aborted || this.session.state !== "open") return;
      this.session.log("warn", `could not monitor ${quote(this.key)}: ${messageOf(error)}`);
    }
  }

  /** Like send, but leaves the warning to the declaration at the job's start. */
  async sendQuietly(): Promise<void> {
    await this.run().catch(() => undefined);
  }

  protected override request(tag: number): Request {
    return { ...super.request(tag), facts: this.#facts };
  }
}
