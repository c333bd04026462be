// Blocks return what they have fetched or opened.
import { createReadStream } from "node:fs";
import { Socket } from "node:net";
import { LockClient } from "caddylock";

class Page {
  data = [1, 2];
  async *[Symbol.asyncIterator]() {
    yield* this.data;
  }
}

const results = {
  rows: Array.from({ length: 1000 }, (_, id) => ({ id })),
  page: new Page(),
  socket: new Socket(),
  stream: createReadStream(process.argv[1]),
  timer: setTimeout(() => {}, 60_000).unref(),
};
const locks = LockClient.fromEnv();
for (const [name, result] of Object.entries(results)) {
  const got = await locks.request("job", { wait: 3000 }, async () => result).catch(String);
  console.log(name, got === result ? "returned" : got);
}
await locks.close();

// > rows returned
// > page returned
// > socket returned
// > stream returned
// > timer returned
