import "./detail.js";
import "./keys.js";
import { showDenials } from "./denials.js";
import { updateDates, watchEvents } from "./events.js";
import { clock } from "./format.js";
import { showCoverage } from "./history.js";
import { updateLinks } from "./links.js";
import { showStatus, showVerdict } from "./overview.js";
import { poll } from "./poll.js";
import { request } from "./server.js";
import { rankingLength, showWaits } from "./waits.js";

const interval = 2000;

const live = document.querySelector("#live");

// lastUpdate is the time of the last successful refresh, or null.
let lastUpdate = null;

async function refresh() {
	updateDates();
	let status, contended, links;
	try {
		[status, contended, links] = await Promise.all([request("status"), request(`contended?limit=${rankingLength}`), request("links")]);
	} catch (error) {
		showFailure(error);
		return;
	}
	lastUpdate = new Date();
	showLive(true, `live, ${clock(lastUpdate)}`);
	updateLinks(status, links);
	showCoverage();
	showStatus(status);
	showWaits(contended, status.contended);
	await showDenials().catch(() => {}); // The next refresh reports a lost connection.
}

// showFailure explains why the page is out of date.
function showFailure(error) {
	if (error.status === 403) {
		showLive(false, "access denied");
		showVerdict({ level: "bad", headline: "Access denied", notes: [{ text: `Reason: ${error.message}.` }] });
		return;
	}
	const headline = `${error.status ? "No status" : "No connection"} ${lastUpdate ? `since ${clock(lastUpdate)}` : "yet"}`;
	const cause = error.status
		? { text: "The server returned an error.", detail: error.message }
		: { text: "The server or the network is down." };
	showLive(false, headline);
	showVerdict({ level: "bad", headline, notes: [cause, ...lastUpdate ? [{ text: "The data below is out of date." }] : []] });
}

function showLive(isLive, text) {
	document.body.dataset.live = isLive;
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
