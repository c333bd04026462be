import { LockRefusedError, LockTimeoutError, LockUnavailableError } from "../errors.js";
import { secondsHint } from "../input/seconds.js";
import type { Terms } from "../input/terms.js";
import { quote } from "../text.js";
import { Cancel } from "./cancel.js";
import type { Call, Connection } from "./connection.js";
import { HeldLock, type LockTable } from "./lock.js";
import { MAX_OLD_CONNECTIONS, Operation } from "./operation.js";
import type { Attempts } from "./replay.js";
import { Reporter } from "./reporter.js";
import { NO_REPLY } from "./router.js";
import { acquireArgs, codeOf, limitSuffix, type Reply } from "./wire.js";

/** A connection that breaks after an acquire has waited on it this long begins a new outage. */
const STABLE_AFTER = 1000;
/** How long a failed acquire waits for the details of its error. */
const LOOKUP_TIMEOUT = 500;
const OWN_LOCK = "it is held by this client, and locks are not reentrant";

/** Acquires one key, and reports that to the hook. */
export function acquire(table: LockTable, key: string, terms: Terms): Promise<HeldLock> {
  const { session } = table;
  if (terms.wait > 0 && table.keys.excludes(key, terms.limit)) {
    session.warnOnce("nested", `waiting for ${quote(key)}, but ${OWN_LOCK}`);
  }
  const reporter = session.settings.hook && new Reporter(session.settings, session.clock, key);
  const granted = awaitGrant(table, key, terms, reporter);
  if (reporter) granted.catch((error) => reporter.emit("acquire", reporter.began, error));
  return granted;
}

/** Starts over if a grant after a wait had expired when it arrived, or may have. */
async function awaitGrant(table: LockTable, key: string, terms: Terms, reporter?: Reporter) {
  const { session } = table;
  const waitUntil = session.clock.now() + terms.wait;
  for (;;) {
    const acquisition = new Acquisition(table, key, terms, waitUntil);
    const lock = await acquisition.run();
    // Without this renewal, a process that was paused could work alongside the next holder.
    if (lock.lease.guessed) await lock.lease.confirm(terms.signal);
    if (lock.held && !lock.lease.guessed && !terms.signal?.aborted) {
      lock.reporter = reporter;
      reporter?.granted(lock.token);
      return lock;
    }
    await session.waitBriefly(lock.discard());
    terms.signal?.throwIfAborted();
    if (!acquisition.waited) lock.check();
  }
}

/** One acquire. Every attempt has the same tag, so it keeps its place in the queue. */
class Acquisition extends Operation {
  /** Whether the server was allowed to queue the last attempt. */
  waited = false;

  readonly #tag: number;
  readonly #lease: number;
  #oldConnections: readonly number[] = [];
  /** The current attempt, and when its reply is overdue. */
  #call: Call | undefined;
  #due = Infinity;

  constructor(
    private readonly table: LockTable,
    private readonly key: string,
    private readonly terms: Terms,
    private readonly waitUntil: number,
  ) {
    super(table.session, table.session.turns.A++, terms.signal);
    this.#tag = table.session.identity.nextAcquireTag();
    this.#lease = Math.max(terms.lease, terms.atLeast);
  }

  async run(): Promise<HeldLock> {
    try {
      for (;;) {
        const connection = this.pick();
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
        const reply = call.finalReply;
        if (reply?.kind === "A") return this.#granted(call, reply.token);
        if (reply) throw await this.#denied(connection, reply);
        if (!call.reply) this.#noteUnanswered(call);
        if (call.outdated) this.restartSearch();
        this.noteFailure(connection);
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
    const args = acquireArgs(this.#lease, this.terms.limit, wait);
    connection.giveUp(this.#oldConnections);
    this.#call = connection.send({ op: "A", tag: this.#tag, args, key: this.key }, this.wake);
    this.#due = this.#call.sent + wait + this.session.settings.pingTimeout;
    this.waited = wait > 0;
    return this.#call;
  }

  #attempts(last: Connection | undefined): Attempts {
    const oldConnections = this.#oldConnections;
    return { key: this.key, tag: this.#tag, lease: this.#lease, oldConnections, last };
  }

  #granted(call: Call, token: string): HeldLock {
    const lock = new HeldLock(this.table, token, this.terms, this.#attempts(call.connection));
    lock.lease.start(call.notBefore, call.received, this.waited);
    return lock;
  }

  #noteUnanswered({ sent, connection }: Call): void {
    const now = this.clock.now();
    if (now < this.#due && now - sent >= STABLE_AFTER) this.restartSearch();
    this.#oldConnections = [...this.#oldConnections, connection.number].slice(-MAX_OLD_CONNECTIONS);
  }

  async #denied(connection: Connection, reply: Reply): Promise<Error> {
    // A refusal concerns only this attempt, so the earlier ones must still be cancelled.
    if (reply.kind === "E") {
      const detail = reply.code === "bad-lease" ? await this.#explainLease(connection) : undefined;
      return new LockRefusedError(this.key, reply.code, detail);
    }
    this.session.replay.abandon(this.#attempts(connection));
    this.#oldConnections = [];
    const own = this.table.keys.excludes(this.key, this.terms.limit);
    const hint = own ? OWN_LOCK : secondsHint("wait", this.terms.wait);
    const who = this.terms.holderLookup ? await this.#askForBlocker(connection) : undefined;
    return new LockTimeoutError(this.key, who?.kind === "W" ? who.holder : null, hint);
  }

  async #explainLease(connection: Connection): Promise<string | undefined> {
    // An older server reads the limit as part of the lease. It does not know "who" either.
    if (this.terms.limit > 1 && codeOf(await this.#askWho(connection)) === "bad-lease") {
      return "the server is too old for shared locks; upgrade caddylock on every node";
    }
    if (this.terms.atLeast <= this.terms.lease) return undefined;
    return "atLeast exceeds the max_lease of the server or of this client's quota";
  }

  async #askForBlocker(connection: Connection): Promise<Reply | undefined> {
    const reply = await this.#askWho(connection, this.terms.limit);
    // An older server can only name the holder.
    return this.terms.limit > 1 && codeOf(reply) === "bad-lease" ? this.#askWho(connection) : reply;
  }

  #askWho(connection: Connection, limit = 1): Promise<Reply | undefined> {
    const request = {
      op: "W",
      tag: this.session.identity.nextTag(),
      args: limitSuffix(limit),
      key: this.key,
    } as const;
    return connection.roundTrip(request, LOOKUP_TIMEOUT, this.signal);
  }

  /** Starts to cancel the acquire, unless no server can know of it. */
  #cancel(): Promise<void> | undefined {
    if (!this.#call && this.#oldConnections.length === 0) return undefined;
    this.#call?.connection.forget(this.#call);
    const attempts = this.#attempts(this.#call?.connection);
    this.session.replay.abandon(attempts);
    return this.session.track(new Cancel(this.session, attempts).send());
  }
}
