/**
 * poll calls refresh every interval milliseconds while the page is visible. If a section is given,
 * its view must be shown too. refresh may return a longer pause, and must handle its own errors. poll
 * returns a function that refreshes immediately.
 * @param {() => Promise<number | void>} refresh
 * @param {number} interval
 * @param {HTMLElement | null} section
 */
export function poll(refresh, interval, section = null) {
	let timer = 0, busy = false, again = false;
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
		const pause = await refresh() ?? 0;
		busy = false;
		timer = setTimeout(run, again ? 0 : Math.max(interval, pause));
		again = false;
	}
	document.addEventListener("visibilitychange", run);
	if (section) {
		document.addEventListener("viewchange", run);
	}
	run();
	return run;
}
