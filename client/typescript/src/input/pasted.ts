// Settings are often pasted from documents or environment files. These functions remove the same
// debris as the command line does.

const LOOK_ALIKES = Object.entries({
  '"': "“”„‟«»″",
  "'": "‘’‛‹›′´",
  ",": "‚،、､﹐",
  ";": "؛﹔",
  "-": "‐‑‒–—−﹣",
  ".": "。｡",
  ":": "∶꞉﹕",
  "/": "∕⁄",
});

/** Replaces look-alikes of ASCII characters, and drops invisible characters. */
export function normalize(text: string): string {
  return text.replace(/\p{Cf}/gu, "").replace(/\P{ASCII}/gu, (char) => {
    if (/[！-～]/.test(char)) return char.normalize("NFKC");
    if (/[٠-٩۰-۹]/.test(char)) return String(char.charCodeAt(0) % 16);
    return LOOK_ALIKES.find(([, others]) => others.includes(char))?.[0] ?? char;
  });
}

function trim(text: string): string {
  return text.replace(/^[\s\p{Cf}]+|[\s\p{Cf}]+$/gu, "");
}

/** Removes surrounding white space and one pair of quotes. */
export function unquote(text: string): string {
  const trimmed = trim(text);
  return /^(["']).*\1$/s.test(normalize(trimmed)) ? trim(trimmed.slice(1, -1)) : trimmed;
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
