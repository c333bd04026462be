// Acquiring any few members of a pool. The server chooses them.

import { LockRefusedError, LockTimeoutError } from "../errors.js";
import type { Members } from "../input/members.js";
import { secondsHint } from "../input/seconds.js";
import type { Terms } from "../input/terms.js";
import { Acquisition } from "./acquisition.js";
import { Cancel } from "./cancel.js";
import type { Call, Connection } from "./connection.js";
import { HeldLock, type LockTable } from "./lock.js";
import { HeldLocks } from "./multilock.js";
import type { Attempts } from "./replay.js";
import { Reporter } from "./reporter.js";
import type { Session } from "./session.js";
import { acquireArgs, POOL_KEY, type Reply, type Request } from "./wire.js";

/** Acquires members, and reports that to the hook. */
export async function acquireMembers(
  table: LockTable,
  members: Members,
  terms: Terms,
): Promise<HeldLock | HeldLocks> {
  const { session } = table;
  const { settings, clock } = session;
  for (const key of members.keys) session.warnIfMisread(key);
  const reporter = settings.hook && new Reporter(settings, clock, members.label);
  let locks: HeldLock[] = [];
  try {
    locks = await new PoolAcquisition(table, members, terms).run();
    terms.signal?.throwIfAborted();
    for (const lock of locks) lock.check();
  } catch (error) {
    await session.waitBriefly(join(locks).discard());
    reporter?.notGranted(error, terms.ifAvailable);
    throw error;
  }

  const [first] = locks;
  const result = members.single && first ? first : join(locks);
  for (const lock of locks) {
    lock.reporter = reporter && new Reporter(settings, clock, lock.key, reporter.began);
    lock.reporter?.granted(lock.token);
  }
  return result;
}

function join(locks: readonly HeldLock[]): HeldLocks {
  const controller = new AbortController();
  for (const lock of locks) lock.onEnd = () => controller.abort(lock.reason);
  return new HeldLocks(locks, controller.signal);
}

/** The acquire of a pool. Its key only describes the pool, and is never sent. */
class PoolAcquisition extends Acquisition<HeldLock[]> {
  constructor(
    table: LockTable,
    private readonly members: Members,
    terms: Terms,
  ) {
    super(table, members.label, terms, table.session.clock.now() + terms.wait);
  }

  protected request(wait: number, facts: string): Request {
    const { keys, take } = this.members;
    return {
      op: "A",
      tag: this.tag,
      facts: take > 1 ? `+take=${take}${facts}` : facts,
      args: acquireArgs(this.lease, 1, wait),
      key: POOL_KEY,
      list: { keys, limit: this.terms.limit, take },
    };
  }

  protected granted({ reply, connection, sent, received }: Call): HeldLock[] | undefined {
    if (reply?.kind !== "G") return undefined;

    const locks: HeldLock[] = [];
    for (const [index, key] of this.members.keys.entries()) {
      const attempts = this.attempts(connection, key);
      const token = reply.tokens.get(index);
      if (token) {
        const tag = this.session.identity.nextTag();
        locks.push(new HeldLock(this.table, token, this.terms, attempts, tag, true));
      } else {
        // Another node may have granted this member to an unanswered attempt.
        this.session.replay.abandon(attempts);
      }
    }

    for (const { lease } of locks) lease.start(sent, received, false);
    return locks;
  }

  protected denied(connection: Connection, reply: Reply): Promise<Error> | Error {
    if (reply.kind !== "E") {
      return new LockTimeoutError(this.key, null, secondsHint("wait", this.terms.wait));
    }

    const key = this.members.keys.includes(reply.key) ? reply.key : this.key;
    if (reply.code === "denied") return this.explainDenial(connection, key, this.members.keys[0]);
    const detail = reply.code === "bad-lease" ? this.explainAtLeast() : undefined;
    return new LockRefusedError(key, reply.code, detail);
  }

  protected cancel(attempts: Attempts): Promise<void> | undefined {
    const { keys, take } = this.members;
    const mayHoldSome = this.turnedAway && take > 1;
    if (!attempts.last && attempts.oldConnections.length === 0 && !mayHoldSome) return undefined;

    for (const key of keys) this.session.replay.abandon({ ...attempts, key });
    return new PoolCancel(this.session, attempts, keys).send();
  }
}

/** Cancels at every member. */
class PoolCancel extends Cancel {
  constructor(
    session: Session,
    attempts: Attempts,
    private readonly keys: readonly string[],
  ) {
    super(session, attempts);
  }

  protected override request(tag: number): Request {
    return { ...super.request(tag), key: POOL_KEY, list: { keys: this.keys, limit: 1, take: 1 } };
  }
}
