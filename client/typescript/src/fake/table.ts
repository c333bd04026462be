import { type Clock, Timer } from "../core/clock.js";
import { formatNote, formatTime, parseNote, parseTime } from "../core/wire.js";
import { nameInId } from "../input/name.js";
import type { Peer } from "./network.js";
import { type Demand, Pools } from "./pools.js";

/** One acquire. It waits while its token is empty. The timer ends its wait or its lease. */
interface Claim {
  peer: Peer;
  readonly key: string;
  readonly tag: string;
  readonly lease: number;
  readonly limit: number;
  readonly note: string | null;
  readonly timer: Timer;
  token: string;
  since: number;
}

/** The number of fields between the op and the key. */
const FIELDS: Record<string, number> = { H: 1, A: 2, K: 2, R: 1, C: 1, L: 1 };

/** Returns the limit in a field such as `30/5`. */
function limitIn(field: string): number {
  const [, holders = "1"] = field.split("/");
  return holders === "*" ? Infinity : Number(holders);
}

/** The locks and queues of the fake server. It trusts the client's requests to be valid. */
export class Table {
  /** The claims of each key, in the order of arrival. */
  readonly #claims = new Map<string, Claim[]>();
  // Like real tokens, these lose digits in a number.
  #lastToken = 2n ** 60n;
  readonly #pools: Pools;

  constructor(private readonly clock: Clock) {
    this.#pools = new Pools(clock, {
      holds: ({ peer, tag }, key) => Boolean(this.#find(peer, tag, key)?.token),
      load: ({ members }, key) => this.#load(key, limitIn(`/${members.get(key)}`)),
      grant: (demand, key) => this.#grantMember(demand, key),
    });
  }

  serve(peer: Peer, line: string): void {
    const [start = "", ...words] = line.split(" ");
    const [head = ""] = start.split("+");
    const [op = "", tag = ""] = head.split("#");
    const [first = "", second = ""] = words.splice(0, FIELDS[op] ?? 0);
    const key = words.join(" ");
    if (op === "H") {
      peer.client = first;
      peer.send(`${head} lock/1 active - 1`);
    } else if (op === "L") {
      peer.members.set(key, first);
    } else if (peer.members.size > 0) {
      this.#servePool(peer, tag, line);
    } else if (second === "can") {
      peer.wantsDetails = words.includes("details");
      peer.send(`F#${tag} facts outcome pools note monitor rank`);
    } else if (op === "A") {
      const claim = this.#find(peer, tag, key) ?? this.#add(peer, tag, key, first, parseNote(line));
      this.#acquire(claim, peer, second);
    } else if (op === "Q") {
      peer.send(`${head} ${start.includes("+monitor=") ? "0 0 0" : this.#status(key)} ${key}`);
    } else if (second === "ready") {
      peer.send(head.replace("K", "P"));
    } else if (second.startsWith("who")) {
      peer.send(`W#${tag}${this.#rank(key, start)}${this.#who(peer, key, limitIn(second))} ${key}`);
    } else if (op === "R" || op === "K") {
      const code = this.#setLease(key, first, parseTime(second));
      peer.send(code ? `E#${tag} ${op} ${code} ${key}` : `${head} ${first} ${key}`);
    } else {
      if (op === "C") this.#remove(this.#find(peer, first, key));
      peer.send(line);
    }
  }

  /** Returns the keys that have holders or waiters. */
  keys(): string[] {
    return [...this.#claims.keys()];
  }

  /** Ends the leases of a key's holders. */
  expire(key: string): void {
    for (const holder of this.#holders(key)) this.#remove(holder);
  }

  #servePool(peer: Peer, tag: string, line: string): void {
    const [start = "", first = "", wait = ""] = line.split(" ");
    const { members } = peer;
    peer.members = new Map();

    if (start.startsWith("A")) {
      const take = Number(/\+take=(\d+)/.exec(start)?.[1] ?? 1);
      this.#pools.acquire({ peer, tag, members, take, lease: first, note: parseNote(line) }, wait);
      return;
    }

    this.#pools.leave(peer, first);
    for (const key of members.keys()) this.#remove(this.#find(peer, first, key));
    peer.send(line);
  }

  #load(key: string, limit: number): number {
    const holders = this.#holders(key);
    const hasRoom = holders.length < Math.min(limit, ...holders.map((claim) => claim.limit));
    return hasRoom && this.#waiters(key).length === 0 ? holders.length : Infinity;
  }

  #grantMember({ peer, tag, members, lease, note }: Demand, key: string): string {
    const terms = `${lease}/${members.get(key)}`;
    const claim = this.#find(peer, tag, key) ?? this.#add(peer, tag, key, terms, note);
    claim.token ||= String(++this.#lastToken);
    this.clock.set(claim.timer, this.clock.now() + claim.lease);
    return claim.token;
  }

  #of(key: string): Claim[] {
    return this.#claims.get(key) ?? [];
  }

  #holders(key: string): Claim[] {
    return this.#of(key).filter((claim) => claim.token);
  }

  #waiters(key: string): Claim[] {
    return this.#of(key).filter((claim) => !claim.token && claim.peer.open);
  }

  #find(peer: Peer, tag: string, key: string): Claim | undefined {
    return this.#of(key).find((claim) => claim.tag === tag && claim.peer.client === peer.client);
  }

  #add(peer: Peer, tag: string, key: string, terms: string, note: string | null): Claim {
    const lease = parseTime(terms.split("/")[0] ?? "");
    const limit = limitIn(terms);
    const since = this.clock.now();
    const timer = new Timer(() => this.#timeOut(claim));
    const claim: Claim = { peer, key, tag, lease, limit, note, timer, token: "", since };
    this.#claims.set(key, [...this.#of(key), claim]);
    return claim;
  }

  #acquire(claim: Claim, peer: Peer, wait: string): void {
    claim.peer = peer;
    if (claim.token) this.#grant(claim);
    else this.#admit(claim.key);
    if (claim.token || wait === "0") return;
    if (wait === "try") this.#timeOut(claim);
    else this.clock.set(claim.timer, this.clock.now() + parseTime(wait));
  }

  #admit(key: string): void {
    for (const waiter of this.#waiters(key)) {
      const together = [...this.#holders(key), waiter];
      if (together.some((claim) => claim.limit < together.length)) return;
      waiter.token = String(++this.#lastToken);
      waiter.since = this.clock.now();
      this.#grant(waiter);
    }
  }

  #grant({ peer, tag, token, key, timer, lease }: Claim): void {
    this.clock.set(timer, this.clock.now() + lease);
    peer.send(`A#${tag} ${token} ${key}`);
  }

  #timeOut(claim: Claim): void {
    if (!claim.token) claim.peer.send(`T#${claim.tag} ${claim.key}`);
    this.#remove(claim);
  }

  #remove(claim: Claim | undefined): void {
    if (!claim) return;
    this.clock.clear(claim.timer);
    const rest = this.#of(claim.key).filter((other) => other !== claim);
    if (rest.length > 0) this.#claims.set(claim.key, rest);
    else this.#claims.delete(claim.key);
    this.#admit(claim.key);
    this.#pools.offer();
  }

  /** Renews a lock, or releases it if the lease is 0. Returns an error code on failure. */
  #setLease(key: string, token: string, lease: number): string | undefined {
    const holders = this.#holders(key);
    const holder = holders.find((claim) => claim.token === token);
    if (!holder) return holders.length > 0 ? "taken" : "not-held";
    if (lease === 0) this.#remove(holder);
    else this.clock.set(holder.timer, this.clock.now() + lease);
    return undefined;
  }

  #status(key: string): string {
    const holders = this.#holders(key);
    const tokens = holders.map((claim) => claim.token).sort();
    const left = Math.max(0, ...holders.map((claim) => claim.timer.due - this.clock.now()));
    return `${tokens.at(-1) ?? 0} ${formatTime(left)} ${this.#waiters(key).length}`;
  }

  /** Returns the fact that answers a request's `+rank`, or "" if it has none. */
  #rank(key: string, requestStart: string): string {
    const asked = /\+rank=(\d+)/.exec(requestStart)?.[1];
    if (asked === undefined) return "";
    const tokens = this.#holders(key).map((claim) => claim.token);
    return `+rank=${tokens.sort().indexOf(asked) + 1}`;
  }

  /** Returns the part of a W reply between its tag and its key. */
  #who(asker: Peer, key: string, limit: number): string {
    const holders = this.#holders(key).sort((a, b) => a.since - b.since);
    const waiters = this.#waiters(key);
    const hasRoom = holders.every((claim) => holders.length < Math.min(limit, claim.limit));
    const claims = hasRoom && waiters.length > 0 ? waiters : holders;
    const [oldest] = claims;
    if (!oldest) return " 0 0 0 -";
    const age = formatTime(this.clock.now() - oldest.since);
    const facts = asker.wantsDetails && oldest.note ? formatNote(oldest.note) : "";
    return `${facts} ${oldest.token || 0} ${claims.length} ${age} ${nameInId(oldest.peer.client)}`;
  }
}
