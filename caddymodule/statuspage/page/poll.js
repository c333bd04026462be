import { clock } from "./format.js";

// A section says that it is not live from a pause of this many milliseconds on.
const longPause = 10000;

/**
 * poll calls refresh every interval milliseconds while the page is visible. If a section is given,
 * its view must be shown too. refresh must handle its own errors. poll returns a function that refreshes
 * immediately.
 *
 * refresh may return a longer pause, to spare a server for which the answer is much work. The pause applies
 * only if the refresh before asked for one too, because a single slow answer more often means that the
 * node or the network stalled.
 *
 * Pass an age if refresh shows the present state, and update it there.
 * @param {() => Promise<number | void>} refresh
 * @param {number} interval
 * @param {HTMLElement | null} section
 * @param {import("./live.js").Age} [age]
 */
export function poll(refresh, interval, section = null, age = undefined) {
	let timer = 0, busy = false, again = false, lastAsked = 0;
	async function run() {
		clearTimeout(timer);
		if (document.hidden || section?.closest(".view[hidden]")) {
			return;
		}
		if (busy) {
			again = true;
			return;
		}
		busy = true;
		age?.begin();
		const asked = await refresh() ?? 0;
		const pause = Math.min(asked, lastAsked);
		lastAsked = asked;
		section?.querySelector(".slow")?.replaceChildren(...pause < longPause ? [] : [slowText(pause)]);
		age?.allow(Math.max(interval, pause < longPause ? pause : 0));
		busy = false;
		timer = setTimeout(run, again ? 0 : Math.max(interval, pause));
		again = false;
	}
	document.addEventListener("visibilitychange", run);
	if (section) {
		document.addEventListener("viewchange", run);
	}
	if (age) {
		document.addEventListener("rolechange", run); // The data may have come from a node that was no longer active.
	}
	age?.allow(interval);
	run();
	return run;
}

/** @param {number} pause */
const slowText = (pause) => `This list is not live. The server is slow to build it, so the next update is at ${clock(new Date(Date.now() + pause))}.`;
