// Formatting. Client data, such as keys and IDs, only ever becomes text nodes, and invisible
// characters are shown as code points.

// element creates an element. Children are nodes or strings, and null is skipped.
export function element(name, properties, ...children) {
	const node = Object.assign(document.createElement(name), properties);
	node.append(...children.filter((child) => child !== null));
	return node;
}

// badge renders a short label, after a space. level is good, warning, bad or empty.
export const badge = (text, level = "") => [" ", element("span", { className: `badge ${level}` }, text)];

const levels = { critical: "bad", warning: "warning", info: "info" };

// levelOf returns the level that colours one of the server's severities. No severity is good.
export const levelOf = (severity) => levels[severity] ?? "good";

const roleNames = {
	"": "unknown",
	candidate: "taking over",
	handing: "handing off",
	fenced: "stepping down",
	checking: "resuming after a pause",
};

// roleText returns the display name of a role from the API.
export const roleText = (role) => roleNames[role] ?? role;

// duration formats seconds with at most two units.
export function duration(seconds) {
	if (seconds < 0.0005) {
		return "0 s";
	}
	if (seconds < 1) {
		return `${Math.round(seconds * 1000)} ms`;
	}
	if (seconds < 10) {
		return `${seconds.toFixed(1)} s`;
	}
	if (seconds >= 10 * 86400) {
		return `${number(Math.floor(seconds / 86400))} d`;
	}
	const whole = Math.round(seconds);
	for (const [size, unit, smaller, part] of [[86400, "d", 3600, "h"], [3600, "h", 60, "min"], [60, "min", 1, "s"]]) {
		if (whole >= size) {
			const rest = Math.floor((whole % size) / smaller);
			return `${Math.floor(whole / size)} ${unit}` + (rest ? ` ${rest} ${part}` : "");
		}
	}
	return `${whole} s`;
}

// number formats 0.4, 12, 1,234 or 1.2M.
export function number(value) {
	if (value >= 1e6) {
		return `${(value / 1e6).toFixed(1)}M`;
	}
	return value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });
}

// count formats "1 waiter" or "1,234 waiters".
export const count = (value, one, many = one + "s") => `${value.toLocaleString("en")} ${value === 1 ? one : many}`;

// viewer holds the current operator's rights, from the latest status, and how many milliseconds the
// node's clock is ahead of the browser's.
export const viewer = { seesAll: true, skew: 0 };

// serverNow returns the time on the node's clock, in milliseconds.
export const serverNow = () => Date.now() + viewer.skew;

// noWaitersText describes an empty list of waiters. The list may be incomplete on a standby, or
// if the operator cannot see all the keys in question.
export function noWaitersText(source, seesAll = viewer.seesAll) {
	const scope = seesAll ? "" : " for the keys that you can see";
	return source.waiters_incomplete
		? `This standby knows of no waiters${scope}. Waiters without a client ID appear only on the active node${source.active ? ", " + source.active : ""}.`
		: `No clients are waiting${scope}.`;
}

// clock formats a time, with its date unless it is today.
export function clock(moment) {
	const time = moment.toLocaleTimeString("en-GB");
	return moment.toDateString() === new Date().toDateString() ? time : `${moment.toLocaleDateString("en-CA")} ${time}`;
}

// minuteClock formats the hour and minute of a time.
export const minuteClock = (moment) => moment.toLocaleTimeString("en-GB", { hour: "2-digit", minute: "2-digit" });

// timestamp renders a moment. Its tooltip has the time in UTC, for searching logs.
export const timestamp = (moment) => element("time", { dateTime: moment.toISOString(), title: moment.toISOString() }, clock(moment));

// invisible matches characters that have no glyph or disturb the text around them: control and
// format characters, direction marks, unusual spaces, replacement characters, and combining marks
// beyond the fourth.
const invisible = /(?<=\p{M}{4})\p{M}+|[\p{C}\p{Zl}\p{Zp}\u034f\u115f\u1160\u3164\uffa0\ufe00-\ufe0f\ufffd]|(?! )\p{Zs}|^ +| +$/gu;

// nonASCII matches text that may run right to left and so must be isolated. With a Hebrew name,
// a/NAME/42 would otherwise read a/42/NAME.
const nonASCII = /([^\x00-\x7f]+(?: [^\x00-\x7f]+)*)/;

// visible renders untrusted text as nodes.
export function visible(text) {
	const nodes = [];
	let end = 0;
	for (const match of text.matchAll(invisible)) {
		nodes.push(...isolated(text.slice(end, match.index)), element("i", { className: "code" }, codes(match[0])));
		end = match.index + match[0].length;
	}
	nodes.push(...isolated(text.slice(end)));
	return nodes;
}

const isolated = (text) => text.split(nonASCII).map((part, index) => index % 2 ? element("bdi", {}, part) : part).filter((part) => part !== "");

const codes = (text) => Array.from(text, (char) => "U+" + char.codePointAt(0).toString(16).toUpperCase().padStart(4, "0")).join(" ");

// visibleKey renders a key as nodes. A key that is not valid UTF-8 is shown as bytes.
export function visibleKey(lock) {
	if (!lock.key_bytes) {
		return visible(lock.key);
	}
	const nodes = [];
	for (const [, text, bytes] of atob(lock.key_bytes).matchAll(/([\x21-\x7e]+)|([^\x21-\x7e]+)/g)) {
		nodes.push(text ?? element("i", { className: "code" }, Array.from(bytes, hex).join(" ")));
	}
	return nodes;
}

const hex = (byte) => "0x" + byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0");
