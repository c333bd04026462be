import { Spread } from "caddylock/election";

const shards = Array.from({ length: 16 }, (_, i) => `billing/outbox/${i}`);

export function startOutbox(locks, outbox) {
  const spread = new Spread(locks, "billing/outbox", shards, { onError: console.error });
  spread.start(async (term) => {
    while (term.held) {
      const messages = await outbox.next(term.key, term.signal); // It waits for a message.
      const sends = messages.map((message) => outbox.send(message, term.token, term.signal));
      await Promise.allSettled(sends); // After one failure, the other sends still need the key.
      await Promise.all(sends);
    }
  });
  return spread; // At shutdown, await spread.stop(), and then locks.close().
}
