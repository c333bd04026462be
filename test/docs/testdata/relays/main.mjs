import { connect } from "node:net";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { LockClient } from "caddylock";

// FORM

async function call(words, signal) {
  const [host, port] = process.argv[2].split(":");
  const socket = connect({ host, port, signal });
  socket.write(`${words.join(" ")}\n`);
  return (await text(socket)).split(" ").filter(Boolean);
}

const outbox = {
  next: (shard, signal) => call(["next", shard], signal),
  send: (message, token, signal) => call(["send", token, message], signal),
  markSent: (batch, token, signal) => call(["mark", token, ...batch], signal),
};

function work(term) {
  term.signal.addEventListener("abort", () => call(["ended", term.token]));
  return relay(term, outbox).finally(() => call(["returned", term.token]));
}

const spreads = [];
for await (const line of createInterface(process.stdin)) {
  const [command, address, lease] = line.split(" ");
  if (command === "stop") {
    spreads.shift().stop();
  } else {
    const options = { lease: lease * 1000, interval: 100 };
    spreads.push(new Spread(new LockClient(address), "g", ["a", "b"], options));
    spreads.at(-1).start(work);
  }
}
