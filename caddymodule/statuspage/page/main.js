import "./contended.js";
import "./keys.js";
import { showCluster } from "./cluster.js";
import { showDeadlocks } from "./deadlocks.js";
import { watchDenials } from "./denials.js";
import { showNodeInDialog } from "./detail.js";
import { find } from "./dom.js";
import { updateDates, watchEvents } from "./events.js";
import { clock, viewer } from "./format.js";
import { showHeldCount } from "./held.js";
import { showJobs } from "./jobs.js";
import { showNearLimits, showReachedLimits } from "./limits.js";
import { updateLinks } from "./links.js";
import { statusAge, watchAges } from "./live.js";
import { showOperator } from "./operator.js";
import { addStatus } from "./plots.js";
import { poll } from "./poll.js";
import { failureOf, request, requestLinks } from "./server.js";
import { setChildren } from "./update.js";
import { showHealth, showVerdict } from "./verdict.js";
import { watchWaits } from "./waits.js";

const interval = 2000;

/**
 * status is the latest status that has arrived.
 * @type {api.Status | null}
 */
let status = null;
// isDelayed reports whether the banner says that the status is delayed.
let isDelayed = false;

// The body has this class while the requests for the status fail.
const failed = "failed-status";

async function refresh() {
	updateDates();
	let next, links;
	try {
		[next, links] = await Promise.all([request("status", "cluster=true"), requestLinks()]);
	} catch (error) {
		showFailure(failureOf(error));
		return;
	}

	const hasNewRole = status?.role !== next.role || status.active !== next.active;
	const isFirst = !status;
	status = next;
	document.body.classList.remove(failed);
	updateLinks(status, links);
	statusAge.update(status);
	showStatus(status);

	if (isFirst) {
		// These lists need a status. A standby asks the active node for them, which must not delay the news that it is down.
		watchWaits(() => status ?? next);
		watchDenials();
	} else if (hasNewRole) {
		document.dispatchEvent(new Event("rolechange"));
	}
}

/** @param {api.Status} status */
function showStatus(status) {
	viewer.seesAll = !status.operator || status.operator.sees_all;
	showHealth(status, isDelayed);
	showNodeInDialog(status);
	showHeldCount(status);
	showCluster(status);
	showDeadlocks(status.deadlocks ?? []);
	showJobs(status.monitored ?? [], statusAge.isOwnCopy);
	showOperator(status.operator);
	showReachedLimits(status.limits_reached ?? []);
	showNearLimits(status.near_limits);
	addStatus(status);
}

/**
 * showFailure explains why the page is out of date.
 * @param {{status: number, message: string}} error
 */
function showFailure(error) {
	document.body.classList.add(failed);
	if (error.status === 403) {
		showLive(false, "access denied");
		showVerdict({ level: "bad", headline: "Access denied", note: `Reason: ${error.message}.` });
		return;
	}
	const headline = `${error.status ? "No status" : "No connection"} ${status ? `since ${clock(new Date(statusAge.time))}` : "yet"}`;
	const cause = error.status ? `The server returned an error: ${error.message}.` : "The server or the network is down.";
	showLive(false, "not live");
	showVerdict({ level: "bad", headline, note: status ? `${cause} The data below is out of date.` : cause });
}

/**
 * showAge calls the page live only while all data in view is recent.
 * @param {import("./live.js").Summary} summary
 */
function showAge(summary) {
	// After a return to the tab, the header says "paused" until the status has had its time.
	if (document.body.classList.contains(failed) || !status || !statusAge.isCounted) {
		return;
	}
	if (isDelayed !== statusAge.isDelayed) {
		isDelayed = statusAge.isDelayed;
		showHealth(status, isDelayed);
	}

	const time = summary.time ? `, ${clock(new Date(summary.time))}` : "";
	if (summary.isOwnCopy) {
		showLive(false, "not live", "No active node has answered. This is the node's own copy, which may be out of date.");
	} else if (summary.isDelayed) {
		showLive(false, `delayed${time}`, "The server's answers are delayed, so this data may be out of date.");
	} else {
		showLive(true, `live${time}`);
	}
}

/**
 * showLive sets the header's text. The dialog covers the header, so it gets a warning of its own.
 * @param {boolean} isLive
 * @param {string} text
 */
function showLive(isLive, text, warning = isLive ? "" : "This data may be out of date.") {
	document.body.dataset.live = String(isLive);
	setChildren(find("#live"), text);
	setChildren(find("#key .late"), ...warning ? [warning] : []);
}

watchAges(showAge);
watchEvents(poll(refresh, interval, null, statusAge));

// A hidden tab stops polling, so its data is stale until the next refresh.
document.addEventListener("visibilitychange", () => {
	if (document.hidden) {
		showLive(false, `paused since ${clock(new Date())}`);
		document.title = "Locks (paused)";
	}
});
