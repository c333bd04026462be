import { clock, count, duration, element, noWaitersText, number, viewer, visibleKey } from "./format.js";
import { keyLink } from "./links.js";
import { poll } from "./poll.js";
import { holderOrPool } from "./pools.js";
import { showRows } from "./rows.js";
import { prefixLink, queryOf, revealKeys, selection, watchSelection } from "./search.js";
import { request, encodeKey } from "./server.js";
import { showSuggestions } from "./suggestions.js";
import { keepFocus } from "./update.js";

const interval = 4000;
// Without this bound, one request that timed out would freeze the list for many minutes.
const maxPause = 30000;
const pageLength = 50;
// How long a search may take, in milliseconds.
const searchTimeout = 60000;

const section = document.querySelector("#keys");
const empty = section.querySelector(".empty");
const { first, previous, next } = Object.fromEntries(Array.from(section.querySelectorAll("nav button"), (button) => [button.name, button]));

// cursors has the cursor of each page after the first, up to the current one. after is the cursor
// of the next page.
let cursors = [];
let after = "";

// currentQuery returns the query string for the form and the current page.
const currentQuery = () => queryOf({ ...selection(), limit: pageLength, after: cursors.at(-1) });

// refresh loads the page of keys and returns the minimum pause before the next load. The server
// reads all its keys, so the pause keeps it idle 95% of the time.
async function refresh() {
	const query = currentQuery(), start = performance.now();
	try {
		const response = await request(`browse?${query}`, { timeout: searchTimeout });
		if (query === currentQuery()) {
			show(response);
		}
	} catch (error) {
		// The verdict reports a lost connection. Show only errors from the server here.
		empty.textContent = error.status ? `Could not refresh the list: ${error.message}.` : "";
	}
	return Math.min(maxPause, 19 * (performance.now() - start));
}

const lockCells = (lock) => [
	keyLink(lock),
	holderOrPool(lock),
	lock.holder ? duration(lock.held_for) : "–",
	lock.holder ? duration(lock.lease_left) : "–",
	number(lock.waiters),
];

const groupCells = (group) => [
	prefixLink(encodeKey(group), element("b", {}, ...visibleKey(group)), " ", element("span", { className: "size" }, `${count(group.keys, "key")} ›`)),
	[], [], [],
	number(group.waiters),
];

function show(response) {
	const { entries, total, more } = response;
	after = response.after ?? "";
	showRows(section.querySelector("tbody"), entries, ({ lock, group }) => encodeKey(lock ?? group), ({ lock, group }) => lock ? lockCells(lock) : groupCells(group));
	empty.textContent = entries.length ? "" : emptyText(response);
	showSuggestions(entries);
	// A disabled button would lose the focus.
	first.ariaDisabled = previous.ariaDisabled = cursors.length === 0;
	next.ariaDisabled = !more;
	keepFocus(() => {
		section.querySelector("nav").hidden = cursors.length === 0 && !more;
	});
	section.querySelector(".page").textContent = `page ${cursors.length + 1}`;
	section.ariaBusy = "false";
	section.querySelector(".moment").textContent = `${count(total, "key")} as of ${clock(new Date())}`;
}

function emptyText(response) {
	if (cursors.length) {
		return "Nothing is left on this page.";
	}
	if (selection().holder) {
		return `No holder of ${selection().prefix || selection().waiting ? "these keys" : viewer.seesAll ? "any key" : "a key that you can see"} has this in its name, identity or address.`;
	}
	if (selection().prefix && !selection().waiting) {
		return `No keys match this prefix. The search is case-sensitive. A key that is not listed is free${viewer.seesAll ? "" : ", or hidden from you"}.`;
	}
	if (selection().waiting) {
		return selection().prefix && !response.waiters_incomplete ? "No visible key with this prefix has waiters." : noWaitersText(response);
	}
	return viewer.seesAll ? "No keys are held or waited for." : "None of the keys that you can see is held or waited for.";
}

const refreshNow = poll(refresh, interval, section);

function turnTo(pages) {
	cursors = pages;
	after = "";
	section.ariaBusy = "true";
	refreshNow();
}

first.addEventListener("click", () => turnTo([]));
previous.addEventListener("click", () => turnTo(cursors.slice(0, -1)));
next.addEventListener("click", () => {
	if (after) {
		turnTo([...cursors, after]);
	}
});
[first, previous, next].forEach((button) => button.addEventListener("click", revealKeys));
watchSelection(() => turnTo([]));
