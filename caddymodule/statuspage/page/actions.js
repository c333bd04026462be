import { client, heldBy, isShared, noteOf } from "./clients.js";
import { count, duration, element, visibleKey } from "./format.js";
import { phrase } from "./phrases.js";
import { knowsAllPools, poolsWith } from "./pools.js";
import { forceRelease, forceReleaseThrough, removeWaiter } from "./server.js";

// What an operator can do to a key. Each question names its target, because the key may have changed hands.

/** @typedef {import("./prompt.js").Action} Action */

const release = { label: "Force-release", goneText: "The holder has changed. Nothing was released." };

/** @param {api.Key} key */
const keyName = (key) => element("b", { className: "key" }, ...visibleKey(key));

/**
 * holdsOf returns a key's newest hold, and those on the current page of its holders.
 * @param {api.Detail} lock
 * @returns {Partial<api.Hold>[]}
 */
const holdsOf = (lock) => [lock, ...lock.holds ?? []];

/**
 * releaseOfAll needs the first page of holders, because the oldest shows whether any target is left.
 * @param {api.Detail & api.Hold} lock
 * @returns {Action}
 */
export const releaseOfAll = (lock) => ({
	...release,
	question: ["Force-release ", keyName(lock), ` from all ${count(lock.holders ?? 1, "holder")}?`],
	consequence: () => ["The holders are not notified and may keep working until their next renewals fail. Clients that get the key from now on keep it."],
	applies: (now) => holdsOf(now).some(({ token }) => token && BigInt(token) <= BigInt(lock.token)),
	doubtText: "The locks may have been released.",
	ended: [`The locks of all ${count(lock.holders ?? 1, "holder")} have ended.`],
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
	consequence: (now) => consequenceOfRelease(now, holdsOf(now).find(({ token }) => token === hold.token) ?? hold),
	applies: (now) => holdsOf(now).some(({ token }) => token === hold.token),
	doubtText: "The lock may have been released.",
	ended: ["The lock held by ", ...client(hold.holder, { inFull: true }), " has ended."],
	async perform() {
		await forceRelease(lock, hold.token);
		return ["Released the lock held by ", ...heldBy(hold, { inFull: true }), "."];
	},
});

/**
 * @param {api.Detail} lock
 * @param {Partial<api.Hold>} hold
 */
function consequenceOfRelease(lock, { finished, lease_left: left = 0 }) {
	const warning = finished
		? `This job has finished, and its lock ends by itself in ${duration(left)}. After a release, another machine can repeat the run. `
		: "The holder is not notified and may keep working until its next renewal fails. ";
	const others = (lock.holders ?? 1) - 1;
	const next = lock.queue.find((waiter) => !waiter.away);
	if (others > 0) {
		const kept = [warning, `${count(others, "other holder keeps", "other holders keep")} the key.`];
		if (!next) {
			return [...kept, ...poolWaiters(lock)];
		}
		// An exclusive waiter needs all holders to leave.
		return isShared(next) ? [...kept, " The free place may go to ", ...client(next), ", the next waiter."] : kept;
	}
	if (next) {
		return [warning, "The lock goes to ", ...client(next), ", the next waiter."];
	}
	const inPools = poolWaiters(lock);
	if (inPools.length) {
		return [warning, ...inPools];
	}
	return [warning, knowsAllPools() ? "The key becomes free." : "No client waits for this key itself, but a waiter of a pool may get it at once."];
}

/**
 * poolWaiters says which pools wait for a key. Their waiters are not in its own queue.
 * @param {api.Key} key
 */
const poolWaiters = (key) => poolsWith(key).filter(({ waiters }) => waiters > 0).flatMap(({ name, waiters }) => [
	" The pool ", keyName({ key: name }), ` has ${count(waiters, "waiter")}, ${waiters === 1 ? "which" : "and one of them"} may get the key and start at once.`,
]);

/**
 * @param {api.Key} key
 * @param {api.Waiter} waiter
 * @returns {Action}
 */
export const removalOf = (key, waiter) => ({
	label: "Remove",
	question: ["Remove ", ...client(waiter, { inFull: true }), ", which waits for ", ...waiter.wants ? phrase(waiter.wants.text) : [keyName(key)], "?", ...noteOf(waiter)],
	consequence: () => ["Its acquire ends with an error, and the waiters behind it move up. No lock is released."],
	applies: (now) => now.queue.some(({ id }) => id === waiter.id),
	goneText: "That client no longer waits. Nothing was removed.",
	doubtText: "The waiter may have been removed.",
	ended: [...client(waiter, { inFull: true }), " has left the queue."],
	async perform() {
		await removeWaiter(key, waiter.id ?? "");
		return ["Removed ", ...client(waiter, { inFull: true }), " from the queue."];
	},
});
