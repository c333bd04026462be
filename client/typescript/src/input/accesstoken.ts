import { fileReader, lastGood, type Origin } from "./files.js";
import { pastedToken } from "./pasted.js";

/** Checks the options for an access token, and returns a function that gives the current token. */
export function parseAccessToken(
  { accessToken, accessTokenFile }: { accessToken?: unknown; accessTokenFile?: unknown },
  origin: Origin,
): (() => string) | undefined {
  const [name, fileName] = [origin.nameOf("accessToken"), origin.nameOf("accessTokenFile")];
  if (accessTokenFile === undefined) {
    if (accessToken === undefined) return undefined;
    const token = checkToken(name, accessToken);
    return () => token;
  }
  if (accessToken !== undefined) throw new TypeError(`set either ${name} or ${fileName}, not both`);
  const read = fileReader("accessTokenFile", accessTokenFile, origin, "secret");
  const source = `the contents of ${fileName} (${accessTokenFile})`;
  return lastGood(() => checkToken(source, decode(read())), origin);
}

/** Returns the text of a file. PowerShell writes UTF-16 with a byte order mark. */
function decode(bytes: Buffer): string {
  if (bytes[0] === 0xff) return bytes.toString("utf16le");
  if (bytes[0] !== 0xfe || bytes.length % 2 !== 0) return bytes.toString();
  return Buffer.from(bytes).swap16().toString("utf16le");
}

/** Its error never contains the token. */
function checkToken(source: string, given: unknown): string {
  const token = typeof given === "string" ? pastedToken("LOCK_ACCESS_TOKEN", given) : "";
  if (/^[!-~]{24,256}$/.test(token)) return token;
  const odd = /\P{ASCII}/u.exec(token)?.[0].codePointAt(0)?.toString(16).toUpperCase();
  throw new TypeError(
    `${source}${odd ? ` has U+${odd.padStart(4, "0")}, but` : ""} must be 24 to 256 visible characters, as 'caddylock access-token' prints them; put # before other text`,
  );
}
