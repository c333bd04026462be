import { installedFakes, type LockClient } from "../client.js";
import type { ClientOptions } from "../types.js";

/** It leaves time for one redial, so that the first call after an outage succeeds. */
const UNAVAILABLE_AFTER = 300;

/** Points the environment and `fromEnv` at a fake, and returns a function that undoes this. */
export function install(
  address: string,
  newClient: (options: ClientOptions) => LockClient,
): () => void {
  // Empty values, unlike deleted ones, keep dotenv from loading a team's values later.
  const variables = {
    LOCK_ADDR: address,
    LOCK_TLS: "false",
    LOCK_ACCESS_TOKEN: "",
    LOCK_ACCESS_TOKEN_FILE: "",
  };
  const before = { ...process.env };
  Object.assign(process.env, variables);
  installedFakes.set(address, ({ unavailableAfter = UNAVAILABLE_AFTER, ...options }) =>
    newClient({ ...options, unavailableAfter }),
  );

  return () => {
    installedFakes.delete(address);
    for (const name of Object.keys(variables)) {
      if (before[name] === undefined) delete process.env[name];
      else process.env[name] = before[name];
    }
  };
}
