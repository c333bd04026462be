import { watchChoice } from "./choice.js";
import { heldBy } from "./clients.js";
import { requestHistory } from "./coverage.js";
import { count, duration, element, noWaitersText, number, viewer } from "./format.js";
import { keyLink } from "./links.js";
import { poll } from "./poll.js";
import { showRows } from "./rows.js";
import { encodeKey } from "./server.js";
import { setChildren } from "./update.js";

// The keys that clients wait for now, and those that they waited for most in the last hour or day.

export const rankingLength = 6;
const interval = 10000;

const at = (selector) => document.querySelector(selector);

// showWaits renders a response from /contended. Its two rankings share one table, so that neither
// a long wait nor a long queue is missed. total is the number of all keys with waiters.
export function showWaits(response, total) {
	const locks = [...new Map([...response.crowded, ...response.longest].map((lock) => [encodeKey(lock), lock])).values()];
	locks.sort((a, b) => b.longest_wait - a.longest_wait);
	showRows(at("#longest tbody"), locks, encodeKey, (lock) => [keyLink(lock), duration(lock.longest_wait), number(lock.waiters), heldBy(lock)]);
	const all = viewer.seesAll && total > locks.length ? element("a", { href: "?waiting=true#keys" }, `All ${count(total, "key")} with waiters`) : "";
	setChildren(at("#longest .empty"), locks.length ? all : noWaitersText(response));
}

// rankings is the latest response from /history/contended.
let rankings = null;

const period = watchChoice(at("#contended .choice"), showRanking);

function showRanking() {
	const keys = rankings?.[period()] ?? [];
	showRows(at("#contended tbody"), keys, encodeKey, (key) => [
		keyLink(key),
		duration(key.total_wait),
		duration(key.longest_wait),
		number(key.waits),
		element("span", { className: key.timed_out ? "bad" : "" }, number(key.timed_out)),
	]);
	at("#contended .empty").textContent = keys.length || !rankings ? "" : emptyText();
}

function emptyText() {
	return rankings.known_since
		? `No wait${viewer.seesAll ? "" : " for a key that you can see"} has ended on this node in the last ${period()}.`
		: "This node has not been active since its start.";
}

poll(async () => {
	try {
		rankings = await requestHistory(`history/contended?limit=${rankingLength}`);
		showRanking();
	} catch (error) {
		at("#contended .empty").textContent = error.status ? `Could not refresh the list: ${error.message}.` : "";
	}
}, interval);
