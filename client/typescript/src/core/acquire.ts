import { LeaseTooShortError, LockRefusedError, LockTimeoutError } from "../errors.js";
import { secondsHint } from "../input/seconds.js";
import type { Terms } from "../input/terms.js";
import { quote } from "../text.js";
import { Acquisition, LOOKUP_TIMEOUT } from "./acquisition.js";
import { Cancel } from "./cancel.js";
import type { Call, Connection } from "./connection.js";
import { HeldLock, type LockTable } from "./lock.js";
import type { Attempts } from "./replay.js";
import { Reporter } from "./reporter.js";
import { acquireArgs, CANDIDATE_WAIT, limitSuffix, type Reply, type Request } from "./wire.js";

/**
 * A candidate asks for offers only with a shorter lease, because a busy event loop misses them.
 * From this lease on, the server drops a dead candidate before its dead leader's lease ends.
 */
const OFFER_BELOW_LEASE = 30_000;
/** A takeover or a pause costs one or two grants, but a lease that is too short costs all. */
const MAX_LATE_GRANTS = 5;
const OWN_LOCK = "it is held by this client, and locks are not reentrant";

/** Acquires one key, and reports that to the hook. */
export function acquire(table: LockTable, key: string, terms: Terms): Promise<HeldLock> {
  const { session } = table;
  session.warnIfMisread(key);
  if (terms.wait > 0 && table.keys.excludes(key, terms.limit)) {
    session.warnOnce("nested", `waiting for ${quote(key)}, but ${OWN_LOCK}`);
  }
  const reporter = session.settings.hook && new Reporter(session.settings, session.clock, key);
  const granted = awaitGrant(table, key, terms, reporter);
  if (reporter) granted.catch((error) => reporter.notGranted(error, terms.ifAvailable));
  return granted;
}

/** Starts over if a grant after a wait had expired when it arrived, or may have. */
async function awaitGrant(table: LockTable, key: string, terms: Terms, reporter?: Reporter) {
  const { session } = table;
  const waitUntil = session.clock.now() + terms.wait;
  let roundTrip = Infinity;
  for (let attempt = 0; attempt < MAX_LATE_GRANTS; attempt++) {
    const acquisition = new KeyAcquisition(table, key, terms, waitUntil);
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
    roundTrip = Math.min(roundTrip, acquisition.took);
  }
  const advice = secondsHint("lease", terms.lease) ?? "use a longer lease";
  const margin = terms.margin > 0 ? `, less a margin of ${terms.margin} ms,` : "";
  throw new LeaseTooShortError(
    key,
    `the lease of ${terms.lease} ms${margin} ran out ${MAX_LATE_GRANTS} times in a row before a ` +
      `server confirmed it, at a round trip of up to ${Math.ceil(roundTrip)} ms; ${advice}`,
  );
}

/** The acquire of one key. */
class KeyAcquisition extends Acquisition<HeldLock> {
  /** How long the grant took. That may include a wait for another holder. */
  took = 0;

  /**
   * Without an offer, a candidate that has died with its leader would get the key for a lease. No
   * client of the fake dies, and there an offer would let a test's next call overtake this one.
   */
  get #wantsOffer(): boolean {
    const { wait, lease } = this.terms;
    return wait === CANDIDATE_WAIT && lease < OFFER_BELOW_LEASE && !this.session.runtime.instant;
  }

  protected request(wait: number, facts: string): Request {
    const args = acquireArgs(this.lease, this.terms.limit, wait);
    const offer = this.#wantsOffer ? "+offer" : "";
    return { op: "A", tag: this.tag, args, key: this.key, facts: offer + facts };
  }

  protected granted(call: Call): HeldLock | undefined {
    if (call.reply?.kind !== "A") return undefined;
    const { token } = call.reply;
    const lock = new HeldLock(this.table, token, this.terms, this.attempts(call.connection));
    lock.lease.start(call.notBefore, call.received, this.waited);
    this.took = call.received - call.notBefore;
    return lock;
  }

  protected async denied(connection: Connection, reply: Reply): Promise<Error> {
    // A refusal concerns only this attempt, so the earlier ones must still be cancelled.
    if (reply.kind === "E") {
      if (reply.code === "denied") return this.explainDenial(connection, this.key);
      const detail = reply.code === "bad-lease" ? this.explainAtLeast() : undefined;
      return new LockRefusedError(this.key, reply.code, detail);
    }
    this.session.replay.abandon(this.attempts(connection));
    this.oldConnections = [];
    const own = this.table.keys.excludes(this.key, this.terms.limit);
    const hint = own ? OWN_LOCK : secondsHint("wait", this.terms.wait);
    const who = this.terms.holderLookup ? await this.#askWho(connection) : undefined;
    return new LockTimeoutError(this.key, who?.kind === "W" ? who.holder : null, hint);
  }

  #askWho(connection: Connection): Promise<Reply | undefined> {
    const request = {
      op: "W",
      tag: this.session.identity.nextTag(),
      args: limitSuffix(this.terms.limit),
      key: this.key,
    } as const;
    return connection.roundTrip(request, LOOKUP_TIMEOUT, this.signal);
  }

  protected cancel(attempts: Attempts): Promise<void> | undefined {
    if (!attempts.last && attempts.oldConnections.length === 0) return undefined;
    this.session.replay.abandon(attempts);
    return new Cancel(this.session, attempts).send();
  }
}
