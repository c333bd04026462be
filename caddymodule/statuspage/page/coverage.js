import { clock, duration, element, timestamp, viewer, visible } from "./format.js";
import { request } from "./server.js";

// Which times the cluster's history knows. The server lists the others, each with its reason.

// How many unknown times are named, from the latest back, and how many outages.
const maxGaps = 3;

/**
 * requestHistory fetches one of the history's routes, and notes how far the node's clock is ahead.
 * @template {"history" | "history/contended" | "history/series"} Route
 * @param {Route} route
 * @param {string} [query]
 */
export async function requestHistory(route, query) {
	const response = await request(route, query);
	viewer.skew = Date.parse(response.now) - Date.now();
	return response;
}

/** @param {string} text */
const time = (text) => timestamp(new Date(text));
/** @param {Child[]} children */
const gapLine = (...children) => element("span", { className: "missing" }, ...children, ".");

/**
 * coverageNote says from when on the history knows, what it lacks since then, and when the outages were.
 * @param {api.History} history
 */
export function coverageNote(history) {
	const { known_since: since, unknown, unanswered, thinned_until: thinned } = history;
	const gaps = unknown.filter((gap) => gap.reason !== "before" && !gap.in_outage);
	const named = gaps.slice(-maxGaps);
	const silent = (unanswered ?? []).filter(({ node }) => !named.some((gap) => gap.node === node));
	return [
		...since ? ["Known since ", time(since), ". For earlier times, see the logs."] : ["No history is known yet."],
		...thinned ? [" Some records up to ", time(thinned), " were dropped to save space."] : [],
		...outageNote(history),
		...gaps.length > named.length ? [gapLine(`The history has ${gaps.length} gaps. The latest follow`)] : [],
		...named.map((gap) => gapLine("Not known", ...gapTimes(gap), ": ", ...visible(gap.text))),
		...silent.map(({ text }) => gapLine("Records may be missing: ", ...visible(text))),
	];
}

/**
 * gapTimes says when a gap was. The one at a node's death is often within one second.
 * @param {api.Gap} gap
 */
function gapTimes({ from, until }) {
	if (from && until && clock(new Date(from)) === clock(new Date(until))) {
		return [" for a moment at ", time(from)];
	}
	return [...from ? [" from ", time(from)] : [], " until ", until ? time(until) : "now"];
}

/**
 * outageNote says when no node could grant locks. A job that failed then has left no record.
 * @param {api.History} history
 */
function outageNote({ outages = [], now }) {
	return [
		...outages.length > maxGaps ? [gapLine(`There were ${outages.length} outages. The latest follow`)] : [],
		...outages.slice(-maxGaps).map(({ from, until }) => gapLine(
			`Outage of ${duration((Date.parse(until) - Date.parse(from)) / 1000)}: no node could grant locks from `,
			time(from), " to ", until === now ? "now" : time(until))),
	];
}

/**
 * unknownSpans returns the spans that the history does not know, in milliseconds.
 * @param {api.Coverage} coverage
 * @returns {Span[]}
 */
export const unknownSpans = ({ unknown }) => unknown.filter((gap) => !gap.in_outage)
	.map(({ from, until }) => [from ? Date.parse(from) : 0, until ? Date.parse(until) : Infinity]);
