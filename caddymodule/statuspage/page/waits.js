import { absenceOf, client, noteOf } from "./clients.js";
import { find, within } from "./dom.js";
import { count, duration, element, noWaitersText, number, viewer } from "./format.js";
import { keyLink } from "./links.js";
import { Age } from "./live.js";
import { poll } from "./poll.js";
import { holderOrPool, showPools } from "./pools.js";
import { obstacle } from "./queue.js";
import { reservedUntil } from "./reservations.js";
import { showRows } from "./rows.js";
import { encodeKey, failureOf, request } from "./server.js";
import { setChildren } from "./update.js";

// Who waits for whom now, one key to a row.

const interval = 2000;
const rankingLength = 5;

const section = find("#longest");
const at = within(section);
const age = new Age(section);

/**
 * watchWaits keeps the pools and the keys with waiters up to date. It does so in every view, because a key's
 * dialog needs the pools.
 * @param {() => api.Status} latestStatus
 */
export const watchWaits = (latestStatus) => poll(() => refresh(latestStatus), interval, null, age);

/** @param {() => api.Status} latestStatus */
async function refresh(latestStatus) {
	try {
		const [pools, contended] = await Promise.all([request("pools"), request("contended", `limit=${rankingLength}`)]);
		showPools(pools);
		showKeys(contended, latestStatus());
		age.update(contended);
	} catch (error) {
		setChildren(at(".empty"), `Could not refresh the list: ${failureOf(error).message}.`);
	}
}

/**
 * showKeys renders a response from /contended. Its two rankings share one table, so that neither
 * a long wait nor a long queue is missed.
 * @param {api.Contended} response
 * @param {api.Status} status
 */
function showKeys(response, status) {
	const locks = [...new Map([...response.crowded, ...response.longest].map((lock) => [encodeKey(lock), lock])).values()];
	locks.sort((a, b) => b.longest_wait - a.longest_wait);
	showRows(at("tbody"), locks, encodeKey, (lock) => [
		waiters(lock.first_waiter, lock.waiters),
		[keyLink(lock), wanted(lock) > 1 ? element("small", {}, `${wanted(lock)} members at once`) : ""],
		holderCell(lock),
		element("b", {}, duration(lock.longest_wait)),
	]);

	setChildren(at(".empty"), ...footnote(locks.length, response, status));
	setChildren(at(".heading .size"), count(status.waiting, "waiter"));
}

/**
 * footnote says what the table leaves out. Candidates are among the waiters of the heading, but have no row.
 * @param {number} rows
 * @param {api.Contended} response
 * @param {api.Status} status
 */
function footnote(rows, response, status) {
	const all = element("a", { href: "?waiting=true#keys" }, "All keys with waiters");
	if (rows > 0) {
		return viewer.seesAll && status.contended > rows ? [`These are ${rows} of ${count(status.contended, "contended key")}. `, all] : [];
	}
	if (status.waiting > 0 && !response.waiters_incomplete) {
		return [`${viewer.seesAll ? "No key" : "None of your keys"} is contended. Candidates of elections and spreads do not count. `, all];
	}
	return [noWaitersText(response)];
}

/**
 * wanted returns how many keys the first waiter needs.
 * @param {api.Lock} lock
 */
const wanted = ({ first }) => first?.wants?.take ?? 1;

/**
 * holderCell names a key's holder. Where that does not explain the wait, it adds the server's reason.
 * @param {api.Lock} lock
 */
function holderCell(lock) {
	const isExplained = wanted(lock) === 1 && lock.first?.blocked_by?.reason === "holder";
	return [
		...holderOrPool(lock), " ",
		lock.holder && lock.holders === 1 ? element("small", {}, `for ${duration(lock.held_for)}`) : "",
		...absenceOf(lock),
		...noteOf(lock.holder),
		...reservedUntil(lock),
		...lock.first && !isExplained ? obstacle(lock.first) : [],
	];
}

/**
 * waiters names the first of a queue, and counts the others.
 * @param {api.Owner | undefined} first
 * @param {number} total
 */
function waiters(first, total) {
	if (!first) {
		return count(total, "client");
	}
	return [...client(first), " ", total > 1 ? element("small", {}, `and ${number(total - 1)} more`) : "", ...noteOf(first)];
}
