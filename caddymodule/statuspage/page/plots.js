import { watchChoice } from "./choice.js";
import { requestHistory } from "./coverage.js";
import { duration, number, serverNow } from "./format.js";
import { showHistoryUntil } from "./history.js";
import { Plot } from "./plot.js";
import { poll } from "./poll.js";

// The four plots. The node has a point for each minute of the last day, and the page adds one from
// each status of the last minutes.

// Times in milliseconds. A pause of the page that is longer than liveStep breaks the line.
const interval = 60000;
const shortestSpan = 30000;
const liveSpan = 5 * 60000;
const liveStep = 10000;

const section = document.querySelector("#plots");

// A wait is recorded when it ends, which can be in the minute after the one in which it peaked.
const plot = (title, format) => new Plot(section.querySelector(".figures"), title, format, (time) => showHistoryUntil(time + 60000));

const plots = {
	granted: plot("Grants per second", number),
	waited: plot("Mean wait", duration),
	waiting: plot("Waiters", number),
	longest: plot("Longest wait", duration),
};

// stored has the node's points and live the page's. latest is the latest status.
let stored = [];
let live = [];
let latest = null;

const chosenSpan = watchChoice(section.querySelector(".choice"), draw);

// addStatus adds a point to each plot. Rates come from the difference to the previous status. Only
// the active node grants, and a restart resets its counters.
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
		granted: granted === null ? null : granted / since,
		waited: granted ? (status.totals.waited - previous.totals.waited) / granted : null,
		waiting: status.waiting,
		longest: status.waiters_incomplete ? null : status.longest_wait,
	});
	latest = status;
	draw();
}

function draw() {
	if (!latest) {
		return;
	}
	// The node's points also fill the times in which the page was hidden.
	const skew = serverNow() - Date.now(), recent = live.map((point) => ({ ...point, time: point.time + skew }));
	// The first status has only the means since the node's start. Those of its last minute are closer.
	if (recent[0].isFirst && recent[0].granted !== null && stored.length) {
		const { granted, waited } = stored.findLast(({ time }) => time <= recent[0].time) ?? stored[0];
		Object.assign(recent[0], { granted, waited });
	}
	const isMissed = ({ time }) => time < recent.at(-1).time && !recent.some((point) => point.time <= time && time - point.time < liveStep);
	const points = [...stored.filter(isMissed), ...recent].sort((a, b) => a.time - b.time);
	points.forEach((point, index) => point.reach = Math.max(point.step, points[index - 1]?.step ?? 0));
	const span = Math.min(chosenSpan() * 1000, Math.max(points.at(-1).time - points[0].time, shortestSpan));
	for (const [name, figure] of Object.entries(plots)) {
		figure.draw(points.map((point) => ({ time: point.time, step: point.reach, value: point[name] })), span);
		figure.show(latest.role === "active" || points.some((point) => point[name] !== null));
	}
}

poll(async () => {
	try {
		const { points, step } = await requestHistory("history/series");
		stored = points.map((point) => ({
			time: Date.parse(point.time),
			step: step * 1000,
			granted: point.active ? point.grants_per_second : null,
			waited: point.mean_wait,
			waiting: point.waiting,
			longest: point.active ? point.longest_wait : null,
		}));
		draw();
	} catch {
		// The verdict reports a lost connection, and the plots go on with the page's own points.
	}
}, interval);
