// Settings are often pasted from documents or environment files.

/** Replaces full-width characters and no-break spaces with plain ones. */
export function normalize(text: string): string {
  return text.normalize("NFKC");
}

/** Removes surrounding white space and one pair of quotes. */
export function unquote(text: string): string {
  const trimmed = text.trim();
  return /^(["']).*\1$/s.test(trimmed) ? trimmed.slice(1, -1).trim() : trimmed;
}

/** Returns the value of a variable, even if the text is a line such as `export NAME=value`. */
export function pastedValue(name: string, text: string): string {
  const line = new RegExp(
    `^\\s*(?:export\\s+|set\\s+|\\$env:)?${name}(?:[ \\t]*[=:]|[ \\t])(.*)$`,
    "im",
  );
  return unquote(line.exec(text)?.[1] ?? text);
}

/** Like pastedValue, but also drops comments. One word is no comment: a token may begin with #. */
export function pastedToken(name: string, text: string): string {
  const value = pastedValue(name, text);
  return /\s/.test(value) ? unquote(value.replace(/(^|\s)(#|\/\/[ \t]|;[ \t]).*/gm, "")) : value;
}

/** Rejects a value that has swallowed the line of a secret, before any message quotes it. */
export function checkNoSecret(subject: string, value: string): void {
  // A path may end in such a name.
  const secret = /(LOCK_(?:ACCESS_TOKEN|SECRET))["']?[\s=:]/.exec(value.trim())?.[1];
  if (!secret) return;
  throw new TypeError(
    `${subject} contains the variable ${secret}; give each variable its own line, and check the line ends of the environment file`,
  );
}
