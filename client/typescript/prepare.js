// Builds dist for "npm pack", and for a project that installs this folder. In the second case npm
// does not install the compiler.

import { execSync } from "node:child_process";
import { existsSync } from "node:fs";

// The settings of the outer npm, such as its prefix or --dry-run, must not apply to this folder.
const OUTER =
  /^npm_config_(local_prefix|prefix|global|location|dry_run|workspaces?|package_lock)$/i;
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !OUTER.test(name)));
// "npm pack" prints the name of its tarball to stdout, and scripts read it there.
const run = (command) => execSync(command, { env, stdio: ["ignore", 2, 2] });

if (!existsSync("node_modules/typescript")) {
  run("npm ci --include=dev --include=optional --ignore-scripts --no-audit --no-fund");
}
run("npm run build");
