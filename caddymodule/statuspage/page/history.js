import { watchChoice } from "./choice.js";
import { coverageNote, requestHistory } from "./coverage.js";
import { duration, viewer } from "./format.js";
import { keyLink } from "./links.js";
import { poll } from "./poll.js";
import { recordID, spanOf, whatCell, whenCell, whoCell, whyCell } from "./records.js";
import { showRows } from "./rows.js";
import { queryOf } from "./search.js";
import { keepFocus, setChildren } from "./update.js";

// The front page's list of the records of all keys, newest first.

const interval = 4000;
const pageLength = 8;

const section = document.querySelector("#history");
const at = (selector) => section.querySelector(selector);
const [until, newest, newer, older] = ["until", "newest", "later", "earlier"].map((name) => at(`[name=${name}]`));

// cursors has the cursor of each page after the first, up to the current one. before is the cursor
// of the next page.
let cursors = [];
let before = "";
// shown is the latest response, or null.
let shown = null;

const events = watchChoice(at(".choice"), () => turnTo([]));

// The field has no seconds, so the list includes the whole of its minute.
const untilTime = () => until.value && new Date(new Date(until.value).getTime() + 60000).toISOString();

const currentQuery = () => queryOf({ event: events(), until: untilTime(), limit: pageLength, before: cursors.at(-1) });

async function refresh() {
	const query = currentQuery();
	try {
		const response = await requestHistory(`history?${query}`);
		if (query === currentQuery()) {
			show(response);
		}
	} catch (error) {
		// The verdict reports a lost connection. Show only errors from the server here.
		at(".empty").textContent = error.status ? `Could not refresh the history: ${error.message}.` : "";
	}
}

function show(response) {
	const { records, more } = response;
	before = more ? response.before : "";
	showRows(at("tbody"), records, recordID, (record) => [whenCell(record), keyLink(record, spanOf(record)), whatCell(record), whoCell(record), whyCell(record)]);
	at(".empty").textContent = records.length || !response.known_since ? "" : emptyText(response);
	shown = response;
	showCoverage();
	newest.ariaDisabled = cursors.length === 0 && !until.value;
	newer.ariaDisabled = cursors.length === 0;
	older.ariaDisabled = !more;
	keepFocus(() => {
		at("nav").hidden = newest.ariaDisabled === "true" && !more;
	});
	section.ariaBusy = "false";
}

// showCoverage says which node to ask. Call it again when the links to the nodes are known.
export function showCoverage() {
	setChildren(at(".coverage"), ...shown ? coverageNote(shown, "history") : []);
}

function emptyText({ long_wait: longWait }) {
	const scope = viewer.seesAll ? "" : " for the keys that you can see";
	return events() || until.value
		? `No such records${scope}.`
		: `No records yet${scope}. This list shows waits of ${duration(longWait)} or more, scheduled and skipped runs, deadlocks, expiries and force-releases.`;
}

const refreshNow = poll(refresh, interval);

function turnTo(pages) {
	cursors = pages;
	before = "";
	section.ariaBusy = "true";
	refreshNow();
}

// showHistoryUntil moves to the records that had ended by a time, in milliseconds.
export function showHistoryUntil(time) {
	until.value = new Date(time - new Date(time).getTimezoneOffset() * 60000).toISOString().slice(0, 16);
	turnTo([]);
	section.focus();
	section.scrollIntoView();
}

until.addEventListener("change", () => turnTo([]));
newest.addEventListener("click", () => {
	until.value = "";
	turnTo([]);
});
newer.addEventListener("click", () => turnTo(cursors.slice(0, -1)));
older.addEventListener("click", () => {
	if (before) {
		turnTo([...cursors, before]);
	}
});
