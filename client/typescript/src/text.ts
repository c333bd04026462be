import type { Holder } from "./types.js";

/** Quotes text for a message, and escapes its control characters. */
export function quote(text: string): string {
  return JSON.stringify(text);
}

/** Returns the message of a thrown value. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns a phrase such as "held by nightly-sync on web3 for 4 min", followed by any note. */
export function describeHolder(holder: Holder): string {
  const phrase = describeClient(holder);
  return holder.note ? `${phrase}, note: ${quoteNote(holder.note)}` : phrase;
}

/** Also escapes the control characters that JSON allows, because another client wrote the note. */
function quoteNote(note: string): string {
  return quote(note).replace(
    /[\p{Control}\p{Bidi_Control}\u2028\u2029]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

function describeClient({ name, token, age, holders }: Holder): string {
  const who = name?.replace("@", " on ") ?? "an unnamed client";
  if (!token) return `blocked by an earlier waiter: ${who} has waited for ${describeAge(age)}`;
  const others = holders > 1 ? `, and by ${holders - 1} more` : "";
  return `held by ${who} for ${describeAge(age)}${others}`;
}

function describeAge(age: number): string {
  for (const [unit, size] of Object.entries({ days: 86_400_000, h: 3_600_000, min: 60_000 })) {
    if (age >= 2 * size) return `${Math.floor(age / size)} ${unit}`;
  }
  return age < 1000 ? "less than 1 s" : `${Math.floor(age / 1000)} s`;
}
