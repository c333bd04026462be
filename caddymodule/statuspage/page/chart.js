import { lanesOf, rowsOf } from "./bars.js";
import { client } from "./clients.js";
import { clock, count, duration, element } from "./format.js";
import { timeTicks } from "./scales.js";

// The drawing of a timeline: a lane for each client, with the holders above the waiters.

const maxLanes = 8, maxRows = 3;
// The room for one label of the axis, in pixels.
const tickWidth = 80;

// labels explains each kind of bar, in the order of the legend.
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
	"deadlock": "in a possible deadlock",
	"skipped": "skipped",
	"already-ran": "skipped, already ran",
	"unknown": "not known",
};

// drawChart returns the nodes of a chart from start to end. unknown lists the spans that the history
// knows nothing of. width is the room for the bars in pixels.
export function drawChart({ holds, waits, unknown, start, end, width }) {
	const inView = (bars) => bars.filter((bar) => bar.until >= start && bar.from <= end);
	const place = (node, from, until = from) => {
		const percent = (time) => 100 * (Math.min(Math.max(time, start), end) - start) / (end - start);
		node.style.left = `${percent(from).toFixed(2)}%`;
		node.style.width = `${(percent(until) - percent(from)).toFixed(2)}%`;
		return node;
	};
	const blind = inView(unknown.map(([from, until]) => ({ from, until, kind: "unknown" })));
	const kinds = new Set([...inView(holds), ...inView(waits), ...blind].map((bar) => bar.kind));
	const backdrop = element("div", { className: "backdrop" },
		...blind.map(({ from, until }) => place(element("span", { className: "unknown" }), from, until)),
		...timeTicks(start, end, width / tickWidth).map(({ time, text }) => place(element("span", { className: "tick" }, element("span", {}, text)), time)));
	return [
		element("div", { className: "lanes" }, backdrop, ...group("Holders", inView(holds), place), ...group("Waiters", inView(waits), place)),
		element("p", { className: "legend" }, ...Object.keys(labels).filter((kind) => kinds.has(kind))
			.map((kind) => element("span", {}, element("i", { className: `bar ${kind}` }), labels[kind]))),
	];
}

function group(title, bars, place) {
	const lanes = lanesOf(bars, maxLanes).map(({ who, others, bars: own }) => element("div", { className: "lane" },
		element("div", { className: "who" }, ...who ? client(who) : [count(others, "other client")]),
		element("div", {}, ...rowsOf(own, maxRows).map((row) => element("div", { className: "track" }, ...row.map((bar) => place(barOf(bar), bar.from, bar.until)))))));
	return lanes.length ? [element("div", { className: title.toLowerCase() }, element("h4", {}, title), ...lanes)] : [];
}

function barOf({ who, from, until, kind }) {
	const length = kind === "skipped" || kind === "already-ran" ? "" : duration((until - from) / 1000);
	const when = length ? `${clock(new Date(from))} to ${clock(new Date(until))}, ${length}` : clock(new Date(from));
	const bar = element("span", { className: `bar ${kind}`, title: `${element("span", {}, ...client(who, { inFull: true })).textContent}\n${labels[kind]}: ${when}` }, element("span", {}, length));
	bar.dataset.span = `${from} ${until}`;
	return bar;
}
