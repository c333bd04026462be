import { LockNotHeldError } from "../errors.js";
import type { Call, Connection } from "./connection.js";
import { Operation } from "./operation.js";
import { NO_REPLY } from "./router.js";
import type { Session } from "./session.js";
import { isNotHeld, type Reply, type Request } from "./wire.js";

/** How long the first attempt waits for a reply before the client tries the next connection. */
export const FIRST_ATTEMPT_TIMEOUT = 1000;
const MAX_LATE_ATTEMPTS = 8;

/**
 * Retries a request that is safe to repeat: a release, a renewal, a cancel or a query.
 *
 * A late attempt can still deliver the reply, because the server may only be slow. Each one doubles
 * the timeout, so that retries add little to the load of a slow server.
 */
export class Repeatable extends Operation {
  /** The connections to give up before each attempt. */
  oldConnections: readonly number[] = [];
  /** Until this instant, a renewal waits for the replies of earlier ones instead. */
  giveUpAt = -Infinity;
  /** The connections on which an attempt may still be in transit. */
  readonly unanswered: number[] = [];
  /** When the answered attempt was sent. */
  answeredSent = 0;

  /** Counts the attempts that a server may have executed. */
  protected attempts = 0;
  protected attemptTimeout = FIRST_ATTEMPT_TIMEOUT;
  /** The connection for the first attempt, if it matters. */
  protected preferred: Connection | undefined;
  readonly #calls: Call[] = [];

  constructor(
    session: Session,
    private readonly op: Request["op"],
    protected readonly key: string,
    private readonly args = "",
    signal?: AbortSignal,
  ) {
    super(session, session.turns[op]++, signal);
  }

  /** Retries until a server executes or refuses the request. After a rejection it can run again. */
  async run(): Promise<Reply> {
    try {
      for (;;) {
        const connection = this.preferred ?? this.pick();
        this.preferred = undefined;
        if (connection && !this.#awaitsEarlierRenewals(connection)) {
          const call = this.#send(connection);
          while (!this.#calls.some(isDone) && this.#mayWait(call)) {
            await this.sleep(this.replyDue(call));
          }
        } else {
          await this.awaitRoute();
        }
        const reply = this.#takeReply();
        if (reply) return reply;
      }
    } finally {
      while (this.#calls.length > 0) this.#dropOldest();
    }
  }

  protected request(tag: number): Request {
    return { op: this.op, tag, args: this.args, key: this.key };
  }

  /** Adds an attempt that a server may execute, or removes one that had no effect. */
  protected countAttempt(delta: 1 | -1): void {
    this.attempts += delta;
  }

  /** Returns when an attempt becomes late. */
  protected replyDue(call: Call): number {
    return call.sent + this.attemptTimeout;
  }

  protected handleLate({ connection }: Call): void {
    const doubled = Math.min(2 * this.attemptTimeout, this.session.settings.pingTimeout);
    this.attemptTimeout = Math.max(this.attemptTimeout, doubled);
    connection.link.error = new Error(NO_REPLY);
    this.noteFailure(connection);
  }

  #send(connection: Connection): Call {
    if (this.#calls.length > MAX_LATE_ATTEMPTS) this.#dropOldest();
    this.countAttempt(1);
    connection.giveUp(this.#toGiveUp());
    const call = connection.send(this.request(this.session.identity.nextTag()), this.wake);
    this.#calls.push(call);
    return call;
  }

  /** Reports whether an X on the connection would end another that may only be slow. */
  #awaitsEarlierRenewals(connection: Connection): boolean {
    if (this.oldConnections.length === 0 || this.clock.now() >= this.giveUpAt) return false;
    const { router, state } = this.session;
    const others = this.#toGiveUp().flatMap((number) => router.find(number) ?? []);
    const { address } = connection.link;
    return state === "open" && others.some((c) => c !== connection && c.link.address === address);
  }

  /** Returns oldConnections. A renewal leaves out the connections that have answered. */
  #toGiveUp(): readonly number[] {
    if (this.op === "C" || this.oldConnections.length === 0) return this.oldConnections;
    const { router } = this.session;
    return this.oldConnections.filter((n) => router.find(n)?.forgottenRenewals.size !== 0);
  }

  #mayWait(call: Call): boolean {
    this.throwIfStopped();
    if (this.clock.now() < Math.min(this.replyDue(call), this.deadline)) return true;
    this.handleLate(call);
    return false;
  }

  /** Removes the finished attempts, and returns the first final reply among them. */
  #takeReply(): Reply | undefined {
    for (let call = this.#calls.find(isDone); call; call = this.#calls.find(isDone)) {
      this.#calls.splice(this.#calls.indexOf(call), 1);
      if (call.finalReply) {
        this.answeredSent = call.sent;
        return call.reply;
      }
      if (call.reply) this.countAttempt(-1);
      else this.unanswered.push(call.connection.number);
      this.noteFailure(call.connection);
    }
    return undefined;
  }

  #dropOldest(): void {
    const call = this.#calls.shift();
    if (!call || call.reply) return;
    call.connection.forget(call);
    this.unanswered.push(call.connection.number);
  }
}

function isDone(call: Call): boolean {
  return call.done;
}

/** Returns the error for a refused release or renewal. */
export function refusal(session: Session, key: string, token: string, code: string): Error {
  if (isNotHeld(code)) return new LockNotHeldError(key, BigInt(token), code);
  return session.refused(key, code);
}
