import { coverageNote, requestHistory } from "./coverage.js";
import { find, findAll, findAs, within } from "./dom.js";
import { count, duration, element, timestamp, viewer } from "./format.js";
import { keyLink } from "./links.js";
import { poll } from "./poll.js";
import { doubtCells, recordID, spanOf, whatCell, whenCell, whoCell, whyCell } from "./records.js";
import { showRows } from "./rows.js";
import { queryOf, typingPause } from "./search.js";
import { refreshFailure } from "./server.js";
import { keepFocus, setChildren } from "./update.js";
import { replaceFragment, viewFragment } from "./views.js";

// The records of all keys, newest first. The server folds repeats, so that routine runs do not hide
// an incident. The filters are in the URL: #history&event=…&note=…&until=…&fold=false.

const interval = 4000;
const pageLength = 20;

const section = find("#history");
const at = within(section);
const [note, until, fold] = ["note", "until", "fold"].map((name) => findAs(HTMLInputElement, `[name=${name}]`, section));
const [newest, newer, older] = ["newest", "later", "earlier"].map((name) => at(`[name=${name}]`));

/**
 * cursors has the cursor of each page after the first, up to the current one. before is the cursor
 * of the next page.
 * @type {string[]}
 */
let cursors = [];
let before = "";
// filtered is the fragment that the filters were last read from.
let filtered = "";

const events = () => findAs(HTMLInputElement, ".choice :checked", section).value;

// The field has no seconds, so the list includes the whole of its minute.
const untilTime = () => until.value && new Date(new Date(until.value).getTime() + 60000).toISOString();

// The text is not trimmed, because a space can tell "customer 1 " from "customer 12".
const encodedNote = () => encodeURIComponent(note.value);

const kindFilter = () => events() === "incidents" ? { routine: "false" } : { event: events() };

const currentQuery = () => queryOf({
	...kindFilter(), note: encodedNote(), until: untilTime(), fold: fold.checked, limit: pageLength, before: cursors.at(-1),
});

async function refresh() {
	const query = currentQuery();
	try {
		const response = await requestHistory("history", query);
		if (query === currentQuery()) {
			show(response);
		}
	} catch (error) {
		at(".empty").textContent = refreshFailure("history", error);
	}
}

/**
 * othersNote keeps a folded row's client or note from standing for those of the other records.
 * @param {number | undefined} others
 * @param {string} noun
 */
const othersNote = (others, noun) => others ? element("small", { className: "aside" }, `and ${count(others, noun)}`) : "";

/** @param {api.History} response */
function show(response) {
	const { records, more } = response;
	before = response.before ?? "";
	showRows(at("tbody"), records, recordID, (record) => record.event === "doubt" ? doubtCells(record) : [
		whenCell(record),
		[keyLink(record, spanOf(record)), record.other_keys ? element("small", {}, `and ${count(record.other_keys, "other key")}`) : ""],
		[...whatCell(record), " ", repeatsNote(record)],
		[...whoCell(record), othersNote(record.other_clients, "other client"), othersNote(record.other_notes, "other note")],
		whyCell(record),
	]);
	at(".empty").textContent = records.length || !response.known_since ? "" : emptyText(response);
	setChildren(at(".coverage"), ...coverageNote(response));

	newest.ariaDisabled = String(cursors.length === 0 && !until.value);
	newer.ariaDisabled = String(cursors.length === 0);
	older.ariaDisabled = String(!more);
	keepFocus(() => {
		at("nav").hidden = newest.ariaDisabled === "true" && !more;
	});
	section.ariaBusy = "false";
}

/** @param {api.Record} record */
function repeatsNote({ repeats, repeats_since: since }) {
	return repeats && since ? element("small", {}, `${count(repeats + 1, "time")} since `, timestamp(new Date(since))) : "";
}

/** @param {api.History} history */
function emptyText({ long_wait: longWait }) {
	const scope = viewer.seesAll ? "" : " for the keys that you can see";
	if (note.value) {
		return `No such records${scope} have this text in their note. The search is case-sensitive, and finds a wait or a hold only after its end. To find a current holder, search Keys.`;
	}
	return events() || until.value
		? `No such records${scope}.`
		: `No records yet${scope}. This list shows waits of ${duration(longWait)} or more, holds and refusals with a note, scheduled and skipped runs, deadlocks, expiries and force-releases.`;
}

const refreshNow = poll(refresh, interval, section);

/** @param {string[]} pages */
function turnTo(pages) {
	cursors = pages;
	before = "";
	section.ariaBusy = "true";
	refreshNow();
}

/**
 * showHistoryUntil moves to the records that had ended by a time, in milliseconds.
 * @param {number} time
 */
export function showHistoryUntil(time) {
	location.hash = `history&until=${Math.round(time)}`;
}

/**
 * localMinute formats a time for the field "until".
 * @param {number} time
 */
const localMinute = (time) => new Date(time - new Date(time).getTimezoneOffset() * 60000).toISOString().slice(0, 16);

function readFilters() {
	if (!viewFragment().startsWith("#history") || viewFragment() === filtered) {
		return;
	}
	filtered = viewFragment();

	const filters = new URLSearchParams(filtered);
	const choices = findAll(HTMLInputElement, ".choice input", section);
	const chosen = choices.find(({ value }) => value === filters.get("event")) ?? choices[0];
	chosen.checked = true;
	note.value = filters.get("note") ?? "";
	fold.checked = filters.get("fold") !== "false";
	until.value = /^\d{1,14}$/.test(filters.get("until") ?? "") ? localMinute(Number(filters.get("until"))) : "";
	turnTo([]);
}

function writeFilters() {
	const query = queryOf({ event: events(), note: encodedNote(), until: new Date(until.value).getTime(), fold: fold.checked ? "" : "false" });
	filtered = query ? `#history&${query}` : "#history";
	replaceFragment(filtered);
	turnTo([]);
}

addEventListener("hashchange", readFilters);
readFilters();

// The note's field also reports a change when it loses the focus, which must not turn back to the first page.
section.addEventListener("change", ({ target }) => target !== note && writeFilters());
let typing = 0;
note.addEventListener("input", () => {
	clearTimeout(typing);
	// The operator may have left the view by then.
	typing = setTimeout(() => location.hash.startsWith("#history") && writeFilters(), typingPause);
});
newest.addEventListener("click", () => {
	until.value = "";
	writeFilters();
});
newer.addEventListener("click", () => turnTo(cursors.slice(0, -1)));
older.addEventListener("click", () => {
	if (before) {
		turnTo([...cursors, before]);
	}
});
