import { requestHistory } from "./coverage.js";
import { recordID } from "./records.js";

// Fetches the records that a key's timeline shows. This module does not touch the page.

// How many records one request returns: of the newest, and of a span that the operator has chosen.
const maxNewest = 200, maxInSpan = 500;

/**
 * @typedef {object} Past
 * @property {api.History} newest is the answer about the whole time, which has only the newest records
 * @property {api.History} history has the records to draw, newest first, and says which times they cover
 * @property {Span | null} focus is the span that they were fetched for
 * @property {number} olderUntil is the time up to which records that ended by the end of focus are missing, or 0
 * @property {number} partialUntil is the time up to which any records are missing, or 0
 */

/**
 * cutAt returns the time by which the records that an answer has left out had ended, or 0 if it has all.
 * The last record's end would not do, because a client that leaves is recorded some seconds later.
 * @param {api.History} history
 */
const cutAt = ({ more, before = "0" }) => more ? Number(BigInt(before) / 1000000n) : 0;

/**
 * between selects the records that ended within a span. Their times are finer than a millisecond.
 * @param {number} from
 * @param {number} until
 */
const between = (from, until) => `since=${new Date(from).toISOString()}&until=${new Date(until + 1).toISOString()}`;

/**
 * overlapping selects the records that overlap a span.
 * @param {Span} span
 */
export const overlapping = ([from, until]) => `${between(from, until)}&overlap=true`;

/**
 * fetchPast returns the newest records of a key, or with a focus those that overlap the view around it.
 * @param {string} encodedKey
 * @param {Span | null} focus
 * @param {(focus: Span) => Span} viewOf
 * @returns {Promise<Past>}
 */
export async function fetchPast(encodedKey, focus, viewOf) {
	const newest = await requestHistory("history", `key=${encodedKey}&limit=${maxNewest}`);
	const cut = cutAt(newest);
	if (!cut || !focus || viewOf(focus)[0] > cut) {
		return { newest, history: newest, focus, olderUntil: cut, partialUntil: cut };
	}

	// Each answer keeps the records that ended last. In a single one, a deep queue that outlasts the span would
	// displace the record that the operator has chosen.
	const [start, end] = viewOf(focus), query = `key=${encodedKey}&limit=${maxInSpan}`;
	const [ended, outlasting] = await Promise.all([
		requestHistory("history", `${query}&${between(start, focus[1])}`),
		requestHistory("history", `${query}&${overlapping([focus[1], end])}`),
	]);
	const records = new Map([...outlasting.records, ...ended.records].map((record) => [recordID(record), record]));
	const history = {
		...outlasting, outages: newest.outages, thinned_until: ended.thinned_until, more: ended.more || outlasting.more,
		records: [...records.values()].sort((a, b) => Number(BigInt(recordID(b)) - BigInt(recordID(a)))),
	};
	return { newest, history, focus, olderUntil: cutAt(ended), partialUntil: Math.max(cutAt(ended), cutAt(outlasting)) };
}

/**
 * previousEnd returns the latest end among the records that had begun by a time, or 0 if there is none.
 * @param {string} encodedKey
 * @param {number} time
 */
export async function previousEnd(encodedKey, time) {
	const { records } = await requestHistory("history", `key=${encodedKey}&limit=1&until=${new Date(time).toISOString()}&overlap=true`);
	return records.length ? Date.parse(records[0].until) : 0;
}
