import { watchChoice } from "./choice.js";
import { requestHistory } from "./coverage.js";
import { duration, element, number, viewer } from "./format.js";
import { keyLink } from "./links.js";
import { poll } from "./poll.js";
import { showRows } from "./rows.js";
import { encodeKey } from "./server.js";

// The keys that clients waited for most in the last hour or day.

const rankingLength = 6;
const interval = 10000;

const at = (selector) => document.querySelector(selector);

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

const emptyText = () => `No wait${viewer.seesAll ? "" : " for a key that you can see"} is recorded in the last ${period()}.`;

poll(async () => {
	try {
		rankings = await requestHistory(`history/contended?limit=${rankingLength}`);
		showRanking();
	} catch (error) {
		at("#contended .empty").textContent = error.status ? `Could not refresh the list: ${error.message}.` : "";
	}
}, interval, at("#contended"));
