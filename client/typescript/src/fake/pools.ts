import { type Clock, Timer } from "../core/clock.js";
import { parseTime } from "../core/wire.js";
import type { Peer } from "./network.js";

/** An acquire of a pool. It has the same fields as the request. */
export interface Demand {
  readonly peer: Peer;
  readonly tag: string;
  /** The limit of each key. */
  readonly members: ReadonlyMap<string, string>;
  readonly take: number;
  readonly lease: string;
  readonly note: string | null;
}

/** What the pools need of the table. */
interface Keys {
  holds(demand: Demand, key: string): boolean;
  /** Returns the number of holders, or Infinity if the key has no room for the demand. */
  load(demand: Demand, key: string): number;
  /** Grants or renews a member, and returns its token. */
  grant(demand: Demand, key: string): string;
}

interface Waiter {
  readonly demand: Demand;
  readonly timer: Timer;
  offered: boolean;
}

/** One queue for all pools of the fake, in which a waiter keeps later ones from its members. */
export class Pools {
  readonly #queue = new Map<string, Waiter>();

  constructor(
    private readonly clock: Clock,
    private readonly keys: Keys,
  ) {}

  /** Grants or queues a demand. A resend keeps its place. */
  acquire(demand: Demand, wait: string): void {
    const { peer, tag } = demand;
    const waiter: Waiter = {
      demand,
      timer: new Timer(() => this.#timeOut(waiter)),
      offered: false,
    };
    this.#stopTimer(idOf(peer, tag));
    this.#queue.set(idOf(peer, tag), waiter);
    peer.onClose = () => this.offer();

    const chosen = this.#choose(demand);
    if (chosen) this.#grant(demand, chosen);
    else if (wait === "try") this.#timeOut(waiter);
    else if (wait !== "0") this.clock.set(waiter.timer, this.clock.now() + parseTime(wait));
  }

  leave(peer: Peer, tag: string): void {
    this.#stopTimer(idOf(peer, tag));
    this.#queue.delete(idOf(peer, tag));
    this.offer();
  }

  /** Asks the waiters whose turn has come to resend. */
  offer(): void {
    for (const waiter of this.#queue.values()) {
      if (waiter.offered || !this.#choose(waiter.demand)) continue;
      waiter.offered = true;
      waiter.demand.peer.send(`O#${waiter.demand.tag} -`);
    }
  }

  /** Returns the members that a demand can have now, unless they are too few. */
  #choose(demand: Demand): string[] | undefined {
    const demands = [...this.#queue.values()].map((waiter) => waiter.demand);
    const ahead = demands.slice(0, demands.indexOf(demand)).filter(({ peer }) => peer.open);
    const rank = (key: string) => {
      if (this.keys.holds(demand, key)) return -1;
      return ahead.some(({ members }) => members.has(key)) ? Infinity : this.keys.load(demand, key);
    };

    const usable = [...demand.members.keys()].filter((key) => rank(key) < Infinity);
    if (usable.length < demand.take) return undefined;
    return usable.sort((a, b) => rank(a) - rank(b)).slice(0, demand.take);
  }

  #grant(demand: Demand, chosen: readonly string[]): void {
    const grants = [...demand.members.keys()].flatMap((key, index) =>
      chosen.includes(key) ? `${index}:${this.keys.grant(demand, key)}` : [],
    );
    demand.peer.send(`G#${demand.tag} ${grants.join(" ")}`);
    this.leave(demand.peer, demand.tag);
  }

  #timeOut({ demand: { peer, tag }, offered }: Waiter): void {
    if (!offered) peer.send(`T#${tag} -`);
    this.leave(peer, tag);
  }

  #stopTimer(id: string): void {
    const waiter = this.#queue.get(id);
    if (waiter) this.clock.clear(waiter.timer);
  }
}

function idOf(peer: Peer, tag: string): string {
  return `${peer.client} ${tag}`;
}
