import { Repeatable } from "./repeatable.js";
import type { Session } from "./session.js";
import { codeOf, type Request } from "./wire.js";

/** The place of a token among the holders of a key. */
export interface Standing {
  /** 1 for the smallest token, 0 for one that does not hold the key, undefined from an old server. */
  readonly rank: number | undefined;
  readonly holders: number;
}

/** Asks for the rank of a token. */
export async function askRank(
  session: Session,
  key: string,
  token: bigint,
  signal: AbortSignal,
): Promise<Standing> {
  const reply = await new RankQuestion(session, key, token, signal).run();
  if (reply.kind !== "W") throw session.refused(key, String(codeOf(reply)));
  return { rank: reply.rank, holders: reply.holder?.holders ?? 0 };
}

class RankQuestion extends Repeatable {
  constructor(
    session: Session,
    key: string,
    private readonly token: bigint,
    signal: AbortSignal,
  ) {
    super(session, "W", key, "", signal);
  }

  protected override request(tag: number): Request {
    return { ...super.request(tag), facts: `+rank=${this.token}` };
  }
}
