import { setTimeout as sleep } from "node:timers/promises";
import { Spread } from "caddylock/election";

const shards = Array.from({ length: 16 }, (_, i) => `billing/outbox/${i}`);

async function relay(term, outbox) {
  while (term.held) {
    const batch = await outbox.next(term.key);
    for (const message of batch) {
      term.checkLock(); // It throws after a loss, but not at a handover.
      await outbox.send(message, term.token);
    }
    await outbox.markSent(batch, term.token);
    await sleep(250);
  }
}

export function startRelay(locks, outbox) {
  const spread = new Spread(locks, "billing/outbox", shards, { onError: console.error });
  spread.start((term) => relay(term, outbox));
  return spread; // At shutdown, await spread.stop(), and then locks.close().
}
