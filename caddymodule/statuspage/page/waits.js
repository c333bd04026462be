import { client } from "./clients.js";
import { count, duration, element, noWaitersText, number, viewer } from "./format.js";
import { keyLink } from "./links.js";
import { holderOrPool, showPools } from "./pools.js";
import { showRows } from "./rows.js";
import { encodeKey, request } from "./server.js";
import { setChildren } from "./update.js";

// Who waits for whom now, one key to a row.

const rankingLength = 5;

const at = (selector) => document.querySelector(`#longest ${selector}`);

// showWaits fetches and renders the pools and the keys with waiters.
export async function showWaits(status) {
	try {
		const [pools, contended] = await Promise.all([request("pools"), request(`contended?limit=${rankingLength}`)]);
		showPools(pools);
		showKeys(contended, status);
	} catch (error) {
		setChildren(at(".empty"), `Could not refresh the list: ${error.message}.`);
	}
}

// showKeys renders a response from /contended. Its two rankings share one table, so that neither
// a long wait nor a long queue is missed.
function showKeys(response, status) {
	const locks = [...new Map([...response.crowded, ...response.longest].map((lock) => [encodeKey(lock), lock])).values()];
	locks.sort((a, b) => b.longest_wait - a.longest_wait);
	showRows(at("tbody"), locks, encodeKey, (lock) => [
		waiters(lock.first_waiter, lock.waiters),
		keyLink(lock),
		[...holderOrPool(lock), " ", lock.holders === 1 ? element("small", {}, `for ${duration(lock.held_for)}`) : ""],
		element("b", {}, duration(lock.longest_wait)),
	]);

	const hasMore = viewer.seesAll && status.contended > locks.length;
	const all = hasMore ? element("a", { href: "?waiting=true#keys" }, `All ${count(status.contended, "key")} with waiters`) : "";
	setChildren(at(".empty"), locks.length ? all : noWaitersText(response));
	setChildren(at(".heading .size"), `${count(status.waiting, "waiter")} · ${count(status.holders, "lock")} held`);
}

// waiters names the first of a queue, and counts the others.
function waiters(first, total) {
	if (!first) {
		return count(total, "client");
	}
	return [...client(first), " ", total > 1 ? element("small", {}, `and ${number(total - 1)} more`) : ""];
}
