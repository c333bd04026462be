// The client's behaviour. It gets sockets and timers from a Runtime.
//
// A module imports only those after it in this picture, even for types. It reaches upwards through
// a callback, or through a small interface that it declares.
//
//   assembly   core
//   locks      members, monitor > multilock > acquire > acquisition > lock > lease >
//              reporter, heldkeys
//   requests   release, cancel, rank > repeatable > operation > session
//   routing    replay > router > link > connection
//   basics     context > identity, runtime, sleeper > clock, abort, wire, ring, churnmap
//
// The shared state grows with the layers. A Context has the clock and the ID, a Session adds the
// routes, and a Core joins a session and its locks.

import { ClientClosedError, LossReason } from "../errors.js";
import type { Settings } from "../input/settings.js";
import { quote } from "../text.js";
import { type Connection, Pool } from "./connection.js";
import { LockTable } from "./lock.js";
import { RELEASE_TIMEOUT } from "./release.js";
import { FIRST_ATTEMPT_TIMEOUT } from "./repeatable.js";
import type { Hooks, Runtime } from "./runtime.js";
import { Session } from "./session.js";
import { Sleeper } from "./sleeper.js";
import type { Request } from "./wire.js";

/** Assembles one client, and ends it at a close or an exit. */
export class Core implements Hooks {
  readonly session: Session;
  readonly locks: LockTable;

  readonly #pool = new Pool(
    (token) => this.locks.withToken(token) !== undefined,
    (refused) => this.#becomeNewClient(refused),
  );
  #closed: Promise<void> | undefined;
  readonly #stopRuntime: () => void;

  constructor(settings: Settings, runtime: Runtime) {
    this.session = new Session(settings, runtime, this.#pool);
    this.locks = new LockTable(this.session);
    this.#stopRuntime = runtime.start(this);
    for (const link of this.session.router.configured) link.dialAt(runtime.clock.now());
  }

  /** Leaves the ID and its locks to a copy of this process, which the refused hello revealed. */
  #becomeNewClient(refused: Connection): void {
    const message = "a copy of this process uses the client's ID";
    this.session.log("warn", `${message}: taking a new ID, and leaving the held locks to the copy`);
    const old = [...this.#pool.connections].filter((c) => c !== refused && c.number !== 0);
    this.session.identity.replaceId();
    this.session.replay.forget();
    for (const connection of old) connection.close(new Error(message));
    for (const lock of this.locks.byTag.values()) lock.lose(LossReason.Copied);
  }

  holdsLocks(): boolean {
    return this.locks.byTag.size > 0;
  }

  sendDuePings(): void {
    for (const connection of this.#pool.connections) connection.pingIfDue();
  }

  recheck(key: string): void {
    for (const lock of this.locks.byTag.values()) if (lock.key === key) lock.lease.renewSoon();
  }

  beforeExit(): void {
    for (const lock of this.locks.byTag.values()) if (lock.live) lock.tell();
    this.#releaseOutsideBlocks();
  }

  atExit(): void {
    const { clock, identity, router } = this.session;
    // Cancel first, so that the released keys do not pass to this client's own waiters.
    for (const connection of this.#pool.connections) {
      for (const { request, sent } of connection.pending.values()) {
        const { op, tag, key, list } = request;
        // An aborted call waits just this long for its cancellation. Its timer uses a sum too, while
        // a difference could be rounded to less than the timeout.
        const late = clock.now() >= sent + FIRST_ATTEMPT_TIMEOUT;
        if (op === "C" && late) this.#repeatElsewhere(request, connection);
        if (op !== "A") continue;
        connection.post({ op: "C", tag: identity.nextTag(), args: `${tag}`, key, list });
      }
    }
    // There is no time for a retry, so each release goes out on every usable connection.
    for (const lock of this.locks.byTag.values()) {
      // A write or a child process that the block has started can outlive this process.
      if (lock.inBlock) continue;
      const release = lock.newRelease();
      for (const connection of router.usable) {
        connection.post(release.request(identity.nextTag()));
      }
    }
    this.session.state = "closed";
    this.session.router.close();
  }

  /**
   * Repeats a late cancellation, because its connection may be half-open. The X also discards the
   * releases in transit there, so a fresh cancellation must not cause one.
   */
  #repeatElsewhere(cancellation: Request, silent: Connection): void {
    const { identity, router } = this.session;
    const other = router.usable.find((connection) => connection !== silent);
    other?.giveUp([silent.number]);
    other?.post({ ...cancellation, tag: identity.nextTag() });
  }

  close(): Promise<void> {
    if (this.session.state === "open") this.#closed = this.#close();
    // An abort listener of a lock may call close again before that assignment.
    return this.#closed ?? Promise.resolve().then(() => this.#closed);
  }

  async #close(): Promise<void> {
    const deadline = this.session.clock.now() + RELEASE_TIMEOUT;
    const sleeper = new Sleeper(this.session.clock);
    this.session.state = "closing";
    this.session.ref();
    this.session.router.wakeAll();
    for (const lock of this.locks.byTag.values()) if (lock.live) lock.tell(new ClientClosedError());
    // In this pause the holders react, and a caller that has just got its lock enters its block.
    if (this.locks.byTag.size > 0) await sleeper.sleep(this.session.clock.now());
    this.#releaseOutsideBlocks();
    if (this.session.watchTasks(sleeper.wake)) await sleeper.sleep(deadline);
    this.session.unref();
    this.#stop();
  }

  #releaseOutsideBlocks(): void {
    for (const lock of this.locks.byTag.values()) if (!lock.inBlock) void lock.discard();
  }

  #stop(): void {
    const left = this.locks.byTag.values();
    if (left.length > 0) {
      const keys = left.map((lock) => quote(lock.key)).join(", ");
      this.session.log(
        "warn",
        `closed while work still runs under ${keys}: left to expire, not released`,
      );
    }
    for (const lock of left) lock.detach();
    this.session.state = "closed";
    this.session.router.close();
    this.session.endPauses();
    this.#stopRuntime();
  }
}
