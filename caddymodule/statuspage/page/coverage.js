import { timestamp, viewer } from "./format.js";
import { nodeLink } from "./links.js";
import { request } from "./server.js";

// Which times a node knows about. It remembers only what it decided itself, since its start.

// How many periods of other nodes are named.
const maxGaps = 3;

// requestHistory fetches one of the history's routes, and notes how far the node's clock is ahead.
export async function requestHistory(path) {
	const response = await request(path);
	viewer.skew = Date.parse(response.now) - Date.now();
	return response;
}

const time = (text) => timestamp(new Date(text));

// coverageNote says from when on the node knows, and whom to ask about other times. hash selects the
// same view on another node's page.
export function coverageNote({ started, known_since: since, ask_before: before, periods, active, thinned_until: thinned }, hash) {
	// Another node may send the operator here for a time that this process never saw.
	const restart = [" This node started or restarted at ", time(started), ". For what it decided before, see its log."];
	if (!since) {
		return ["This node has not been active since its start, so it has no history.", ...active ? [" Ask ", nodeLink(active, hash), "."] : [], ...restart];
	}
	const gaps = periods.filter((period) => !period.this && period.node && Date.parse(period.from) >= Date.parse(since)).slice(-maxGaps);
	return [
		"Known since ", time(since), ". ", ...before ? ["For earlier times, ask ", nodeLink(before, hash), ".", ...restart] : ["For earlier times, see the log."],
		...gaps.flatMap(({ from, until, node }) => [" From ", time(from), ...until ? [" to ", time(until)] : [" on"], ", ask ", nodeLink(node, hash), until ? ", or see its log if it has restarted since." : "."]),
		...thinned ? [" Some records up to ", time(thinned), " were dropped to save memory."] : [],
	];
}

// unknownSpans returns the spans in which the node was not active, in milliseconds.
export function unknownSpans({ periods }) {
	const edges = periods.filter((period) => period.this).flatMap(({ from, until }) => [Date.parse(from), until ? Date.parse(until) : Infinity]);
	const all = [0, ...edges, Infinity];
	return all.flatMap((from, index) => index % 2 === 0 && from < all[index + 1] ? [[from, all[index + 1]]] : []);
}
