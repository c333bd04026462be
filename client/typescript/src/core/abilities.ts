import type { Message } from "./wire.js";

/** The question what the server behind one connection can do, and its answer. */
export class Abilities {
  /** It stays undefined until the server has answered. */
  names: readonly string[] | undefined;
  /** They are called at the answer, and when the connection closes. */
  readonly watchers = new Set<() => void>();

  constructor(
    readonly tag: number,
    readonly askedAt: number,
  ) {}

  /** Keeps the answer. An older server refuses the question, and so names nothing. */
  learn(answer: Message): void {
    this.names = answer.kind === "F" ? answer.names : [];
    this.wakeWatchers();
  }

  wakeWatchers(): void {
    for (const wake of this.watchers) wake();
  }
}
