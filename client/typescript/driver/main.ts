// The conformance driver. test/conformance/drivers.md describes its protocol.

import { createInterface } from "node:readline";
import * as errors from "../src/errors.js";
import { type Answer, BodyError, Commands } from "./commands.js";

function print(id: string, outcome: string, answer: Answer = {}): void {
  const fields = Object.entries(answer).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${encodeURIComponent(String(value))}`,
  );
  process.stdout.write(`${[id, outcome, ...fields].join(" ")}\n`);
}

const OUTCOMES = [
  [BodyError, "failed"],
  [TypeError, "invalid"],
  [RangeError, "invalid"],
  [errors.LockLostError, "lost"],
  [errors.LockReleasedError, "released"],
  [errors.ClientClosedError, "closed"],
  [DOMException, "cancelled"],
  [errors.LockTimeoutError, "timeout"],
  [errors.LockNotHeldError, "not-held"],
  [errors.LockRefusedError, "refused"],
  [errors.LockUnavailableError, "unavailable"],
  [errors.LeaseTooShortError, "lease-too-short"],
] as const;

const commands = new Commands(print);

createInterface({ input: process.stdin }).on("line", (line) => {
  const [id = "", verb = "", ...words] = line.split(" ");
  commands.run(id, verb, Object.fromEntries(new URLSearchParams(words.join("&")))).then(
    (answer) => print(id, "ok", answer),
    (error) => {
      const outcome = OUTCOMES.find(([type]) => error instanceof type)?.[1] ?? "error";
      const holder = error.holder?.name ?? undefined;
      const note = error.holder?.note;
      print(id, outcome, { message: error.message, code: error.code, holder, note });
    },
  );
});
process.stdout.write("ready\n");
