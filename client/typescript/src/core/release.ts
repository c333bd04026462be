import { LockLostError, LockNotHeldError, LossReason } from "../errors.js";
import { messageOf, quote } from "../text.js";
import { Repeatable, refusal } from "./repeatable.js";
import type { Session } from "./session.js";
import { formatTime, isNotHeld, type Reply, type Request } from "./wire.js";

/** How long a caller waits for a release. */
export const RELEASE_TIMEOUT = 5000;

/** How a scheduled job has ended. */
export type Outcome = "ok" | "failed" | "unstarted";

/** Releases the lock of a token, or makes its lease end at keepUntil if that is not 0. */
export class Release extends Repeatable {
  /** Marks the release of a lock with atLeast, so that the server records a run. */
  endsRun = false;
  outcome: Outcome | undefined;

  /** @param owner The client ID that acquired the lock, if this client did. */
  constructor(
    session: Session,
    key: string,
    private readonly token: string,
    private readonly keepUntil = 0,
    private readonly owner?: string,
  ) {
    super(session, "R", key, token);
    this.searchTimeout = Infinity;
    this.duringClose = true;
    this.duringRefusal = owner !== undefined;
  }

  /** Retries for RELEASE_TIMEOUT, and then in the background until leaseEnd, which is 0 if unknown. */
  send(leaseEnd: number): Promise<void> {
    this.deadline = this.clock.now() + RELEASE_TIMEOUT;
    return this.run().then(
      (reply) => this.#finish(reply, leaseEnd),
      (error) => {
        if (leaseEnd > this.deadline) this.sendInBackground(leaseEnd).catch(() => {});
        throw error;
      },
    );
  }

  /** Retries until leaseEnd, without delaying a close or an exit. It logs its failure. */
  async sendInBackground(leaseEnd: number): Promise<void> {
    this.deadline = leaseEnd;
    try {
      this.#finish(await this.run(), leaseEnd);
    } catch (error) {
      if (!isLoss(error)) logFailedRelease(this.session, this.key, error);
      throw error;
    }
  }

  override request(tag: number): Request {
    const isFinal = this.endsRun || this.keepUntil !== 0;
    const facts = (isFinal ? "+final" : "") + (this.outcome ? `+outcome=${this.outcome}` : "");
    if (this.keepUntil === 0) {
      return { op: "R", tag, args: this.token, key: this.key, facts };
    }
    const lease = formatTime(Math.max(1, this.keepUntil - this.clock.now()));
    return { op: "K", tag, args: `${this.token} ${lease}`, key: this.key, facts };
  }

  protected override throwIfStopped(): void {
    if (this.owner !== undefined && this.owner !== this.session.identity.id) {
      throw new LockLostError(this.key, BigInt(this.token), LossReason.Copied);
    }
    super.throwIfStopped();
  }

  #finish(reply: Reply, leaseEnd: number): void {
    // "Not held" is a success if an earlier attempt may have released the lock.
    if (reply.kind === "E" && !(isNotHeld(reply.code) && this.attempts > 1)) {
      throw refusal(this.session, this.key, this.token, reply.code);
    }
    if (this.keepUntil === 0) this.session.replay.noteRelease(this.key, this.token, leaseEnd);
  }
}

function isLoss(error: unknown): boolean {
  return error instanceof LockNotHeldError || error instanceof LockLostError;
}

/** Logs a failed release whose error no caller receives. */
export function logFailedRelease(session: Session, key: string, error: unknown): void {
  session.log("warn", `could not release ${quote(key)}, so it will expire: ${messageOf(error)}`);
}
