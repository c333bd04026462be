import { createHash } from "node:crypto";
import type { Pool, PoolClient } from "pg";

export class StaleTokenError extends Error {
  readonly greatest: bigint;
  constructor(resource: string, token: bigint, greatest: bigint) {
    super(`stale fencing token ${token} for "${resource}": it has seen ${greatest}`);
    this.greatest = greatest;
  }
}

async function raise(db: PoolClient, row: string, token: bigint): Promise<bigint> {
  const { rows } = await db.query(
    `INSERT INTO fencing_tokens AS kept (resource_name, token) VALUES ($1, $2)
    ON CONFLICT (resource_name) DO UPDATE
    SET token = CASE WHEN kept.token < excluded.token THEN excluded.token ELSE kept.token END
    RETURNING token::text`, // As text, so that no type parser rounds it to a number.
    [row, token],
  );
  return BigInt(rows[0].token);
}

async function raiseShared(db: PoolClient, resource: string, token: bigint): Promise<bigint> {
  const hash = createHash("sha256").update(resource).digest("hex");
  const greatest = await raise(db, resource, 1n);
  const isShared = (await raise(db, `fence:shared:${hash}`, 1n)) === greatest;
  const exclusive = await raise(db, `fence:exclusive:${hash}`, isShared ? 1n : greatest);
  if (token > greatest) {
    await raise(db, resource, token);
    await raise(db, `fence:shared:${hash}`, token);
  }
  return exclusive;
}

export async function fenced<T>(
  pool: Pool,
  { resource, token, shared }: { resource: string; token: bigint; shared?: boolean },
  work: (db: PoolClient) => Promise<T>,
): Promise<T> {
  const db = await pool.connect();
  const ignore = () => {}; // A broken connection also fails the next query.
  try {
    await db.on("error", ignore).query("BEGIN");
    const greatest = await (shared ? raiseShared : raise)(db, resource, token);
    if (greatest > token) throw new StaleTokenError(resource, token, greatest);
    const result = await work(db);
    const { command } = await db.query("COMMIT");
    if (command !== "COMMIT") throw new Error("rolled back, because a statement of the work failed");
    return result;
  } catch (error) {
    await db.query("ROLLBACK").catch(ignore);
    throw error;
  } finally {
    db.off("error", ignore).release();
  }
}

export function ship(pool: Pool, order: string, token: bigint) {
  return fenced(pool, { resource: `orders/${order}`, token }, (db) =>
    db.query("UPDATE orders SET status = 'shipped' WHERE id = $1", [order]),
  );
}
