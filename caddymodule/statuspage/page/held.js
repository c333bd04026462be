import { absenceOf, noteOf } from "./clients.js";
import { find, within } from "./dom.js";
import { count, duration, element, viewer } from "./format.js";
import { keyLink } from "./links.js";
import { Age } from "./live.js";
import { poll } from "./poll.js";
import { holderOrPool } from "./pools.js";
import { isReserved, reservedUntil } from "./reservations.js";
import { showRows } from "./rows.js";
import { encodeKey, refreshFailure, request } from "./server.js";
import { setChildren } from "./update.js";

// What is held now. The server stops after one page of keys, so a million locks cost no more than fifty.

const interval = 2000;
const maxPause = 60000;
const pageLength = 50;
const maxRows = 5;

const section = find("#held");
const at = within(section);
const age = new Age(section);

// refresh returns a pause. For a viewer who may see only a few keys, the server has to search all the
// others, and the pause then keeps it idle 98% of the time.
async function refresh() {
	const start = performance.now();
	try {
		const page = await request("keys", `held=true&limit=${pageLength}`);
		show(page);
		age.update(page);
	} catch (error) {
		setChildren(at(".empty"), refreshFailure("list", error));
		return 0;
	}
	return viewer.seesAll ? 0 : Math.min(maxPause, 49 * (performance.now() - start));
}

/**
 * show renders the reservations of a page and then its oldest locks, because brief ones would be gone before
 * anyone could click them.
 * @param {api.Page} page
 */
function show({ keys, more }) {
	const oldest = [...keys].sort((a, b) => (b.held_for ?? 0) - (a.held_for ?? 0));
	const ordered = [...oldest.filter(isReserved), ...oldest.filter((lock) => !isReserved(lock))];
	showRows(at("tbody"), ordered.slice(0, maxRows), encodeKey, (lock) => [
		keyLink(lock),
		[...holderOrPool(lock), ...absenceOf(lock), ...noteOf(lock.holder), ...reservedUntil(lock)],
		lock.holder ? duration(lock.held_for) : "–",
	]);

	if (keys.length === 0) {
		setChildren(at(".empty"), viewer.seesAll ? "No lock is held." : "None of your keys is held.");
	} else if (more) {
		setChildren(at(".empty"), "These are a sample. ", element("a", { href: "#keys" }, "All keys"));
	} else {
		setChildren(at(".empty"), keys.length > maxRows ? element("a", { href: "#keys" }, `All ${count(keys.length, "key")}`) : "");
	}
}

/** @param {api.Status} status */
export function showHeldCount(status) {
	setChildren(at(".heading .size"), count(status.holders, "lock"), viewer.seesAll ? "" : " of all clients");
}

poll(refresh, interval, section, age);
