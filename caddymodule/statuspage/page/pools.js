import { client, heldBy, isShared } from "./clients.js";
import { badge, duration, element, number, visibleKey } from "./format.js";
import { keyLink } from "./links.js";
import { showItems, showRows } from "./rows.js";
import { encodeKey } from "./server.js";
import { setChildren } from "./update.js";

// A pool as one thing. Its callers wait under a key with the pool's name, which never has a holder.
// So that key's rows and its dialog show the pool.

/**
 * @typedef {{key: string, limit: number, holder_count: number, holders: object[]}} Member
 * @typedef {{name: string, places: number, in_use: number, waiters: number, members: Member[]}} Pool
 */

const section = document.querySelector("#pools");
const membersArea = document.querySelector("#members");

/** @type {Pool[]} */
let pools = [];

/**
 * poolOf returns the pool whose name is a key, if there is one.
 * @param {{key: string}} lock
 * @returns {Pool | undefined}
 */
export const poolOf = ({ key }) => pools.find(({ name }) => name === key);

/** @param {Pool} pool */
const inUse = ({ in_use: used, places }) => `${number(used)}${places ? ` of ${number(places)}` : ""} in use`;

/** @param {Pool} pool */
const usage = (pool) => inUse(pool) + (pool.waiters ? `, ${number(pool.waiters)} waiting` : "");

/**
 * holderOrPool renders what a key's waiters wait behind.
 * @param {{key: string, holder?: object}} lock
 */
export function holderOrPool(lock) {
	const pool = !lock.holder && poolOf(lock);
	if (!pool) {
		return heldBy(lock);
	}
	return [inUse(pool), ...badge("pool")];
}

/**
 * showPools renders a response from /pools.
 * @param {{pools: Pool[], more: boolean}} response
 */
export function showPools(response) {
	pools = response.pools;
	section.hidden = pools.length === 0;
	setChildren(section.querySelector("h2"), response.more ? `The first ${pools.length} pools` : "Pools");
	showItems(section.querySelector("ul"), pools, ({ name }) => name, () => element("li", {}), (item, pool) => setChildren(item,
		keyLink({ key: pool.name }),
		element("span", {}, usage(pool)),
		element("div", { className: "places", ariaHidden: "true" }, ...pool.members.map(gauge))));
}

/**
 * gauge draws how full a member is.
 * @param {Member} member
 */
function gauge(member) {
	const holders = member.holders.length ? member.holders.flatMap(({ holder }) => ["\n", ...client(holder)]) : [" is free"];
	const node = element("span", { title: element("span", {}, ...visibleKey(member), ...holders).textContent });

	// An exclusive holder leaves no room, whatever the pool's limit.
	const places = member.holders.every(isShared) && member.limit || 1;
	node.style.setProperty("--used", `${Math.min(100 * member.holder_count / places, 100)}%`);
	return node;
}

/**
 * showMembers says in the dialog who has which member of a pool. Without a pool it hides that table.
 * @param {Pool} [pool]
 */
export function showMembers(pool) {
	membersArea.hidden = !pool;
	setChildren(membersArea.querySelector("h3"), pool ? `Pool: ${usage(pool)}` : "");
	showRows(membersArea.querySelector("tbody"), pool?.members ?? [], encodeKey, (member) => [keyLink(member), holdersOf(member)]);
}

/** @param {Member} member */
function holdersOf({ holders, holder_count: total }) {
	if (!total) {
		return badge("free", "good");
	}
	return [
		...holders.map((hold) => element("div", {}, ...client(hold.holder), " ", element("small", {}, `for ${duration(hold.held_for)}`))),
		total > holders.length ? `and ${number(total - holders.length)} more` : "",
	];
}
