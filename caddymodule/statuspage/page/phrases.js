import { keyText, visibleKey } from "./format.js";

// The server words its phrases for a terminal, so it writes a key with special characters as a Go
// string without spaces. Such a key always has an escape, which a client's quoted name never has.
const quotedKey = /"([^"\\ ]*(?:\\.[^"\\ ]*)+)"/u;

/** @type {Lookup} */
const controls = { a: "\x07", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

/**
 * phrase renders a text of the server. The keys in it look as they do everywhere else on the page.
 * @param {string} text
 * @returns {Child[]}
 */
export function phrase(text) {
	return text.split(quotedKey).flatMap((part, index) => index % 2 ? visibleKey(unescaped(part)) : words(part));
}

/**
 * words renders the text between two quoted keys. Any word can be a key too, without the punctuation after it.
 * @param {string} text
 */
const words = (text) => text.split(/([.,;:]?(?: |$))/).flatMap((part, index) => index % 2 ? [part] : keyText(part));

/**
 * unescaped returns the key for the text between the quotes.
 * @param {string} text
 * @returns {api.Key}
 */
function unescaped(text) {
	const parts = text.matchAll(/\\x([\da-f]{2})|\\u([\da-f]{4})|\\U(00[\da-f]{6})|\\(.)|./gu);
	const bytes = Array.from(parts).flatMap(([char, byte, short, long, escaped]) => {
		if (byte) {
			return [Number.parseInt(byte, 16)];
		}
		const code = Number.parseInt(short ?? long, 16);
		const decoded = code <= 0x10ffff ? String.fromCodePoint(code) : controls[escaped] ?? escaped ?? char;
		return Array.from(new TextEncoder().encode(decoded));
	});
	try {
		return { key: new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(Uint8Array.from(bytes)) };
	} catch {
		return { key: text, key_bytes: btoa(String.fromCharCode(...bytes)) };
	}
}
