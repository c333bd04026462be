import "./contended.js";
import "./detail.js";
import "./keys.js";
import { showCluster } from "./cluster.js";
import { showDeadlocks } from "./deadlocks.js";
import { showDenials } from "./denials.js";
import { find } from "./dom.js";
import { updateDates, watchEvents } from "./events.js";
import { clock, viewer } from "./format.js";
import { showHeldCount } from "./held.js";
import { showJobs } from "./jobs.js";
import { showNearLimits, showReachedLimits } from "./limits.js";
import { updateLinks } from "./links.js";
import { showOperator } from "./operator.js";
import { addStatus } from "./plots.js";
import { poll } from "./poll.js";
import { failureOf, request, requestLinks } from "./server.js";
import { showHealth, showVerdict } from "./verdict.js";
import { showWaits } from "./waits.js";

const interval = 2000;

const live = find("#live");

/**
 * lastUpdate is the time of the last successful refresh, or null.
 * @type {Date | null}
 */
let lastUpdate = null;

async function refresh() {
	updateDates();
	let status, links;
	try {
		[status, links] = await Promise.all([request("status", "cluster=true"), requestLinks()]);
	} catch (error) {
		showFailure(failureOf(error));
		return;
	}

	lastUpdate = new Date();
	showLive(true, `live, ${clock(lastUpdate)}`);
	updateLinks(status, links);
	showStatus(status);

	// A standby asks the active node for the waits. That must not delay the news that it is down.
	await showWaits(status);
	await showDenials().catch(() => {}); // The next refresh reports a lost connection.
}

/** @param {api.Status} status */
function showStatus(status) {
	viewer.seesAll = !status.operator || status.operator.sees_all;
	showHealth(status);
	// The dialog covers the banner. In a quorum, the other nodes serve while one has lost its log.
	find("#key .doubt").hidden = !status.doubt?.wait || Boolean(status.quorum);
	showHeldCount(status);
	showCluster(status);
	showDeadlocks(status.deadlocks ?? []);
	showJobs(status.monitored ?? []);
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
	if (error.status === 403) {
		showLive(false, "access denied");
		showVerdict({ level: "bad", headline: "Access denied", note: `Reason: ${error.message}.` });
		return;
	}
	const headline = `${error.status ? "No status" : "No connection"} ${lastUpdate ? `since ${clock(lastUpdate)}` : "yet"}`;
	const cause = error.status ? `The server returned an error: ${error.message}.` : "The server or the network is down.";
	showLive(false, "not live");
	showVerdict({ level: "bad", headline, note: lastUpdate ? `${cause} The data below is out of date.` : cause });
}

/**
 * @param {boolean} isLive
 * @param {string} text
 */
function showLive(isLive, text) {
	document.body.dataset.live = String(isLive);
	live.textContent = text;
}

watchEvents(poll(refresh, interval));

// A hidden tab stops polling, so its data is stale until the next refresh.
document.addEventListener("visibilitychange", () => {
	if (document.hidden) {
		showLive(false, `paused since ${clock(new Date())}`);
		document.title = "Locks (paused)";
	}
});
