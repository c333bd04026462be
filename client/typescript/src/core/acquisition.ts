import { LockUnavailableError } from "../errors.js";
import type { Terms } from "../input/terms.js";
import type { Call, Connection } from "./connection.js";
import type { LockTable } from "./lock.js";
import { MAX_OLD_CONNECTIONS, Operation } from "./operation.js";
import type { Attempts } from "./replay.js";
import { NO_REPLY } from "./router.js";
import { formatNote, type Reply, type Request, UNKNOWN_TOKEN } from "./wire.js";

/** The server's reply does not name the rule, so this has the likely remedy. */
const ACQUIRE_DENIED =
  "its access rules do not allow it, the access token has expired or was removed, " +
  "or an operator has removed the request from a queue; " +
  "check the key's prefix: a team's keys usually begin with its name, as in TEAM/KEY";

/** How long a failed acquire waits for the details of its error. */
export const LOOKUP_TIMEOUT = 500;

/** A connection that breaks after an acquire has waited on it this long begins a new outage. */
const STABLE_AFTER = 1000;
/** The longest doubt that a power cut causes. A longer one needs an operator. */
const DOUBT_AFTER_POWER_CUT = 60_000;
/** A longer wait, such as a candidate's, counts as unlimited. */
const LONGEST_LIMIT = 365 * 86_400_000;

/** One acquire. Every attempt has the same tag, so it keeps its place in the queue. */
export abstract class Acquisition<Granted> extends Operation {
  /** Whether the server was allowed to queue the last attempt. */
  waited = false;

  protected readonly tag: number;
  protected readonly lease: number;
  protected oldConnections: readonly number[] = [];
  /** Whether a server has turned an attempt away, perhaps after it had begun to execute it. */
  protected turnedAway = false;
  /** The connection of an offer, on which the server takes silence for a dead client. */
  #offeredOn: Connection | undefined;
  /** The current attempt, and when its reply is overdue. */
  #call: Call | undefined;
  #due = Infinity;

  constructor(
    protected readonly table: LockTable,
    protected readonly key: string,
    protected readonly terms: Terms,
    private readonly waitUntil: number,
  ) {
    super(table.session, table.session.turns.A++, terms.signal);
    this.tag = table.session.identity.nextAcquireTag();
    this.lease = Math.max(terms.lease, terms.atLeast);
  }

  protected abstract request(wait: number, facts: string): Request;

  /** Returns the result if the reply of a call is a grant. */
  protected abstract granted(call: Call): Granted | undefined;

  protected abstract denied(connection: Connection, reply: Reply): Promise<Error> | Error;

  /** Starts to cancel the attempts, unless no server can know of them. */
  protected abstract cancel(attempts: Attempts): Promise<void> | undefined;

  async run(): Promise<Granted> {
    try {
      for (;;) {
        const connection = this.#offeredOn ?? this.pick();
        this.#offeredOn = undefined;
        if (!connection) {
          await this.awaitRoute();
          continue;
        }

        const call = this.#send(connection);
        await this.sleep(this.#due);
        this.throwIfStopped();
        // The server may still answer pings, so the connection would not notice.
        if (!call.done) connection.close(new Error(NO_REPLY));
        this.#call = undefined;

        const granted = this.granted(call);
        if (granted) return granted;

        const reply = call.finalReply;
        if (reply && reply.kind !== "O") throw await this.denied(connection, reply);
        if (reply && connection.state === "open") this.#noteOffer(connection);
        else this.#noteFailed(call);
      }
    } catch (error) {
      const cancelled = this.#cancel();
      if (cancelled && !(error instanceof LockUnavailableError)) {
        await this.session.waitBriefly(cancelled);
      }
      throw error;
    }
  }

  #send(connection: Connection): Call {
    const wait = Math.min(this.terms.wait, Math.max(0, this.waitUntil - this.clock.now()));
    connection.giveUp(this.oldConnections);
    const { note } = this.terms;
    const facts = note ? formatNote(note) : "";
    this.#call = connection.send(this.request(wait, facts), this.wake);
    this.#due = this.#call.sent + wait + this.session.settings.pingTimeout;
    this.waited = wait > 0;
    return this.#call;
  }

  protected attempts(last: Connection | undefined, key = this.key): Attempts {
    const oldConnections = this.oldConnections;
    return { key, tag: this.tag, lease: this.lease, oldConnections, last };
  }

  /** Returns the error for a denied key. Asking about any key shows whether the token is known. */
  protected async explainDenial(connection: Connection, key: string, asked = key): Promise<Error> {
    let detail = ACQUIRE_DENIED;
    if (this.session.settings.accessToken) {
      const tag = this.session.identity.nextTag();
      const request = { op: "B", tag, args: "", key: asked } as const;
      const reply = await connection.roundTrip(request, LOOKUP_TIMEOUT, this.signal);
      if (reply?.kind === "B" && reply.cause === "unknown-access-token") detail = UNKNOWN_TOKEN;
    }
    return this.session.refused(key, "denied", detail);
  }

  /** Explains a refused lease if atLeast has lengthened it. */
  protected explainAtLeast(): string | undefined {
    if (this.terms.atLeast <= this.terms.lease) return undefined;
    return "atLeast exceeds the max_lease of the server or of this client's quota";
  }

  #noteOffer(connection: Connection): void {
    this.#offeredOn = connection;
    this.restartSearch();
  }

  #noteFailed(call: Call): void {
    if (call.reply) this.turnedAway = true;
    else this.#noteUnanswered(call);
    if (call.outdated) this.restartSearch();
    if (call.reply?.kind === "E" && this.#waitsFor(call.reply.doubt)) {
      this.doubtEnd = this.clock.now() + call.reply.doubt;
    }
    this.noteFailure(call.connection);
  }

  /** Reports whether to wait for a server that grants nothing for that much longer. */
  #waitsFor(doubt: number): boolean {
    if (doubt === 0 || this.session.settings.unavailableAfterSet) return false;
    const wait = this.waitUntil - this.clock.now();
    if (wait <= LONGEST_LIMIT) return doubt <= wait;
    // A server that keeps restarting names a new end each time, so only the first counts.
    return doubt <= DOUBT_AFTER_POWER_CUT && this.doubtEnd === -Infinity;
  }

  #noteUnanswered({ sent, connection }: Call): void {
    const now = this.clock.now();
    if (now < this.#due && now - sent >= STABLE_AFTER) this.restartSearch();
    this.oldConnections = [...this.oldConnections, connection.number].slice(-MAX_OLD_CONNECTIONS);
  }

  #cancel(): Promise<void> | undefined {
    this.#call?.connection.forget(this.#call);
    const cancelled = this.cancel(this.attempts(this.#call?.connection));
    return cancelled && this.session.track(cancelled);
  }
}
