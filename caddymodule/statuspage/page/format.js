// Formatting. Client data, such as keys and IDs, only ever becomes text nodes, and invisible
// characters are shown as code points.

/**
 * element creates an element. It skips children that are null.
 * @template {keyof HTMLElementTagNameMap} Name
 * @param {Name} name
 * @param {Partial<HTMLElementTagNameMap[Name]>} properties
 * @param {(Child | null)[]} children
 * @returns {HTMLElementTagNameMap[Name]}
 */
export function element(name, properties, ...children) {
	const node = Object.assign(document.createElement(name), properties);
	node.append(...children.filter((child) => child !== null));
	return node;
}

/**
 * badge renders a short label, after a space. level is good, warning, bad or empty.
 * @param {string} text
 */
export const badge = (text, level = "") => [" ", element("span", { className: `badge ${level}` }, text)];

/** @type {Lookup} */
const levels = { critical: "bad", warning: "warning", info: "info" };

/**
 * levelOf returns the level that colours one of the server's severities. No severity is good.
 * @param {string} severity
 */
export const levelOf = (severity) => levels[severity] ?? "good";

/** @type {Lookup} */
const roleNames = {
	"": "unknown",
	candidate: "taking over",
	handing: "handing off",
	fenced: "stepping down",
	checking: "resuming after a pause",
};

/**
 * roleText returns the display name of a role from the API.
 * @param {string} role
 */
export const roleText = (role) => roleNames[role] ?? role;

/** @type {[size: number, unit: string, smaller: number, part: string][]} */
const units = [[86400, "d", 3600, "h"], [3600, "h", 60, "min"], [60, "min", 1, "s"]];

/**
 * duration formats seconds with at most two units, and drops the rest as the command does. A line cannot
 * break between a number and its unit.
 * @param {number} seconds
 */
export function duration(seconds) {
	const milliseconds = Math.round(seconds * 1000);
	if (milliseconds <= 0) {
		return "0\u00a0s";
	}
	if (milliseconds < 1000) {
		return `${milliseconds}\u00a0ms`;
	}
	if (milliseconds < 10000) {
		return `${(Math.floor(milliseconds / 100) / 10).toFixed(1)}\u00a0s`;
	}
	if (seconds >= 10 * 86400) {
		return `${number(Math.floor(seconds / 86400))}\u00a0d`;
	}
	const whole = Math.floor(milliseconds / 1000);
	for (const [size, unit, smaller, part] of units) {
		if (whole >= size) {
			const rest = Math.floor((whole % size) / smaller);
			return `${Math.floor(whole / size)}\u00a0${unit}${rest ? ` ${rest}\u00a0${part}` : ""}`;
		}
	}
	return `${whole}\u00a0s`;
}

/**
 * number formats 0.4, 12, 1,234 or 1.2M.
 * @param {number} value
 */
export function number(value) {
	if (value >= 1e6) {
		return `${(value / 1e6).toFixed(1)}M`;
	}
	return value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });
}

/**
 * count formats "1 waiter" or "1,234 waiters".
 * @param {number} value
 * @param {string} one
 */
export const count = (value, one, many = `${one}s`) => `${value.toLocaleString("en")} ${value === 1 ? one : many}`;

// viewer holds the current operator's rights, from the latest status, and how many milliseconds the
// node's clock is ahead of the browser's.
export const viewer = { seesAll: true, skew: 0 };

// serverNow returns the time on the node's clock, in milliseconds.
export const serverNow = () => Date.now() + viewer.skew;

/**
 * noWaitersText describes an empty list of waiters. The list may be incomplete on a standby, or
 * if the operator cannot see all the keys in question.
 * @param {api.Source} source
 */
export function noWaitersText(source, seesAll = viewer.seesAll) {
	const scope = seesAll ? "" : " for the keys that you can see";
	return source.waiters_incomplete
		? `This standby knows of no waiters${scope}. Waiters without a client ID appear only on the active node${source.active ? `, ${source.active}` : ""}.`
		: `No clients are waiting${scope}.`;
}

/**
 * clock formats a time, with its date unless it is today.
 * @param {Date} moment
 */
export function clock(moment) {
	const time = moment.toLocaleTimeString("en-GB");
	return moment.toDateString() === new Date().toDateString() ? time : `${moment.toLocaleDateString("en-CA")} ${time}`;
}

/**
 * minuteClock formats the hour and minute of a time.
 * @param {Date} moment
 */
export const minuteClock = (moment) => moment.toLocaleTimeString("en-GB", { hour: "2-digit", minute: "2-digit" });

/**
 * timestamp renders a moment. Its tooltip has the time in UTC, for searching logs.
 * @param {Date} moment
 */
export const timestamp = (moment) => element("time", { dateTime: moment.toISOString(), title: moment.toISOString() }, clock(moment));

// invisible matches characters that have no glyph or disturb the text around them: control and
// format characters, direction marks, unusual spaces, replacement characters, and combining marks
// beyond the fourth.
const invisible = /(?<=\p{M}{4})\p{M}+|[\p{C}\p{Zl}\p{Zp}\u115f\u1160\u3164\uffa0\ufffd]|\u034f|[\ufe00-\ufe0f]|(?! )\p{Zs}/gu;

// outerSpaces are invisible too, unlike those between words.
const outerSpaces = /^ +| +$/g;

// Text that runs right to left must be isolated. With a Hebrew name, a/NAME/42 would otherwise read a/42/NAME.
// rtl matches Unicode's blocks for such scripts, because a pattern cannot ask for a character's direction.
const rtl = String.raw`[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]`;

// rtlWords matches such words together with the hyphens, digits and spaces between them. Isolating each word
// would reverse their order.
const rtlWords = String.raw`${rtl}(?:(?:${rtl}|[^\p{L}/])*${rtl})?\p{M}*`;

// rtlSegment matches all between two slashes of a key, if its first letter runs right to left.
const rtlSegment = String.raw`(?<=^|/)[^\p{L}/]*${rtl}[^/]*`;

const rtlInText = new RegExp(`(${rtlWords})`, "u");
const rtlInKey = new RegExp(`(${rtlSegment}|${rtlWords})`, "u");

// disruptive matches the invisible characters that prose does not need: controls, line breaks, overrides
// and isolates of the direction, and combining marks beyond the fourth.
const disruptive = /(?<=\p{M}{4})\p{M}+|[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/gu;

/**
 * visible renders a name or other untrusted text so that different texts look different.
 * @param {string} text
 */
export const visible = (text) => withCodes(text, outerSpaces, (inner) => isolated(inner, rtlInText));

/**
 * prose renders untrusted sentences as they were written. They run in their own direction as a whole.
 * @param {string} text
 */
export const prose = (text) => element("bdi", { className: "prose" }, ...withCodes(text, disruptive, (part) => [part]));

/**
 * withCodes shows the matches of a pattern as code points, and leaves the text between them to render.
 * @param {string} text
 * @param {RegExp} pattern
 * @param {(part: string) => Child[]} render
 * @returns {Child[]}
 */
function withCodes(text, pattern, render) {
	const nodes = [];
	let end = 0;
	for (const match of text.matchAll(pattern)) {
		nodes.push(...render(text.slice(end, match.index)), element("i", { className: "code", dir: "ltr" }, codes(match[0])));
		end = match.index + match[0].length;
	}
	nodes.push(...render(text.slice(end)));
	return nodes;
}

/**
 * isolated shows invisible characters as code points, and lets each match of a pattern run right to left.
 * @param {string} text
 * @param {RegExp} pattern
 */
function isolated(text, pattern) {
	return text.split(pattern).flatMap((part, index) => {
		const nodes = withCodes(part, invisible, (rest) => rest ? [rest] : []);
		return index % 2 ? [element("bdi", {}, ...nodes)] : nodes;
	});
}

/** @param {string} text */
const codes = (text) => Array.from(text, (char) => `U+${Number(char.codePointAt(0)).toString(16).toUpperCase().padStart(4, "0")}`).join(" ");

/**
 * breakable lets a line break after each separator of a key, so that its words stay whole.
 * @param {Child} part
 * @returns {Child[]}
 */
function breakable(part) {
	if (typeof part !== "string") {
		return [part];
	}
	return part.split(/(?<=[/_,])|(?<=[:.])(?=[a-z])/i).flatMap((word, index) => index ? [element("wbr", {}), word] : [word]);
}

/**
 * keyText is like visible for a key. Its segments run from left to right, and each in its own direction.
 * @param {string} text
 */
export const keyText = (text) => withCodes(text, outerSpaces, (inner) => isolated(inner, rtlInKey)).flatMap(breakable);

/**
 * visibleKey renders a key as nodes. A key that is not valid UTF-8 is shown as bytes.
 * @param {api.Key} lock
 */
export function visibleKey(lock) {
	if (!lock.key_bytes) {
		return keyText(lock.key);
	}
	const nodes = [];
	for (const [, text, bytes] of atob(lock.key_bytes).matchAll(/([\x21-\x7e]+)|([^\x21-\x7e]+)/g)) {
		nodes.push(text ?? element("i", { className: "code" }, Array.from(bytes, hex).join(" ")));
	}
	return nodes;
}

/** @param {string} byte */
const hex = (byte) => `0x${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
