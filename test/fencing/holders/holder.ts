// The holder in TypeScript: node holder.js URL. ../doc.go has its commands.
import { createInterface } from "node:readline";
import { Pool, types } from "pg";
import { fenced, StaleTokenError, ship } from "./fence.js";

// Many programs set this parser, and it rounds tokens.
types.setTypeParser(types.builtins.INT8, Number);

const pool = new Pool({ connectionString: process.argv[2] });
const commands = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

function write(kind: string, resource: string, token: bigint) {
  return fenced(pool, { resource, token, shared: kind === "shared" }, async (db) => {
    console.log("admitted");
    await commands.next();
    await db.query("INSERT INTO writes (kind, token) VALUES ($1, $2)", [kind, token]);
  });
}

/** Runs work that ignores a failed statement, and returns "done" or the message of the error. */
function ignoreError(resource: string, token: bigint): Promise<string> {
  return fenced(pool, { resource, token }, (db) => db.query("SELECT 1/0").catch(() => {})).then(
    () => "done",
    (error) => error.message,
  );
}

for await (const line of commands) {
  const [command, name, token] = line.split("\t");
  if (command === "ignore-error") {
    console.log(await ignoreError(name, BigInt(token)));
    continue;
  }

  try {
    if (command === "ship") await ship(pool, name, BigInt(token));
    else await write(command, name, BigInt(token));
    console.log("done");
  } catch (error) {
    if (!(error instanceof StaleTokenError)) throw error;
    console.log(`stale ${error.greatest}`);
  }
}
await pool.end();
