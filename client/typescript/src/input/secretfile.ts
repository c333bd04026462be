import * as fs from "node:fs";
import { dirname, resolve } from "node:path";

const WRITE = 0o222;
const STICKY = 0o1000;

/**
 * Reads a file that holds a secret. It rejects a file that other users can write, because they
 * could choose this process's identity. It adds a warning if they can read it.
 */
export function readSecretFile(path: string, warnings: string[]): Buffer {
  const file = fs.openSync(path, "r");
  try {
    const stats = fs.fstatSync(file);
    if (process.geteuid && stats.isFile() && !isOnReadOnlyMount(path)) {
      checkWriters(path, stats);
      const readers = rightsOfOthers(stats) & (stats.uid === process.geteuid() ? 0o044 : 0o004);
      // Kubernetes mounts secrets as links to readable files, in containers without other users.
      if (readers && !fs.lstatSync(path).isSymbolicLink()) {
        warnings.push(`other users can read ${path}; restrict it with chmod`);
      }
    }
    return fs.readFileSync(file);
  } finally {
    fs.closeSync(file);
  }
}

function checkWriters(path: string, stats: fs.Stats): void {
  if (rightsOfOthers(stats) & WRITE) {
    throw new Error(`others can write ${path}; run chmod go-w on it`);
  }
  for (const directory of [resolve(path), fs.realpathSync(path)].map(dirname)) {
    const parent = fs.statSync(directory);
    if (!(parent.mode & STICKY) && rightsOfOthers(parent) & WRITE) {
      throw new Error(`others can replace ${path}; run chmod go-w on ${directory}`);
    }
  }
}

/** A group with the owner's ID counts as that user's private group. */
function rightsOfOthers({ mode, uid, gid }: fs.Stats): number {
  return mode & (uid === gid ? 0o007 : 0o077);
}

function isOnReadOnlyMount(path: string): boolean {
  try {
    fs.accessSync(path, fs.constants.W_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EROFS";
  }
}
