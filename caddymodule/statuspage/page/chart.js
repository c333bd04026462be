import { lanesOf, rowsOf } from "./bars.js";
import { client } from "./clients.js";
import { clock, count, duration, element, prose } from "./format.js";
import { timeTicks } from "./scales.js";

// The drawing of a timeline: a lane for each client, with the holders above the waiters.

const maxLanes = 8;
// A lane has up to usualRows. All requests of a gateway are one client, so its holds get a row for each slot.
const usualRows = 3, maxRows = 8;
// The room for one label of the axis, in pixels.
const tickWidth = 80;

/**
 * labels explains each kind of bar, in the order of the legend.
 * @type {Record<string, string>}
 */
const labels = {
	"holding": "holds now",
	"released": "held",
	"held": "held at least this long",
	"succeeded": "a run that succeeded",
	"failed": "a run that failed",
	"run": "a run that reported no result",
	"kept": "finished, kept for its at-least time",
	"expired": "held, then expired",
	"forced": "held, then force-released",
	"waiting": "waits now",
	"granted": "waited, then got it",
	"timed-out": "timed out",
	"cancelled": "gave up",
	"removed": "removed by an operator",
	"dropped": "lost its place in an outage",
	"deadlock": "in a possible deadlock",
	"skipped": "skipped",
	"already-ran": "skipped, already ran",
	"unknown": "not known",
	"undrawn": "not all records are drawn",
	"outage": "outage",
};

/**
 * drawChart returns the nodes of a chart from start to end. unknown lists the spans that the history
 * knows nothing of. Up to partialUntil, some bars are missing. slots is the key's limit of holders, or 0.
 * width is the room for the bars in pixels.
 * @param {{holds: Bar[], waits: Bar[], unknown: Span[], outages: Span[], partialUntil: number, slots: number, start: number, end: number, width: number}} chart
 */
export function drawChart({ holds, waits, unknown, outages, partialUntil, slots, start, end, width }) {
	/** @param {{from: number, until: number}} bar */
	const isInView = ({ from, until }) => until >= start && from <= end;
	/**
	 * @param {HTMLElement} node
	 * @param {number} from
	 */
	const place = (node, from, until = from) => {
		/** @param {number} time */
		const percent = (time) => 100 * (Math.min(Math.max(time, start), end) - start) / (end - start);
		node.style.left = `${percent(from).toFixed(2)}%`;
		node.style.width = `${(percent(until) - percent(from)).toFixed(2)}%`;
		return node;
	};
	const blind = [
		...unknown.map(([from, until]) => ({ from, until, kind: "unknown" })),
		...outages.map(([from, until]) => ({ from, until, kind: "outage" })),
		...partialUntil ? [{ from: 0, until: partialUntil, kind: "undrawn" }] : [],
	].filter(isInView);
	const kinds = new Set([...holds, ...waits, ...blind].filter(isInView).map((bar) => bar.kind));
	const backdrop = element("div", { className: "backdrop" },
		...blind.map(({ from, until, kind }) => place(element("span", { className: kind }), from, until)),
		...timeTicks(start, end, width / tickWidth).map(({ time, text }) => place(element("span", { className: "tick" }, element("span", {}, text)), time)));
	return [
		element("div", { className: "lanes" }, backdrop,
			...group("Holders", holds.filter(isInView), place, Math.min(Math.max(slots, usualRows), maxRows)),
			...group("Waiters", waits.filter(isInView), place, usualRows)),
		element("p", { className: "legend" }, ...Object.keys(labels).filter((kind) => kinds.has(kind))
			.map((kind) => element("span", {}, element("i", { className: `bar ${kind}` }), labels[kind]))),
	];
}

/**
 * @param {string} title
 * @param {Bar[]} bars
 * @param {(node: HTMLElement, from: number, until: number) => HTMLElement} place
 * @param {number} rows
 */
function group(title, bars, place, rows) {
	const lanes = lanesOf(bars, maxLanes).map(({ who, others = 0, bars: own }) => element("div", { className: "lane" },
		element("div", { className: "who" }, ...who ? client(who) : [count(others, "other client")]),
		element("div", {}, ...rowsOf(own, rows).map((row) => element("div", { className: "track" }, ...row.map((bar) => place(barOf(bar), bar.from, bar.until)))))));
	return lanes.length ? [element("div", { className: title.toLowerCase() }, element("h4", {}, title), ...lanes)] : [];
}

/** @param {Bar} bar */
function barOf({ who, from, until, kind }) {
	const length = kind === "skipped" || kind === "already-ran" ? "" : duration((until - from) / 1000);
	const when = length ? `${clock(new Date(from))} to ${clock(new Date(until))}, ${length}` : clock(new Date(from));
	const bar = element("span", { className: `bar ${kind}`, title: `${element("span", {}, ...client(who, { inFull: true })).textContent}\n${labels[kind] ?? kind}: ${when}` }, element("span", {}, length));
	if (who.note) {
		bar.title += `\nNote: \u2068${prose(who.note).textContent}\u2069`; // A tooltip has no elements, so characters isolate the note.
	}
	bar.dataset.span = `${from} ${until}`;
	return bar;
}
