import { client, heldBy, noteOf } from "./clients.js";
import { count, duration, element, textWithKeys, visibleKey } from "./format.js";
import { forceRelease, forceReleaseThrough, removeWaiter } from "./server.js";

// What an operator can do to a key. Each question names its target, because the key may have changed hands.

/** @typedef {import("./prompt.js").Action} Action */

const release = { label: "Force-release", goneText: "The holder has changed. Nothing was released." };

/** @param {api.Key} key */
const keyName = (key) => element("b", { className: "key" }, ...visibleKey(key));

/**
 * @param {api.Detail & api.Hold} lock
 * @returns {Action}
 */
export const releaseOfAll = (lock) => ({
	...release,
	question: ["Force-release ", keyName(lock), ` from all ${count(lock.holders ?? 1, "holder")}?`],
	consequence: ["The holders are not notified and may keep working until their next renewals fail. Clients that get the key from now on keep it."],
	applies: (now) => Boolean(now?.holder),
	async perform() {
		const { released } = await forceReleaseThrough(lock, lock.token);
		return [`Released ${count(released, "lock")}.`];
	},
});

/**
 * @param {api.Detail} lock
 * @param {api.Hold} hold
 * @returns {Action}
 */
export const releaseOf = (lock, hold) => ({
	...release,
	question: ["Force-release ", keyName(lock), ", held by ", ...heldBy(hold, { inFull: true }), lock.holds ? `, with token ${hold.token}?` : "?", ...noteOf(hold.holder)],
	consequence: consequenceOfRelease(lock, hold),
	applies: (now) => [now, ...now?.holds ?? []].some((other) => other?.token === hold.token),
	async perform() {
		await forceRelease(lock, hold.token);
		return ["Released the lock held by ", ...heldBy(hold, { inFull: true }), "."];
	},
});

/**
 * @param {api.Detail} lock
 * @param {api.Hold} hold
 */
function consequenceOfRelease({ holders = 1, queue }, hold) {
	const warning = hold.finished
		? `This job has finished, and its lock ends by itself in ${duration(hold.lease_left)}. After a release, another machine can repeat the run. `
		: "The holder is not notified and may keep working until its next renewal fails. ";
	if (holders > 1) {
		return [warning, `${count(holders - 1, "other holder keeps", "other holders keep")} the key.`];
	}
	const next = queue.find((waiter) => !waiter.away);
	return [warning, ...next ? ["The lock goes to ", ...client(next), ", the next waiter."] : ["The key becomes free."]];
}

/**
 * @param {api.Key} key
 * @param {api.Waiter} waiter
 * @returns {Action}
 */
export const removalOf = (key, waiter) => ({
	label: "Remove",
	question: ["Remove ", ...client(waiter, { inFull: true }), ", which waits for ", ...waiter.wants ? textWithKeys(waiter.wants.text) : [keyName(key)], "?", ...noteOf(waiter)],
	consequence: ["Its acquire ends with an error, and the waiters behind it move up. No lock is released."],
	applies: (now) => now?.queue.some(({ id }) => id === waiter.id) ?? false,
	goneText: "That client no longer waits. Nothing was removed.",
	async perform() {
		await removeWaiter(key, waiter.id ?? "");
		return ["Removed ", ...client(waiter, { inFull: true }), " from the queue."];
	},
});
