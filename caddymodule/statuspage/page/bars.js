import { isAcquire, kindOf } from "./records.js";
import { encodeKey } from "./server.js";

// The bars of a key's timeline. This module does not touch the page.

/** @typedef {{who?: api.Owner, others?: number, bars: Bar[]}} Lane */

/**
 * holdBars returns a bar for each hold that the records or the key's present state tell of. Several
 * records can name one hold. The one that knows its end wins, or else the latest.
 * @param {api.Record[]} records
 * @param {api.Detail | null | undefined} lock
 * @param {number} now
 * @param {string} encodedKey
 */
export function holdBars(records, lock, now, encodedKey) {
	/** @type {Map<string | undefined, Bar>} */
	const bars = new Map();
	/**
	 * @param {string} token
	 * @param {Bar} bar
	 */
	const add = (token, bar) => {
		const known = bars.get(token);
		if (!known || (known.kind === "held" && (bar.kind !== "held" || bar.until > known.until))) {
			bars.set(token, bar);
		}
	};
	for (const record of records.filter((other) => !isAcquire(other))) {
		const bar = { who: record.who, ...timesOf(record), kind: kindOf(record) };
		// An expiry or a force-release says more about a hold than the record of its run.
		bars.set(record.token, record.event === "run" ? bars.get(record.token) ?? bar : bar);
		if (record.kept_for) {
			bars.set(`${record.token} kept`, { who: record.who, from: bar.until, until: Math.min(bar.until + record.kept_for * 1000, now), kind: "kept" });
		}
	}
	for (const hold of records.flatMap((record) => holdsIn(record, encodedKey))) {
		add(hold.token, { who: hold.holder, ...timesOf(hold), kind: hold.end === "kept" ? "held" : hold.end });
	}
	for (const hold of lock?.holder ? [lock, ...lock.holds ?? []] : []) {
		add(hold.token, { who: hold.holder, from: Date.parse(hold.granted_at), until: now, kind: hold.finished ? "kept" : "holding" });
	}
	return [...bars.values()];
}

/**
 * holdsIn returns the holds that delayed an acquire. The timeline of a pool has those of all members, and
 * that of a member only its own.
 * @param {api.Record} record
 * @param {string} encodedKey
 */
function holdsIn({ event, wants, holders = [], causes = [] }, encodedKey) {
	/** @param {{key: string, key_bytes?: string}} [key] */
	const isShown = (key) => key && unescapeBytes(encodeKey(key)) === unescapeBytes(encodedKey);
	const blamed = causes.flatMap(({ holds = [] }) => holds).filter(({ member }) => !member || isShown(member) || isShown(wants));
	return event === "deadlock" ? [] : [...holders, ...blamed];
}

/**
 * unescapeBytes makes two percent-encodings of one key equal.
 * @param {string} text
 */
const unescapeBytes = (text) => text.replace(/%([0-9a-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));

/**
 * causeSpans returns the times that the waits put down to a reason, and some other times, without repeats.
 * @param {api.Record[]} records
 * @param {string} reason
 * @param {api.Stretch[]} [others]
 */
export function causeSpans(records, reason, others = []) {
	const times = records.flatMap(({ causes = [] }) => causes).flatMap((cause) => cause.reason === reason ? cause.times.map(timesOf) : []);
	/** @type {Span[]} */
	const spans = [];
	for (const { from, until } of [...times, ...others.map(timesOf)].toSorted((a, b) => a.from - b.from)) {
		const last = spans.at(-1);
		if (last && from <= last[1]) {
			last[1] = Math.max(last[1], until);
		} else {
			spans.push([from, until]);
		}
	}
	return spans;
}

/**
 * waitBars returns a bar for each recorded acquire, and for each that waits now.
 * @param {api.Record[]} records
 * @param {api.Detail | null | undefined} lock
 * @param {number} now
 * @returns {Bar[]}
 */
export function waitBars(records, lock, now) {
	return [
		...records.filter(isAcquire).map((record) => ({ who: record.who, ...timesOf(record), kind: kindOf(record) })),
		...(lock?.queue ?? []).map((waiter) => ({ who: waiter, from: now - waiter.waited * 1000, until: now, kind: "waiting" })),
	];
}

/** @param {api.Stretch} past */
const timesOf = ({ from, until }) => ({ from: Date.parse(from), until: Date.parse(until) });

/**
 * lanesOf groups bars by client, in the order of their first bars. Each run of a job has another
 * port, so the port does not count. With more than limit clients, those with the least time share
 * the last lane, which has their number as others.
 * @param {Bar[]} bars
 * @param {number} limit
 * @returns {Lane[]}
 */
export function lanesOf(bars, limit) {
	/** @type {Map<string, Lane & {time: number}>} */
	const byClient = new Map();
	for (const bar of bars.toSorted((a, b) => a.from - b.from)) {
		const who = { identity: bar.who.identity, client_name: bar.who.client_name, address: bar.who.address.replace(/:\d+$/, "") };
		const name = JSON.stringify([who.identity, who.client_name ?? who.address]);
		/** @type {Lane & {time: number}} */
		const lane = byClient.get(name) ?? { who, bars: [], time: 0 };
		lane.bars.push(bar);
		lane.time += bar.until - bar.from;
		byClient.set(name, lane);
	}
	const lanes = [...byClient.values()];
	if (lanes.length <= limit) {
		return lanes;
	}
	const rest = new Set(lanes.toSorted((a, b) => b.time - a.time).slice(limit - 1));
	return [...lanes.filter((lane) => !rest.has(lane)), { others: rest.size, bars: [...rest].flatMap((lane) => lane.bars) }];
}

/**
 * rowsOf spreads a lane's bars over at most limit rows, so that they overlap only if they must.
 * @param {Bar[]} bars
 * @param {number} limit
 */
export function rowsOf(bars, limit) {
	/** @type {Bar[][]} */
	const rows = [];
	for (const bar of bars.toSorted((a, b) => a.from - b.from)) {
		const free = rows.find((row) => row[row.length - 1].until <= bar.from);
		if (free || rows.length === limit) {
			(free ?? rows[limit - 1]).push(bar);
		} else {
			rows.push([bar]);
		}
	}
	return rows;
}
