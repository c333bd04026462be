import { client, heldBy, isShared, noteOf } from "./clients.js";
import { count, duration, element, visibleKey } from "./format.js";
import { phrase } from "./phrases.js";
import { knowsAllPools, poolsWith } from "./pools.js";
import { encodeKey, forceRelease, forceReleaseThrough, removeWaiter } from "./server.js";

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
	consequence: (now) => [
		"The holders are not notified and may keep working until their next renewals fail. Clients that get the key from now on keep it. ",
		...BigInt(now.token ?? 0) > BigInt(lock.token) ? poolWaiters(now) : nextHolder(now),
	],
	applies: (now) => holdsOf(now).some(({ token }) => token && BigInt(token) <= BigInt(lock.token)),
	doubtText: "The locks may have been released. Confirming again ends no other lock.",
	ended: [`The locks of all ${count(lock.holders ?? 1, "holder")} have ended.`, ...notesOfHolders(lock)],
	async perform() {
		const { released } = await forceReleaseThrough(lock, lock.token);
		const hadEnded = released < (lock.holders ?? 1) ? " The others had ended." : "";
		return [`Released ${count(released, "lock")}.${hadEnded}`, ...notesOfHolders(lock)];
	},
});

/**
 * notesOfHolders lists the notes on the current page of a key's holders. The requests of a gateway differ only in these.
 * @param {api.Detail} lock
 */
function notesOfHolders({ holds = [], holders = 1 }) {
	const notes = holds.flatMap((hold) => noteOf(hold.holder));
	const unlisted = holders - holds.length;
	return notes.length && unlisted > 0 ? [...notes, element("small", { className: "aside" }, `and ${count(unlisted, "other holder")}`)] : notes;
}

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
	doubtText: "The lock may have been released. Confirming again ends no other lock.",
	ended: ["The lock held by ", ...client(hold.holder, { inFull: true }), " has ended.", ...noteOf(hold.holder)],
	async perform() {
		await forceRelease(lock, hold.token);
		return ["Released the lock held by ", ...heldBy(hold, { inFull: true }), ".", ...noteOf(hold.holder)];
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
	return [warning, ...nextHolder(lock)];
}

/**
 * nextHolder says who gets a key that loses all its holders. Its own queue is served ahead of any pool.
 * @param {api.Detail} lock
 */
function nextHolder(lock) {
	const next = lock.queue.find((waiter) => !waiter.away);
	if (next) {
		const mayLeaveRoom = isShared(next) ? [" Further waiters may share it.", ...poolWaiters(lock)] : [];
		return ["The lock goes to ", ...client(next), ", the next waiter.", ...mayLeaveRoom];
	}
	const inPools = poolWaiters(lock);
	if (inPools.length) {
		return inPools;
	}
	return [knowsAllPools() ? "The key becomes free." : "No client waits for this key itself, but a waiter of a pool may get it at once."];
}

/**
 * poolWaiters says which pools wait for a key. Their waiters are not in its own queue.
 * @param {api.Key} key
 */
const poolWaiters = (key) => poolsWith(key).filter(({ waiters }) => waiters > 0).flatMap((pool) => [
	" The pool ", keyName({ key: pool.name }), ` has ${count(pool.waiters, "waiter")}`, ...firstWaitersFate(pool, key),
]);

/**
 * firstWaitersFate ends the sentence about a pool's waiters. They are served in order, so the first decides
 * whether any can start.
 * @param {api.Pool} pool
 * @param {api.Key} key is the member that gets room
 */
function firstWaitersFate({ waiters, queue, members }, key) {
	const first = queue.find((waiter) => !waiter.away), take = first?.wants?.take ?? 1;
	if (!first || take === 1) {
		return [`, ${waiters === 1 ? "which" : "and one of them"} may get the key and start at once.`];
	}

	const needs = [waiters === 1 ? ". " : ". The first, ", ...client(first), `${waiters === 1 ? "" : ","} needs ${take} members at once`];
	const lacking = take - members.filter((member) => encodeKey(member) === encodeKey(key) || hasRoom(member, first)).length;
	return lacking > 0
		? [...needs, `. It would still lack ${lacking}, so it goes on waiting.`]
		: [...needs, ". Enough will be free, so it may get them and start at once."];
}

/**
 * hasRoom reports whether a member's holders and a waiter tolerate each other.
 * @param {api.PoolMember} member
 * @param {api.Waiter} waiter
 */
function hasRoom({ holders, holder_count: held, limit }, waiter) {
	const isBelowLimit = limit === 0 || held < limit;
	return held === 0 || (isBelowLimit && [waiter, ...holders].every(isShared));
}

/**
 * @param {api.Key} key
 * @param {api.Waiter} waiter
 * @returns {Action}
 */
export const removalOf = (key, waiter) => ({
	label: "Remove",
	question: ["Remove ", ...client(waiter, { inFull: true }), ", which waits for ", ...waiter.wants ? phrase(waiter.wants.text) : [keyName(key)], "?", ...noteOf(waiter)],
	consequence: () => [
		"Its acquire ends with an error, and the waiters behind it move up. No lock is released.",
		(waiter.wants?.take ?? 1) > 1 ? " If members were kept free for it, other waiters may get them and start at once." : "",
	],
	applies: (now) => now.queue.some(({ id }) => id === waiter.id),
	goneText: "That client no longer waits. Nothing was removed.",
	doubtText: "The waiter may have been removed. Confirming again removes no other waiter.",
	// The queue cannot tell a removal from a grant, and the requests of one client look alike.
	ended: [...client(waiter, { inFull: true }), " has left the queue. It was removed, unless it got the lock or gave up first, so check the holders.", ...noteOf(waiter)],
	async perform() {
		await removeWaiter(key, waiter.id ?? "");
		return ["Removed ", ...client(waiter, { inFull: true }), " from the queue.", ...noteOf(waiter)];
	},
});
