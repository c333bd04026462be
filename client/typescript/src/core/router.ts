import { ClientClosedError, LockRefusedError, LockUnavailableError } from "../errors.js";
import { endpointOf } from "../input/addresses.js";
import type { Connection, Pool } from "./connection.js";
import type { Context } from "./context.js";
import { Link, type LinkObserver, MIN_REDIAL_INTERVAL } from "./link.js";
import { handshakeErrors } from "./runtime.js";
import { describeNotReady, type Reply, rejectsCredentials } from "./wire.js";

/** How long operations wait for a connection to a hinted address before they try other servers. */
const HINT_TIMEOUT = 1000;
/** How long an older active node is ignored. The newer one may never return. */
const GENERATION_TIMEOUT = 15_000;
/** The number of failed dials after which an address learned from a server is dropped. */
const MAX_EXTRA_DIALS = 5;

/** The pause before a request that keeps failing is sent again. */
export const RETRY_INTERVAL = 200;
export const NO_REPLY = "timed out waiting for a reply";
const ACTIVE_CHANGED = "the active lock server changed";

/** Tracks the active node, and decides which connections get requests. */
export class Router implements LinkObserver {
  /** The links to the user's addresses. A single address gets two. */
  readonly configured: readonly Link[];
  /** These callbacks run whenever the usable connections may have changed. */
  readonly watchers = new Set<() => void>();
  /** Counts the connections to an active node that have appeared. */
  activations = 0;

  #usable: Connection[] = [];
  /** The link to an address learned from a server, and when it first dialled. */
  #extra: Link | undefined;
  #extraDial = -Infinity;
  /** The address that a server named as active, and how long operations wait for it. */
  #hint = "";
  #hintUntil = 0;
  /** The newest known generation, and when it was last seen. */
  #generation = 0;
  #generationAt = 0;
  /** The newest generation in which a node called itself active. */
  #confirmedGeneration = 0;
  /** The address that another node reported for a generation newer than that. */
  #reportedActive = "";

  constructor(
    private readonly context: Context,
    private readonly pool: Pool,
    /** Gets each new connection to an active node. */
    private readonly onActive: (connection: Connection) => void,
  ) {
    const { addresses } = context.settings;
    const all = addresses.length === 1 ? [...addresses, ...addresses] : addresses;
    this.configured = all.map((address) => new Link(context, pool, this, address));
    const [first, second] = this.configured;
    if (addresses.length === 1 && first && second) [first.twin, second.twin] = [second, first];
  }

  get links(): readonly Link[] {
    return this.#extra ? [...this.configured, this.#extra] : this.configured;
  }

  /** The connections that get requests. */
  get usable(): readonly Connection[] {
    return this.#usable;
  }

  /** Returns a usable connection, round robin by turn. It returns avoid only if it has no other. */
  pick(turn: number, avoid?: Connection): Connection | undefined {
    const count = this.#usable.length;
    if (count === 0) return undefined;
    const connection = this.#usable[turn % count];
    return connection === avoid ? this.#usable[(turn + 1) % count] : connection;
  }

  /** Like pick, but first drops outdated knowledge, and dials if no connection is usable. */
  pickOrDial(turn: number, avoid?: Connection): Connection | undefined {
    if (this.#hintUntil !== 0 && this.context.clock.now() >= this.#hintUntil) {
      this.#hintUntil = 0;
      this.#refresh();
    }
    this.#expireGeneration();
    if (this.#usable.length === 0) for (const link of this.links) link.requestDial();
    return this.pick(turn, avoid);
  }

  /** Explains why no server is usable. */
  unavailable(advice = ""): LockUnavailableError | LockRefusedError {
    const failures = new Map<string, Error>();
    for (const { address, error } of this.links) {
      if (error instanceof LockRefusedError && error.code !== "not-ready") return error;
      failures.set(address, error ?? failures.get(address) ?? new Error(NO_REPLY));
    }
    const misconfigured = [...failures.values()].some((error) => handshakeErrors.has(error));
    return new LockUnavailableError(failures, misconfigured ? "" : advice);
  }

  /** Reports whether every address has refused the client's credentials since an instant. */
  refusedSince(instant: number): boolean {
    return this.configured.every(
      ({ error, failedAt }) =>
        failedAt >= instant && error instanceof LockRefusedError && rejectsCredentials(error.code),
    );
  }

  /** Applies the reply to a hello, or the notice of a promotion. */
  connected(connection: Connection, activeAddress: string): void {
    const { generation, link } = connection;
    if (connection.active) {
      this.#noteGeneration(connection, link.address, generation);
      this.#closeStale(
        (c) => c.active && c.generation === generation && c.link.address > link.address,
      );
      this.#confirmedGeneration = Math.max(this.#confirmedGeneration, generation);
      if (this.#confirmedGeneration >= this.#generation) this.#reportedActive = "";
      this.#activated(connection);
    } else if (activeAddress !== "?" && activeAddress !== "-" && generation >= this.#generation) {
      this.#noteGeneration(connection, activeAddress, generation);
      this.#followHint(activeAddress);
    }
    this.#refresh();
  }

  disconnected({ link, generation }: Connection): void {
    if (link.address === this.#hint) this.#hint = "";
    if (generation === this.#generation) this.#generationAt = this.context.clock.now();
    this.#refresh();
  }

  /**
   * Reports whether another node has taken over since a connection learned its generation. A redial
   * can then wait. A fleet would waste its handshakes on a node that is stopping.
   */
  hasMovedOn({ link, generation }: Connection): boolean {
    const servedElsewhere = this.#best().some((other) => other.link.address !== link.address);
    return generation < this.#generation && servedElsewhere;
  }

  dialFailed(link: Link): void {
    this.#noteUnreachable(link.address);
    // A refusal stays while no node is active, or calls would mistake it for an outage.
    const refused = link.error instanceof LockRefusedError && rejectsCredentials(link.error.code);
    const stays = refused && this.#active().length === 0;
    if (link === this.#extra && link.failedDials >= MAX_EXTRA_DIALS && !stays) this.#dropExtra();
    this.#refresh();
  }

  /** Records that a server thought to be a standby has executed a request. */
  markActive(connection: Connection): void {
    connection.active = true;
    connection.generation = this.#generation;
    this.#activated(connection);
    this.#refresh();
  }

  /** Records that a server redirected a request or was not ready. */
  handleRetryable(connection: Connection, reply: Reply): void {
    if (reply.kind !== "M") {
      connection.link.error = new Error(describeNotReady(reply));
      return;
    }
    connection.link.error = new Error(`not the active node: redirected to ${reply.address}`);
    connection.markInactive();
    this.#move(connection, reply.address);
    this.#refresh();
  }

  /** Replaces a connection whose credentials have been renewed since its handshake. */
  replaceOutdated(connection: Connection): void {
    connection.link.replaceNow(connection);
    this.#refresh();
  }

  /** Applies a notice that names the active node, or that asks for a new connection. */
  handleNotice(connection: Connection, address: string, generation: number): void {
    if (address === "-") {
      connection.link.replace(connection);
      return;
    }
    const namesItself = address === connection.link.address;
    const current = generation >= this.#generation;
    const promoted = namesItself && connection.standby && current && !connection.draining;
    connection.standby = !namesItself;
    if (promoted) {
      connection.promote(generation);
      this.connected(connection, "-");
      return;
    }

    if (!namesItself) connection.markInactive();
    if (current) {
      this.#noteGeneration(connection, address, generation);
      this.#move(connection, address);
    }
    this.#refresh();
    // Queued acquires get no reply, even if the server was only briefly inactive.
    if (!namesItself || generation !== connection.generation) connection.rerouteAcquires();
  }

  wakeWatchers(): void {
    for (const wake of this.watchers) wake();
  }

  /** Returns the open connection with this number, if there is one. */
  find(number: number): Connection | undefined {
    return [...this.pool.connections].find((c) => c.number === number && c.state === "open");
  }

  /** Wakes all operations, so that they notice that the client is closing. */
  wakeAll(): void {
    this.wakeWatchers();
    for (const { pending } of this.pool.connections) {
      for (const call of pending.values()) call.wake();
    }
  }

  close(): void {
    const reason = new ClientClosedError();
    for (const link of this.links) link.stop(reason);
    for (const connection of this.pool.connections) connection.close(reason);
    this.#usable = [];
    this.wakeAll();
  }

  #activated(connection: Connection): void {
    this.activations++;
    this.onActive(connection);
  }

  #move(from: Connection, address: string): void {
    if (address === from.link.address) from.link.replaceNow(from);
    // During a dial, no request may go to a standby that could be frozen.
    this.#followHint(address);
  }

  #current(): Connection[] {
    return this.links.flatMap((link) => link.connection ?? []);
  }

  #active(): Connection[] {
    return this.#current().filter((c) => c.active && c.generation >= this.#generation);
  }

  #refresh(): void {
    this.#usable = this.#best();
    for (const link of this.configured) link.recall();
    this.wakeWatchers();
  }

  #best(): Connection[] {
    // In a partition, two nodes can be active in one generation. Neither knows the other's grants,
    // so the client uses only the smallest address.
    const active = this.#active();
    const [smallest] = active.map((c) => c.link.address).sort();
    if (smallest) return active.filter((c) => c.link.address === smallest);
    const standbys = this.#current().filter((c) => !c.active);
    const hinted = standbys.filter((c) => c.link.address === this.#hint);
    return hinted.length > 0 || this.context.clock.now() < this.#hintUntil ? hinted : standbys;
  }

  /** Directs requests to an address, unless the client is connected to a known active node. */
  #followHint(address: string): void {
    if (this.#active().length > 0) return;
    this.#hint = address;
    this.#hintUntil = 0;
    const links = this.links.filter((link) => link.address === address);
    if (links.some((link) => link.connection)) return;
    const now = this.context.clock.now();
    this.#hintUntil = now + Math.min(HINT_TIMEOUT, this.context.settings.dialTimeout);
    if (links.length > 0) for (const link of links) link.requestDial();
    else if (endpointOf(address)) this.#addExtra(address, now);
    else this.#noteUnreachable(address);
  }

  #addExtra(address: string, now: number): void {
    this.#dropExtra();
    // Limit the dial rate, in case a server names many addresses in quick succession.
    if (this.#extraDial <= now) {
      this.#extraDial = Math.max(now, this.#extraDial + MIN_REDIAL_INTERVAL);
    }
    this.#extra = new Link(this.context, this.pool, this, address);
    this.#extra.dialAt(this.#extraDial);
  }

  #dropExtra(): void {
    this.#extra?.stop(new Error(ACTIVE_CHANGED));
    this.#extra = undefined;
  }

  /** Records the active node of a generation. The source stays open for its remaining replies. */
  #noteGeneration(source: Connection, address: string, generation: number): void {
    if (generation >= this.#generation) this.#generationAt = this.context.clock.now();
    if (generation <= this.#generation) return;
    if (this.#generation !== 0) this.context.log("info", `${ACTIVE_CHANGED} to ${address}`);
    this.#generation = generation;
    this.#reportedActive = address;
    this.#closeStale((c) => c !== source && c.link.address !== address);
  }

  /** Closes the busy connections to superseded nodes, which may never reply. */
  #closeStale(isStale: (connection: Connection) => boolean): void {
    for (const connection of this.pool.connections) {
      if (connection.pending.size > 0 && isStale(connection)) {
        connection.close(new Error(ACTIVE_CHANGED));
      }
    }
  }

  /** Drops any hint or unconfirmed generation that points to an address. */
  #noteUnreachable(address: string): void {
    if (address === this.#hint) {
      this.#hint = "";
      this.#hintUntil = 0;
    }
    if (address === this.#reportedActive && this.#confirmedGeneration !== 0) {
      this.#generation = this.#confirmedGeneration;
      this.#reportedActive = "";
    }
  }

  #expireGeneration(): void {
    if (this.context.clock.now() - this.#generationAt < GENERATION_TIMEOUT) return;
    const newest = Math.max(0, ...this.#current().map((c) => (c.active ? c.generation : 0)));
    if (newest === 0 || newest >= this.#generation) return;
    this.context.log("warn", "using an older active lock server: the newer one is unreachable");
    this.#generation = this.#confirmedGeneration = newest;
    this.#reportedActive = "";
    this.#refresh();
  }
}
