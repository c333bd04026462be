import { absenceOf, client, kindBadge, noteOf } from "./clients.js";
import { find } from "./dom.js";
import { clock, count, duration, element, noWaitersText, number, viewer, visibleKey } from "./format.js";
import { keyLink } from "./links.js";
import { Age } from "./live.js";
import { poll } from "./poll.js";
import { holderOrPool } from "./pools.js";
import { showRows } from "./rows.js";
import { prefixLink, queryOf, revealKeys, selection, watchSelection } from "./search.js";
import { encodeKey, failureOf, request } from "./server.js";
import { showSuggestions } from "./suggestions.js";
import { keepFocus, setChildren } from "./update.js";

const interval = 4000;
// Without this bound, requests that timed out would freeze the list for many minutes.
const maxPause = 30000;
const pageLength = 50;
// How long a search may take, in milliseconds.
const searchTimeout = 60000;

const section = find("#keys");
const age = new Age(section);
const empty = find(".empty", section);
const incomplete = find(".incomplete", section);
const [first, previous, next] = ["first", "previous", "next"].map((name) => find(`button[name=${name}]`, section));

/**
 * cursors has the cursor of each page after the first, up to the current one. after is the cursor
 * of the next page.
 * @type {string[]}
 */
let cursors = [];
let after = "";

// currentQuery returns the query string for the form and the current page.
const currentQuery = () => queryOf({ ...selection(), limit: pageLength, after: cursors.at(-1) });

// refresh loads the page of keys and returns the minimum pause before the next load. The server
// reads all its keys, so the pause keeps it idle 95% of the time.
async function refresh() {
	const query = currentQuery(), start = performance.now();
	try {
		const response = await request("browse", query, searchTimeout);
		if (query === currentQuery()) {
			age.update(response);
			show(response);
		}
	} catch (error) {
		empty.textContent = "";
		setChildren(incomplete, `This list is incomplete or out of date, because the search failed: ${failureOf(error).message}.`);
	}
	return Math.min(maxPause, 19 * (performance.now() - start));
}

/**
 * lockCells describes the newest holder of a key, or the oldest that a search has found among several.
 * @param {api.Lock} lock
 */
function lockCells(lock) {
	const [match, ...others] = lock.holds ?? [], hold = match ?? lock;
	return [
		keyLink(lock),
		match ? [
			...client(match.holder), ...kindBadge(lock, lock.holders), ...absenceOf(match), ...noteOf(match.holder),
			...others.map((other) => element("div", {}, ...client(other.holder), ...absenceOf(other), ...noteOf(other.holder))),
			lock.more_holds ? element("small", { className: "aside" }, "More holders match.") : "",
		] : [...holderOrPool(lock), ...absenceOf(lock), ...noteOf(lock.holder)],
		hold.holder ? duration(hold.held_for) : "–",
		hold.holder ? duration(hold.lease_left) : "–",
		number(lock.waiters),
	];
}

/** @param {api.Group} group */
const groupCells = (group) => [
	prefixLink(encodeKey(group), element("b", {}, ...visibleKey(group)), " ", element("span", { className: "size" }, `${count(group.keys, "key")} ›`)),
	[], [], [],
	number(group.waiters),
];

/** @param {api.Directory} response */
function show(response) {
	const { total, more } = response;
	const entries = response.entries.flatMap(({ lock, group }) => lock ?? group ?? []);
	after = response.after ?? "";
	showRows(find("tbody", section), entries, encodeKey, (entry) => "keys" in entry ? groupCells(entry) : lockCells(entry));
	empty.textContent = entries.length ? "" : emptyText(response);
	setChildren(incomplete, age.isOwnCopy || response.waiters_incomplete ? "This list may be incomplete or out of date. It is this node's own copy, because no active node answered the search." : "");
	showSuggestions(entries);
	// A disabled button would lose the focus.
	first.ariaDisabled = String(cursors.length === 0);
	previous.ariaDisabled = String(cursors.length === 0);
	next.ariaDisabled = String(!more);
	keepFocus(() => {
		find("nav", section).hidden = cursors.length === 0 && !more;
	});
	find(".page", section).textContent = `page ${cursors.length + 1}`;
	section.ariaBusy = "false";
	const moment = age.isOwnCopy ? "" : ` as of ${clock(new Date(age.time))}`;
	find(".moment", section).textContent = `${count(total, "key")}${moment}${more ? ", continued on the next page" : ""}`;
}

/** @param {api.Directory} response */
function emptyText(response) {
	if (cursors.length) {
		return "Nothing is left on this page.";
	}
	const { contains, prefix, holder, waiting } = selection();
	const isNarrowed = Boolean(contains || prefix);
	if (holder) {
		return `No holder of ${isNarrowed || waiting ? "these keys" : viewer.seesAll ? "any key" : "a key that you can see"} has this in its name, identity, address or note.`;
	}
	if (isNarrowed && !waiting) {
		return `No match among the keys that ${viewer.seesAll ? "" : "you can see and that "}are held or waited for. The search is case-sensitive.`;
	}
	if (waiting) {
		return isNarrowed && !response.waiters_incomplete ? "No matching key has waiters." : noWaitersText(response);
	}
	return viewer.seesAll ? "No keys are held or waited for." : "None of the keys that you can see is held or waited for.";
}

const refreshNow = poll(refresh, interval, section, age);

/** @param {string[]} pages */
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
for (const button of [first, previous, next]) {
	button.addEventListener("click", revealKeys);
}
watchSelection(() => turnTo([]));
