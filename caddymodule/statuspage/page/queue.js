import { client, isShared, kindBadge, noteOf } from "./clients.js";
import { find, within } from "./dom.js";
import { count, duration, element, noWaitersText } from "./format.js";
import { phrase } from "./phrases.js";
import { rowButton, showRows, watchRowButtons } from "./rows.js";

// The queue in the dialog of a key or a pool. The server words what each waiter wants and what blocks it.

const area = find("#queue");
const at = within(area);

/** @type {api.Waiter[]} */
let queue = [];

/**
 * showQueue renders a key's response, or hides the queue of a free key. takesChanges reports whether
 * this node would remove a waiter now.
 * @param {api.Detail | null} lock
 * @param {boolean} takesChanges
 */
export function showQueue(lock, takesChanges) {
	const mayRemove = lock?.may_remove_waiters && takesChanges;
	queue = lock?.queue ?? [];
	const showKinds = [lock ?? {}, ...queue].some(isShared);
	const rows = queue.map((waiter, index) => ({ place: index + 1, ...waiter }));
	showRows(at("tbody"), rows, (waiter) => waiter.id ?? String(waiter.place), (waiter) => [
		String(waiter.place),
		[...client(waiter, { inFull: true }), ...showKinds ? kindBadge(waiter) : [], ...noteOf(waiter)],
		[...phrase(waiter.wants?.text ?? ""), ...obstacle(waiter)],
		duration(waiter.waited),
		waiter.wait_left === undefined ? "never" : `in ${duration(waiter.wait_left)}`,
		mayRemove && waiter.id ? rowButton("Remove…", "waiter", waiter.id) : [],
	]);

	area.hidden = !lock;
	at(".empty").textContent = lock ? footnote(lock) : "";
}

/** @param {api.Detail} lock */
function footnote(lock) {
	const more = lock.waiters - lock.queue.length;
	if (more) {
		return `And ${count(more, "client")} more.`;
	}
	return lock.waiters ? "" : noWaitersText(lock, true);
}

/**
 * obstacle says on a line of its own why a waiter is not served.
 * @param {api.Waiter} waiter
 */
export function obstacle(waiter) {
	const text = waiter.away ? "disconnected, skipped" : waiter.blocked_by?.text;
	return text ? [element("small", { className: "aside" }, ...phrase(text))] : [];
}

/**
 * watchQueue calls onRemove with the waiter whose button was pressed.
 * @param {(waiter: api.Waiter) => void} onRemove
 */
export function watchQueue(onRemove) {
	watchRowButtons(area, (id) => queue.find((waiter) => waiter.id === id), onRemove);
}
