import { client, isShared, kindBadge, noteOf } from "./clients.js";
import { badge, count, duration, element, timestamp, visible, visibleKey } from "./format.js";
import { phrase } from "./phrases.js";
import { encodeKey } from "./server.js";

// The wording of the history's records, for its view and for a key's dialog.

/**
 * kinds has the label and the level of each event, and of each outcome of a wait.
 * @type {Lookup<[label: string, level: string]>}
 */
const kinds = {
	"granted": ["waited", ""],
	"timed-out": ["timed out", "bad"],
	"cancelled": ["gave up", "warning"],
	"removed": ["removed", "warning"],
	"dropped": ["dropped", "warning"],
	"skipped": ["skipped", "bad"],
	"already-ran": ["skipped", ""],
	"deadlock": ["possible deadlock", "bad"],
	"succeeded": ["succeeded", "good"],
	"failed": ["failed", "bad"],
	// The client did not report how this run ended.
	"run": ["run ended", ""],
	"released": ["released", ""],
	"expired": ["expired", "warning"],
	"forced": ["force-released", "warning"],
};

/** @type {Lookup} */
const results = { ok: "succeeded", failed: "failed" };

/** @param {api.Record} record */
export function kindOf({ event, outcome, result = "", by, cause: reason }) {
	if (outcome === "cancelled" && by) {
		return "removed";
	}
	if (outcome === "cancelled" && reason === "outage") {
		return "dropped";
	}
	return results[result] ?? outcome ?? event;
}

/** @param {api.Record} record */
export const isAcquire = ({ event }) => event === "wait" || event === "skipped" || event === "deadlock";

/** @param {api.Record} record */
export const recordID = (record) => record.id ?? "";

/**
 * spanOf returns the start and the end of a record in milliseconds. A skipped acquire takes no time,
 * so its span begins with the hold that caused it.
 * @param {api.Record} record
 * @returns {Span}
 */
export function spanOf({ event, from, until, holders }) {
	return [Date.parse(event === "skipped" && holders?.length ? holders[0].from : from), Date.parse(until)];
}

/**
 * timelineURL returns the link that opens a key's timeline at a span of time.
 * @param {string} encodedKey
 * @param {Span} span
 */
export const timelineURL = (encodedKey, span) => `#key=${encodedKey}&at=${span.map(Math.round).join("-")}`;

/** @param {api.Record} record */
export const whenCell = (record) => element("a", { href: timelineURL(encodeKey(record), spanOf(record)) }, timestamp(new Date(record.until)));

/** @param {api.Record} record */
export function whatCell(record) {
	const kind = kindOf(record), [label, level] = kinds[kind] ?? [kind, ""];
	const length = record.event === "skipped" ? "" : ` ${kind === "granted" ? "for" : "after"} ${duration(record.for)}`;
	return [...badge(label, level), length, similarNote(record)];
}

/**
 * similarNote counts the acquires that came too fast for records of their own. The record's note is not theirs.
 * @param {api.Record} record
 */
function similarNote({ similar, who }) {
	return similar ? element("span", { className: "size" }, ` +\u00a0${similar.toLocaleString("en")}\u00a0similar`, who.note ? ", whose notes are not recorded" : "") : "";
}

/** @param {api.Record} record */
export const whoCell = (record) => [...client(record.who), ...isShared(record) ? kindBadge(record) : [], ...noteOf(record.who)];

/**
 * doubtCells returns the row of a doubt, which has no key or client.
 * @param {api.Record} record
 */
export const doubtCells = ({ until, cause = "" }) => [timestamp(new Date(until)), "any key", badge("locks in doubt", "bad"), [], visible(cause)];

/**
 * whyCell names who held the key during an acquire, or tells how a hold ended.
 * @param {api.Record} record
 */
export function whyCell(record) {
	const doubt = "Unconfirmed: the node lost its majority, and may have taken this back.";
	const releaser = record.released_by ? element("div", {}, "ended by ", ...client(record.released_by)) : "";
	return [...why(record), releaser, record.unconfirmed ? element("small", { className: "aside" }, doubt) : ""];
}

/** @param {api.Record} record */
function why(record) {
	switch (kindOf(record)) {
	case "released":
		return [];
	case "already-ran":
		return ["already ran", ...record.holders?.length ? [" on ", ...visible(record.holders[0].machine)] : []];
	case "deadlock":
		return ["waited in a circle for this key", ...record.holders?.length ? [", held by ", ...client(record.holders[0].holder)] : []];
	case "run":
		return ["outcome unknown, on ", ...visible(record.machine)];
	case "succeeded":
	case "failed":
		return [record.exit_code ? `exit code ${record.exit_code} on ` : "on ", ...visible(record.machine)];
	case "expired":
		return [...record.shortened_by ? ["lease shortened by ", ...client(record.shortened_by)] : ["not renewed"], record.waiters ? `, while ${count(record.waiters, "client")} waited` : ""];
	case "dropped":
		return ["lost its place in an outage, and may have queued again", ...cause(record), ...wish(record)];
	case "forced":
		return record.by ? ["by ", element("b", {}, ...visible(record.by))] : [];
	default:
		return [...record.by ? ["by ", element("b", {}, ...visible(record.by)), "; "] : [], ...cause(record), ...wish(record)];
	}
}

/**
 * cause says what delayed an acquire. A skipped one has no list of causes, and neither has the record of
 * an earlier release.
 * @param {api.Record} record
 */
function cause(record) {
	if (record.causes) {
		return record.causes.map((one) => causeLine(record, one));
	}
	const blocker = record.blocked_by;
	const holdsExplain = blocker?.reason === "holder" && record.holders?.length && !record.wants?.take;
	if (blocker && !holdsExplain) {
		return lastBlocker(blocker);
	}
	return record.behind ? ["queued behind ", ...client(record.behind), ", an earlier waiter"] : blockers(record);
}

/**
 * causeLine renders one cause of a wait, in the words of the command "history".
 * @param {api.Record} record
 * @param {api.Cause} one
 */
function causeLine(record, one) {
	return element("div", {}, element("b", {}, duration(one.for)), " ", ...visible(one.text),
		...one.who ? [" ", ...client(one.who)] : causeTimes(record, one),
		...one.detail ? [", ", ...phrase(one.detail)] : [],
		...noteOf(one.who));
}

/**
 * causeTimes says when an outage or an unknown time was.
 * @param {api.Record} record
 * @param {api.Cause} one
 */
function causeTimes(record, { reason, times }) {
	if (reason === "holder" || reason === "waiter") {
		return [];
	}
	const from = timestamp(new Date(times[0].from)), until = timestamp(new Date(times[times.length - 1].until));
	if (times.length > 1) {
		return [" at times between ", from, " and ", until];
	}
	return reason === "unknown" && times[0].from === record.from ? [" before ", until] : [" from ", from, " to ", until];
}

/**
 * lastBlocker names what was in a waiter's way at its end, in the notation of the other records.
 * @param {api.Blocker} blocker
 */
function lastBlocker({ reason, who, key = "", key_bytes: bytes, for: age = 0, take, text }) {
	if (!who) {
		return phrase(text);
	}
	const claim = visibleKey({ key, key_bytes: bytes });
	return reason === "holder"
		? [...claim, " held by ", ...client(who), ` for ${duration(age)}`]
		: ["queued behind ", ...client(who), `, which wanted ${take ? `${take} of ` : ""}`, ...claim];
}

/**
 * wish says what a waiter wanted, and its last place in the queue. It leaves out what the row shows anyway.
 * @param {api.Wait} wait
 */
function wish({ wants, place = 1 }) {
	const parts = [wants?.take && `wanted ${wants.text}`, place > 1 && `place ${place} in the queue`].filter(Boolean);
	return parts.length ? [element("small", { className: "aside" }, ...phrase(parts.join(", ")))] : [];
}

/** @type {Lookup} */
const endings = { held: " at that point", kept: ", kept after its run", expired: ", until its lease expired", forced: ", until it was force-released" };

/**
 * blockers names the hold that overlapped an acquire longest, and counts the others.
 * @param {api.Record} record
 */
function blockers({ from, pool_holders: ofPool = [], holders = ofPool, holder_count: total = 0 }) {
	if (!holders.length) {
		return [];
	}
	/** @param {api.PastHold} hold */
	const overlap = (hold) => Date.parse(hold.until) - Math.max(Date.parse(hold.from), Date.parse(from));
	const hold = holders.reduce((longest, other) => overlap(other) > overlap(longest) ? other : longest);
	const length = duration((Date.parse(hold.until) - Date.parse(hold.from)) / 1000);
	return [
		"held by ", ...client(hold.holder), ` for ${length}${endings[hold.end] ?? ""}`,
		total > 1 ? `, and by ${count(total - 1, "other")}` : "",
		...noteOf(hold.holder),
	];
}
