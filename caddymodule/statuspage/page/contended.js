import { watchChoice } from "./choice.js";
import { requestHistory } from "./coverage.js";
import { find } from "./dom.js";
import { duration, element, number, viewer, visible } from "./format.js";
import { keyLink } from "./links.js";
import { poll } from "./poll.js";
import { showRows } from "./rows.js";
import { encodeKey, refreshFailure } from "./server.js";
import { setChildren } from "./update.js";

// The keys that clients waited for most in the last hour or day.

const rankingLength = 6;
const interval = 10000;
const hour = 3600000;

/**
 * rankings is the latest response from /history/contended.
 * @type {api.MostContended | null}
 */
let rankings = null;

const period = watchChoice(find("#contended .choice"), showRanking);

function showRanking() {
	const keys = (period() === "hour" ? rankings?.hour : rankings?.day) ?? [];
	showRows(find("#contended tbody"), keys, encodeKey, (key) => [
		keyLink(key),
		duration(key.total_wait),
		duration(key.longest_wait),
		number(key.waits),
		element("span", { className: key.timed_out ? "bad" : "" }, number(key.timed_out)),
	]);
	find("#contended .empty").textContent = keys.length || !rankings ? "" : emptyText();
	setChildren(find("#contended .missing"), ...rankings ? gapNote(rankings) : []);
}

/**
 * gapNote names a node whose waits the ranking lacks. Records are copied to the other nodes, but rankings are not.
 * @param {api.Coverage} coverage
 */
function gapNote({ now, unknown, unanswered = [] }) {
	const start = Date.parse(now) - (period() === "hour" ? hour : 24 * hour);
	const gap = [...unanswered, ...unknown].findLast(({ node, until }) => node && (!until || Date.parse(until) > start));
	return gap ? ["Waits may be missing: ", ...visible(gap.text), "."] : [];
}

const emptyText = () => `No wait${viewer.seesAll ? "" : " for a key that you can see"} is recorded in the last ${period()}.`;

poll(async () => {
	try {
		rankings = await requestHistory("history/contended", `limit=${rankingLength}`);
		showRanking();
	} catch (error) {
		find("#contended .empty").textContent = refreshFailure("list", error);
	}
}, interval, find("#contended"));
