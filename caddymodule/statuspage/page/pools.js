import { absenceOf, client, heldBy, isShared, noteOf } from "./clients.js";
import { find } from "./dom.js";
import { badge, count, duration, element, number, timestamp, viewer, visibleKey } from "./format.js";
import { keyLink } from "./links.js";
import { showItems, showRows } from "./rows.js";
import { encodeKey } from "./server.js";
import { setChildren } from "./update.js";

// A pool as one thing. Its callers wait under a key with the pool's name, which never has a holder.
// So that key's rows and its dialog show the pool.

// How many members with failures the overview names for each pool.
const maxFailing = 2;

const section = find("#pools");
const membersArea = find("#members");

/** @type {api.Pool[]} */
let pools = [];
// Whether the server has left out some pools. A key may then be a pool, or a member, without being listed.
let isCut = false;
let isLoaded = false;

/**
 * poolOf returns the pool whose name is a key, if there is one.
 * @param {api.Key} lock
 * @returns {api.Pool | undefined}
 */
export const poolOf = ({ key }) => pools.find(({ name }) => name === key);

/**
 * looksLikePool reports whether a key has one of the forms of a pool's name.
 * @param {string} key
 */
export const looksLikePool = (key) => /\{(\d+\.\.\d+|[^{}]*,[^{}]*|\d+ keys #\w+)\}$/.test(key);

/** @param {api.Pool} pool */
const inUse = ({ in_use: used, places }) => `${number(used)}${places ? ` of ${number(places)}` : ""} in use`;

/**
 * usage sums up a pool. The server lists only the oldest holders of each member.
 * @param {api.Pool} pool
 */
function usage(pool) {
	const away = pool.members.flatMap(({ holders }) => holders).filter((hold) => hold.disconnected).length;
	const isLeast = pool.members.some((member) => member.holder_count > member.holders.length);
	return [
		inUse(pool),
		pool.waiters && `${number(pool.waiters)} waiting`,
		away && `${isLeast ? "at least " : ""}${count(away, "holder")} disconnected`,
	].filter(Boolean).join(", ");
}

/**
 * holderOrPool renders what a key's waiters wait behind.
 * @param {api.Lock} lock
 */
export function holderOrPool(lock) {
	const pool = !lock.holder && poolOf(lock);
	if (!pool) {
		const mayBePool = isCut && !lock.holder && looksLikePool(lock.key);
		return mayBePool ? badge("pool: not listed") : heldBy(lock);
	}
	const [first] = pool.members.flatMap(({ holders }) => holders);
	const holders = pool.members.reduce((sum, member) => sum + member.holder_count, 0);
	return [...heldBy({ holder: first?.holder, holders }), ...badge(`pool: ${inUse(pool)}`)];
}

/**
 * poolsWith returns the listed pools that have a key as a member.
 * @param {api.Key} key
 */
export const poolsWith = (key) => pools.filter(({ members }) => members.some((member) => encodeKey(member) === encodeKey(key)));

// knowsAllPools reports whether a key is in no other pool than the listed ones.
export const knowsAllPools = () => isLoaded && !isCut && viewer.seesAll;

/**
 * poolsNote links from a key to the pools that have it as a member. Their waiters are not in its own queue.
 * @param {api.Key} lock
 */
export function poolsNote(lock) {
	const notes = poolsWith(lock).flatMap((pool) => [" This key is a member of the pool ", keyLink({ key: pool.name }), `, with ${count(pool.waiters, "waiter")}.`]);
	return isCut ? [...notes, ` The list of pools is cut after ${count(pools.length, "pool")}, so a pool's members or waiters may be missing here.`] : notes;
}

/**
 * showPools renders a response from /pools.
 * @param {api.Pools} response
 */
export function showPools(response) {
	pools = response.pools;
	isCut = response.more;
	isLoaded = true;
	section.hidden = pools.length === 0;
	setChildren(find("h2", section), isCut ? `Pools: only the first ${number(pools.length)}` : "Pools");
	showItems(find("ul", section), pools, ({ name }) => name, () => element("li", {}), (item, pool) => setChildren(item,
		keyLink({ key: pool.name }),
		element("span", {}, usage(pool)),
		element("div", { className: "places", ariaHidden: "true" }, ...pool.members.map(gauge)),
		...worstMembers(pool)));
}

/** @param {api.Failures} failures */
const failedText = ({ failed, runs }) => `${number(failed)} of ${count(runs, "recent job")} failed`;

/**
 * worstMembers names the members with the most failures.
 * @param {api.Pool} pool
 */
function worstMembers({ members }) {
	const failing = members.flatMap((member) => member.failures ? [{ member, failures: member.failures }] : []);
	failing.sort((a, b) => b.failures.failed - a.failures.failed);
	const lines = failing.slice(0, maxFailing).map(({ member, failures }) => [keyLink(member), `: ${failedText(failures)}`]);
	if (failing.length > maxFailing) {
		lines.push([`and failures on ${count(failing.length - maxFailing, "other member")}`]);
	}
	return lines.map((line) => element("small", { className: "aside warning" }, ...line));
}

/**
 * gauge draws how full a member is.
 * @param {api.PoolMember} member
 */
function gauge(member) {
	const holders = member.holders.length ? member.holders.flatMap((hold) => ["\n", ...client(hold.holder), hold.disconnected ? ", disconnected" : ""]) : [" is free"];
	const node = element("span", { title: element("span", {}, ...visibleKey(member), ...holders).textContent });

	const isAway = member.holder_count > 0 && member.holders.filter((hold) => hold.disconnected).length === member.holder_count;
	node.classList.toggle("away", isAway);

	// An exclusive holder leaves no room, whatever the pool's limit.
	const places = member.holders.every(isShared) ? Math.max(member.limit, 1) : 1;
	node.style.setProperty("--used", `${Math.min(100 * member.holder_count / places, 100)}%`);
	return node;
}

/**
 * showMembers says in the dialog who has which member of a pool. Without a pool it hides that table.
 * @param {api.Pool} [pool]
 */
export function showMembers(pool) {
	membersArea.hidden = !pool;
	setChildren(find("h3", membersArea), pool ? `Pool: ${usage(pool)}` : "");
	showRows(find("tbody", membersArea), pool?.members ?? [], encodeKey, (member) => [keyLink(member), holdersOf(member), failuresOf(member)]);
}

/** @param {api.PoolMember} member */
function failuresOf({ failures }) {
	if (!failures) {
		return [];
	}
	const code = failures.exit_code ? `, with exit code ${failures.exit_code}` : "";
	return [...badge(failedText(failures), "warning"), " ", element("small", {}, "last at ", timestamp(new Date(failures.last)), code)];
}

/** @param {api.PoolMember} member */
function holdersOf({ holders, holder_count: total }) {
	if (!total) {
		return badge("free");
	}
	return [
		...holders.map((hold) => element("div", {},
			...client(hold.holder), " ", element("small", {}, `for ${duration(hold.held_for)}`),
			...absenceOf(hold, `, with ${duration(hold.lease_left)} of its lease left`),
			...noteOf(hold.holder))),
		total > holders.length ? `and ${number(total - holders.length)} more` : "",
	];
}
