/**
 * Distributed locks from a caddylock server. Start with {@link LockClient}.
 *
 * @packageDocumentation
 */

export { LockClient } from "./client.js";
export * from "./errors.js";
export type * from "./types.js";
