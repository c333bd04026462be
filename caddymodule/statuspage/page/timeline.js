import { causeSpans, holdBars, waitBars } from "./bars.js";
import { drawChart } from "./chart.js";
import { coverageNote, requestHistory, unknownSpans } from "./coverage.js";
import { closest, find, within } from "./dom.js";
import { count, duration, serverNow, timestamp } from "./format.js";
import { jobNote } from "./jobs.js";
import { poll } from "./poll.js";
import { recordID, spanOf, timelineURL, whatCell, whenCell, whoCell, whyCell } from "./records.js";
import { showRows } from "./rows.js";
import { failureOf, refreshFailure } from "./server.js";
import { setChildren } from "./update.js";

// The past of the key in the dialog: a chart, and below it the same records as text. The span in view
// is in the URL (&at=…), so that a link leads to one incident.

const interval = 3000;
const maxRecords = 200, maxPages = 10, maxRows = 20;
// The shortest span in view, in milliseconds.
const shortestSpan = 4000;

const area = find("#timeline");
const at = within(area);
const chart = at(".chart");
const job = find("#key .job");

// shown is the percent-encoded key.
let shown = "";
/**
 * lock is the key's present state. It is null for a free key, and undefined until it is known.
 * @type {api.Detail | null | undefined}
 */
let lock;
/** @type {api.History | null} */
let past = null;
/**
 * focus is the span that the operator chose, or null for everything.
 * @type {Span | null}
 */
let focus = null;

async function refresh() {
	const encodedKey = shown;
	if (!encodedKey) {
		return;
	}
	try {
		const response = await fetchPast(encodedKey);
		if (encodedKey === shown) {
			past = response;
			drawUnlessRead();
		}
	} catch (error) {
		// The dialog reports a lost connection and a denial.
		const { status } = failureOf(error);
		if (encodedKey === shown && status && status !== 403) {
			area.hidden = false;
			setChildren(at(".note"), refreshFailure("history", error));
		}
	}
}

/** @param {api.History} page */
const oldestEnd = ({ records }) => Date.parse(records[records.length - 1].until);

/**
 * fetchPast returns the newest records. If the chosen span begins before them, it adds the newest of that span.
 * @param {string} encodedKey
 */
async function fetchPast(encodedKey) {
	const query = `key=${encodedKey}&limit=${maxRecords}`;
	const newest = await requestHistory("history", query);
	if (!newest.more || !focus || focus[0] > oldestEnd(newest)) {
		return newest;
	}

	const end = focus[1], upToEnd = `${query}&until=${new Date(end + 1).toISOString()}`;
	let older = await requestHistory("history", upToEnd);
	const records = [...newest.records, ...older.records];
	// Many leases can expire in one millisecond. Earlier would never get past it with a single page.
	for (let pages = 1; pages < maxPages && older.more && oldestEnd(older) >= end; pages++) {
		older = await requestHistory("history", `${upToEnd}&before=${older.before}`);
		records.push(...older.records);
	}
	return { ...older, records: [...new Map(records.map((record) => [recordID(record), record])).values()] };
}

// drawUnlessRead keeps the bar under a mouse, because a new one would lose its tooltip.
function drawUnlessRead() {
	if (!matchMedia("(hover: hover)").matches || !chart.querySelector(".track .bar:hover")) {
		draw();
	}
}

function draw() {
	if (!past) {
		return;
	}
	const confirmed = past.records.filter((record) => !record.unconfirmed);
	const now = serverNow(), holds = holdBars(confirmed, lock, now, shown), waits = waitBars(confirmed, lock, now);
	const [start, end] = padded(focus ?? wholeSpan(past, [...holds, ...waits], now), now);
	const isEmpty = holds.length + waits.length === 0, isNew = area.hidden;
	area.hidden = false;
	chart.hidden = at(".controls").hidden = isEmpty;
	const width = chart.querySelector(".backdrop")?.clientWidth || 0.75 * chart.clientWidth || 300;
	const unknown = [...unknownSpans(past), ...causeSpans(confirmed, "unknown")];
	setChildren(chart, ...drawChart({ holds, waits, unknown, outages: causeSpans(confirmed, "outage", past.outages), start, end, width }));
	chart.dataset.span = `${start} ${end}`;
	setChildren(at(".span"), timestamp(new Date(start)), " to ", ...end < now ? [timestamp(new Date(end))] : ["now"]);
	at("[name=all]").ariaDisabled = String(!focus);
	showRecords(past, start, end);
	setChildren(at(".coverage"), ...coverageNote(past));
	setChildren(job, ...jobNote(shown, lock, past));
	if (isNew && focus) {
		chart.scrollIntoView({ block: "nearest" });
	}
}

/**
 * wholeSpan returns the span of all bars. For a scheduled job it goes on until now, so that a missing
 * run shows as a gap.
 * @param {api.History} history
 * @param {Bar[]} bars
 * @param {number} now
 * @returns {Span}
 */
function wholeSpan({ records }, bars, now) {
	const end = bars.length && !records.some(({ event }) => event === "run") ? Math.max(...bars.map((bar) => bar.until)) : now;
	return [Math.min(end, ...bars.map((bar) => bar.from)), end];
}

/**
 * padded returns a span with some room around it, but none in the future.
 * @param {Span} span
 * @param {number} now
 */
function padded([from, until], now) {
	const room = Math.max((until - from) / 25, (shortestSpan - (until - from)) / 2);
	const end = Math.min(until + room, now);
	return [Math.min(from - room, end - shortestSpan), end];
}

/**
 * @param {api.History} past
 * @param {number} start
 * @param {number} end
 */
function showRecords(past, start, end) {
	const records = past.records.filter((record) => Date.parse(record.until) >= start && Date.parse(record.from) <= end);
	/** @param {api.Record} record */
	const isChosen = (record) => String(spanOf(record)) === String(focus);
	const listed = records.filter((record, index) => index < maxRows || isChosen(record));
	showRows(at("tbody"), listed, recordID, (record) => [whenCell(record), whatCell(record), whoCell(record), whyCell(record)]);
	for (const [index, record] of listed.entries()) {
		at("tbody").children[index].classList.toggle("chosen", isChosen(record));
	}
	const oldest = past.more && oldestEnd(past);
	setChildren(at(".note"),
		records.length > listed.length ? `And ${count(records.length - listed.length, "earlier record")}. Select a bar to see its time. ` : "",
		...oldest && (!focus || oldest > start) ? ["Records before ", timestamp(new Date(oldest)), " are not drawn. Press Earlier to see them. "] : [],
		past.known_since ? `Past holds appear only if they had a note, were scheduled runs, expired, were released by hand or by force, or delayed a wait of ${duration(past.long_wait)} or more.` : "");
}

const refreshNow = poll(refresh, interval);
addEventListener("resize", draw);

/**
 * showTimeline starts to show a key, or moves to another span of it. An empty key stops it.
 * @param {string} encodedKey
 * @param {Span | null} span
 */
export function showTimeline(encodedKey, span) {
	if (encodedKey !== shown) {
		lock = undefined;
		past = null;
		area.hidden = true;
		job.replaceChildren();
	}
	shown = encodedKey;
	focus = span;
	draw();
	chart.scrollIntoView({ block: "nearest" });
	refreshNow();
}

/**
 * showPresent adds the key's holders and queue to the timeline.
 * @param {api.Detail | null} response
 */
export function showPresent(response) {
	lock = response;
	drawUnlessRead();
}

/**
 * Moving within a timeline adds no entry to the browser's history, so Back leaves the key.
 * @param {Span | null} span
 */
const moveTo = (span) => location.replace(span ? timelineURL(shown, span) : `#key=${shown}`);

/**
 * @param {HTMLElement} node
 * @returns {Span}
 */
function spanIn({ dataset: { span = "" } }) {
	const [from, until] = span.split(" ").map(Number);
	return [from, until];
}

/**
 * moves has the new start and end for each button, as shares of the span in view.
 * @type {Record<string, number[]>}
 */
const moves = { backward: [-0.75, 0.25], forward: [0.75, 1.75], in: [0.3, 0.7], out: [-1, 2] };

/**
 * undrawnUntil returns the time up to which the view lacks records, or 0. Earlier must not move past it.
 * @param {number} end is the end of the view
 */
const undrawnUntil = (end) => past?.more ? Math.min(oldestEnd(past), focus?.[1] ?? end) : 0;

area.addEventListener("click", ({ target }) => {
	const bar = closest(target, ".track .bar"), name = closest(target, "button")?.getAttribute("name");
	if (bar) {
		moveTo(spanIn(bar));
	} else if (name === "all") {
		moveTo(null);
	} else if (name) {
		const [start, end] = spanIn(chart), [from, until] = moves[name].map((share) => start + share * (end - start));
		const shift = name === "backward" ? Math.max(undrawnUntil(end) - until, 0) : Math.min(serverNow() - until, 0);
		moveTo([Math.max(from + shift, 0), until + shift]);
	}
});
