import { causeSpans, holdBars, waitBars } from "./bars.js";
import { drawChart } from "./chart.js";
import { coverageNote, unknownSpans } from "./coverage.js";
import { closest, find, within } from "./dom.js";
import { count, duration, element, number, serverNow, timestamp } from "./format.js";
import { jobNote } from "./jobs.js";
import { fetchPast, previousEnd } from "./past.js";
import { poll } from "./poll.js";
import { timelineURL } from "./records.js";
import { resetTable, showTable } from "./recordtable.js";
import { failureOf, refreshFailure } from "./server.js";
import { setChildren } from "./update.js";

// The past of the key in the dialog: a chart, and below it the same records as text. The span in view
// is in the URL (&at=…), so that a link leads to one incident.

const interval = 3000;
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
/** @type {import("./past.js").Past | null} */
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
		const response = await fetchPast(encodedKey, focus, (span) => padded(span, serverNow()));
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

// drawUnlessRead keeps the bar under a mouse, because a new one would lose its tooltip.
function drawUnlessRead() {
	if (!matchMedia("(hover: hover)").matches || !chart.querySelector(".track .bar:hover")) {
		draw();
	}
}

function draw() {
	// A busy key's records for another span would make this one look idle.
	if (!past || (past.newest.more && past.focus !== focus)) {
		return;
	}
	const { history, partialUntil } = past;
	const confirmed = history.records.filter((record) => !record.unconfirmed);
	const now = serverNow(), holds = holdBars(confirmed, lock, now, shown), waits = waitBars(confirmed, lock, now);
	const [start, end] = padded(focus ?? wholeSpan(history, [...holds, ...waits], now), now);
	const isEmpty = holds.length + waits.length === 0 && !past.newest.more, isNew = area.hidden;
	area.hidden = false;
	chart.hidden = at(".controls").hidden = isEmpty;
	const width = chart.querySelector(".backdrop")?.clientWidth || 0.75 * chart.clientWidth || 300;
	const unknown = [...unknownSpans(history), ...causeSpans(confirmed, "unknown")];
	const outages = causeSpans(confirmed, "outage", history.outages);
	const slots = Math.max(lock?.max_holders ?? 0, ...confirmed.map((record) => record.max_holders ?? 0));
	setChildren(chart, ...drawChart({ holds, waits, unknown, outages, partialUntil, slots, start, end, width }));
	chart.dataset.span = `${start} ${end}`;
	setChildren(at(".span"), timestamp(new Date(start)), " to ", ...end < now ? [timestamp(new Date(end))] : ["now"]);
	at("[name=all]").ariaDisabled = String(!focus);
	setChildren(at(".partial"), ...partialNote(past, start, end), ...presentNote());
	setChildren(at(".note"), history.known_since
		? `Past holds appear only if they had a note, were scheduled runs, expired, were released by hand or by force, or delayed a wait of ${duration(history.long_wait)} or more.`
		: "");
	setChildren(at(".coverage"), ...coverageNote(history));
	setChildren(job, ...jobNote(shown, lock, past.newest));
	if (isNew && focus) {
		chart.scrollIntoView({ block: "nearest" });
	}
	showTable(shown, history.records, [start, end], focus ? partialUntil >= start : history.more);
}

/** @param {Child[]} children */
const missing = (...children) => element("span", { className: "missing" }, ...children);

/**
 * partialNote says which records the chart lacks.
 * @param {import("./past.js").Past} past
 * @param {number} start
 * @param {number} end
 */
function partialNote({ olderUntil, partialUntil }, start, end) {
	if (partialUntil > olderUntil) {
		return [missing("This span has too many records to draw them all. The table's pages have every one.")];
	}
	const isCut = focus ? olderUntil >= start : olderUntil > 0;
	return isCut ? [missing("Records that ended before ", timestamp(new Date(Math.min(olderUntil, end))), " are not drawn. Press Earlier to see them.")] : [];
}

// presentNote says which of the key's holders and waiters the chart lacks. The dialog has only one page of each.
function presentNote() {
	const holders = lock?.holders ?? 0, waiters = lock?.waiters ?? 0;
	const drawnHolders = holdBars([], lock, 0, shown).length, drawnWaiters = lock?.queue.length ?? 0;
	return [
		...drawnHolders < holders ? [missing(`Only ${number(drawnHolders)} of ${count(holders, "current holder")} are drawn.`)] : [],
		...drawnWaiters < waiters ? [missing(`Only ${number(drawnWaiters)} of ${count(waiters, "current waiter")} are drawn.`)] : [],
	];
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
 * @returns {Span}
 */
function padded([from, until], now) {
	const room = Math.max((until - from) / 25, (shortestSpan - (until - from)) / 2);
	const end = Math.min(until + room, now);
	return [Math.min(from - room, end - shortestSpan), end];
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
	resetTable(span);
	chart.scrollIntoView({ block: "nearest" });
	draw();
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
 * moved returns the span that a button leads to from the view.
 * @param {string} name
 */
function moved(name) {
	const [start, end] = spanIn(chart);
	return moves[name].map((share) => start + share * (end - start));
}

/**
 * shiftTo moves to a span after a shift, in milliseconds.
 * @param {number[]} span
 * @param {number} shift
 */
const shiftTo = ([from, until], shift) => moveTo([Math.max(from + shift, 0), until + shift]);

// moveBackward passes no record that is not drawn, and leaps over a stretch without any.
async function moveBackward() {
	const [from, until] = moved("backward"), [start, end] = spanIn(chart);
	if (past && past.olderUntil >= start) {
		// Very many leases can expire in one millisecond, and Earlier must get past it.
		const undrawnUntil = Math.min(past.olderUntil, (focus?.[1] ?? end) - 1);
		shiftTo([from, until], Math.max(undrawnUntil - until, 0));
		return;
	}

	const url = location.href, previous = await previousEnd(shown, start).catch(() => 0);
	if (location.href === url) {
		shiftTo([from, until], previous && previous < from ? previous - start : 0);
	}
}

area.addEventListener("click", ({ target }) => {
	const bar = closest(target, ".track .bar"), name = closest(target, ".controls button")?.getAttribute("name");
	if (bar) {
		moveTo(spanIn(bar));
	} else if (name === "all") {
		moveTo(null);
	} else if (name === "backward") {
		moveBackward();
	} else if (name) {
		const span = moved(name);
		shiftTo(span, Math.min(serverNow() - span[1], 0));
	}
});
