import { watchChoice } from "./choice.js";
import { requestHistory, unknownSpans } from "./coverage.js";
import { find, findAll } from "./dom.js";
import { serverNow } from "./format.js";
import { showHistoryUntil } from "./history.js";
import { Plot } from "./plot.js";
import { poll } from "./poll.js";
import { amounts, seconds } from "./scales.js";

// The four plots. The history has a point for each minute of the last day, and the page adds one from
// each status of the last minutes.

/** @typedef {"granted" | "waited" | "waiting" | "longest"} Measure */
/** @typedef {{time: number, step: number, isFirst?: boolean, isActive?: boolean} & Record<Measure, number | null>} Sample */

// Times in milliseconds. A pause of the page that is longer than liveStep breaks the line.
const interval = 60000;
const liveSpan = 5 * 60000;
const liveStep = 10000;

const section = find("#plots");

/**
 * A wait is recorded when it ends, which can be in the minute after the one in which it peaked.
 * @param {string} title
 * @param {import("./scales.js").Unit} unit
 */
const plot = (title, unit) => new Plot(find(".figures", section), title, unit, (time) => showHistoryUntil(time + 60000));

/** @type {[Measure, Plot][]} */
const plots = [
	["granted", plot("Grants per second", amounts)],
	["waited", plot("Mean wait", seconds)],
	["waiting", plot("Waiters", amounts)],
	["longest", plot("Longest wait", seconds)],
];

/**
 * stored has the history's points and live the page's. latest is the latest status.
 * @type {Sample[]}
 */
let stored = [];
/** @type {Sample[]} */
let live = [];
/** @type {api.Status | null} */
let latest = null;

/**
 * unknown has the spans that the history lacks.
 * @type {Span[]}
 */
let unknown = [];
// hasChosen is set once the operator has picked a span.
let hasChosen = false;

const chosenSpan = watchChoice(find(".choice", section), () => {
	hasChosen = true;
	draw();
});

/**
 * addStatus adds a point to each plot. Rates come from the difference to the previous status. Only
 * the active node grants, and a restart resets its counters.
 * @param {api.Status} status
 */
export function addStatus(status) {
	const time = Date.now();
	const previous = latest ?? { started: status.started, uptime: 0, totals: { granted: 0, waited: 0 } };
	const since = previous.started === status.started && status.role === "active" ? status.uptime - previous.uptime : 0;
	const granted = since > 0 ? status.totals.granted - previous.totals.granted : null;
	live = live.filter((point) => point.time >= time - liveSpan);
	live.push({
		time,
		step: liveStep,
		isFirst: !latest,
		isActive: status.role === "active",
		granted: granted === null ? null : granted / since,
		waited: granted ? (status.totals.waited - previous.totals.waited) / granted : null,
		waiting: status.waiting,
		longest: status.longest_wait,
	});
	latest = status;
	draw();
}

function draw() {
	if (!latest || section.closest(".view[hidden]")) {
		return;
	}

	const end = serverNow();
	const recent = recentPoints();
	if (!hasChosen) {
		fitSpan(end - (stored[0] ?? recent[0]).time);
	}

	const start = end - Number(chosenSpan()) * 1000;
	for (const [name, figure] of plots) {
		// Of the cluster's load, a standby's status has only the number of waiters.
		const own = recent.filter((point) => point.isActive || name === "waiting");
		const points = withStored(own).map((point) => ({ time: point.time, step: point.step, value: point[name] }));
		figure.draw({ points, unknown, start, end });
	}
	find(".legend", section).hidden = !unknown.some(([, until]) => until > start);
}

// recentPoints returns the page's own points, on the node's clock.
function recentPoints() {
	const skew = serverNow() - Date.now();
	const recent = live.map((point) => ({ ...point, time: point.time + skew }));

	// The first status has only the means since the node's start. Those of its last minute are closer.
	if (recent[0].isFirst && recent[0].granted !== null && stored.length) {
		const { granted, waited } = stored.findLast(({ time }) => time <= recent[0].time) ?? stored[0];
		Object.assign(recent[0], { granted, waited });
	}
	return recent;
}

/**
 * withStored adds the history's points for the times that the page's own do not cover.
 * @param {Sample[]} own
 */
function withStored(own) {
	/** @param {Sample} sample */
	const isMissed = ({ time }) => !own.some((point) => point.time <= time && time - point.time < liveStep);
	return [...stored.filter(isMissed), ...own].sort((a, b) => a.time - b.time);
}

/**
 * fitSpan picks the longest span of which the points fill a quarter. age is that of the oldest point.
 * @param {number} age
 */
function fitSpan(age) {
	const choices = findAll(HTMLInputElement, ".choice input", section);
	const fitting = choices.find((choice) => age >= Number(choice.value) * 1000 / 4) ?? choices[choices.length - 1];
	fitting.checked = true;
}

addEventListener("resize", draw);

poll(async () => {
	try {
		const series = await requestHistory("history/series");
		unknown = unknownSpans(series);
		stored = series.points.map((point) => ({
			time: Date.parse(point.time),
			step: series.step * 1000,
			granted: point.active ? point.grants_per_second : null,
			waited: point.mean_wait,
			waiting: point.waiting,
			longest: point.active ? point.longest_wait : null,
		}));
		draw();
	} catch {
		// The verdict reports a lost connection, and the plots go on with the page's own points.
	}
}, interval, section);
