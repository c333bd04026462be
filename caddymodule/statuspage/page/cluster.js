import { badge, count, duration, element, levelOf, roleText, timestamp, visible } from "./format.js";
import { nodeLink } from "./links.js";
import { showRows } from "./rows.js";
import { setChildren } from "./update.js";

// The nodes, in short for the overview and in full for their own view, and what is going to expire.

/**
 * @typedef {{address: string, this: boolean, role: string, state: string, severity: string, version: string, journal: string, lag: ?number}} Peer
 * @typedef {{kind: string, name: string, node?: string, until: string, left: number, severity: string}} Expiry
 */

const at = (selector) => document.querySelector(selector);

const expiryKinds = { certificate: "certificate", ca: "CA", access_token: "access token" };

/**
 * showCluster renders a response from /status.
 * @param {{peers: Peer[], expiries?: Expiry[]} & Record<string, any>} status
 */
export function showCluster(status) {
	const addressOf = (peer) => peer.address;
	showRows(at("#nodes tbody"), status.peers, addressOf, (peer) => [nodeLink(peer.address), stateCell(peer)]);
	at("#nodes").hidden = status.peers.length === 0;
	setChildren(at("#nodes .size"), `replication ${status.replication}`);

	showRows(at("#cluster tbody"), status.peers, addressOf, (peer) => [
		[nodeLink(peer.address, "cluster"), ...peer.this ? badge("this node") : []],
		element(peer.role === "active" ? "strong" : "span", {}, roleText(peer.role)),
		stateCell(peer),
		visible(peer.version || "unknown"),
		peer.journal || "unknown",
	]);
	setChildren(at("#cluster .empty"), status.peers.length ? "" : `This node has no peers. It runs version ${status.version}, with journal ${status.journal.mode}.`);

	showExpiries(status.expiries ?? [], status.node);
	setChildren(at("#source"), [
		status.node ? `seen from ${status.node}, ${roleText(status.role)}` : "single node",
		`up ${duration(status.uptime)}`,
		count(status.connections, "connection"),
		`journal ${status.journal.mode}`,
		...status.peers.length ? [`replication ${status.replication}`] : [],
	].join(" · "));
}

/** @param {Peer} peer */
const stateCell = (peer) => element("span", {
	className: `light ${levelOf(peer.severity)}`,
	title: peer.lag ? `${count(peer.lag, "change")} behind` : "",
}, peer.state);

/**
 * @param {Expiry[]} expiries
 * @param {string} thisNode
 */
function showExpiries(expiries, thisNode) {
	at("#expiries").hidden = expiries.length === 0;
	showRows(at("#expiries tbody"), expiries, ({ kind, name, node }) => `${kind} ${node} ${name}`, ({ kind, name, node = thisNode, until, left, severity }) => [
		element("b", {}, ...visible(name)),
		[expiryKinds[kind] ?? kind, ...node && kind !== "access_token" ? [" on ", nodeLink(node, "cluster")] : []],
		element("span", { className: `light ${levelOf(severity)}` }, left > 0 ? `${duration(left)} left` : `expired ${duration(-left)} ago`),
		timestamp(new Date(until)),
	]);
}
