import { find } from "./dom.js";
import { badge, count, duration, element, levelOf, roleText, timestamp, visible } from "./format.js";
import { nodeLink } from "./links.js";
import { showRows } from "./rows.js";
import { setChildren } from "./update.js";

// The nodes, in short for the overview and in full for their own view, and what is going to expire.

/** @type {Lookup} */
const expiryKinds = { certificate: "certificate", ca: "CA", access_token: "access token" };

/**
 * showCluster renders a response from /status.
 * @param {api.Status} status
 */
export function showCluster(status) {
	/** @param {api.Peer} peer */
	const addressOf = (peer) => peer.address;
	showRows(find("#nodes tbody"), status.peers, addressOf, (peer) => [nodeLink(peer.address), stateCell(peer)]);
	find("#nodes").hidden = status.peers.length === 0;
	setChildren(find("#nodes .size"), `replication ${status.replication}`);

	showRows(find("#cluster tbody"), status.peers, addressOf, (peer) => [
		[nodeLink(peer.address, "cluster"), ...peer.this ? badge("this node") : []],
		element(peer.role === "active" ? "strong" : "span", {}, roleText(peer.role)),
		stateCell(peer),
		visible(peer.version || "unknown"),
		peer.journal || "unknown",
	]);
	setChildren(find("#cluster .empty"), status.peers.length ? "" : `This node has no peers. It runs version ${status.version}, with journal ${status.journal.mode}.`);

	showExpiries(status.expiries ?? [], status.node);
	setChildren(find("#source"), [
		status.node ? `seen from ${status.node}, ${roleText(status.role)}` : "single node",
		`up ${duration(status.uptime)}`,
		count(status.connections, "connection"),
		`journal ${status.journal.mode}`,
		...status.peers.length ? [`replication ${status.replication}`] : [],
	].join(" · "));
}

/** @param {api.Peer} peer */
const stateCell = (peer) => element("span", {
	className: `light ${levelOf(peer.severity)}`,
	title: peer.lag ? `${count(peer.lag, "change")} behind` : "",
}, peer.state);

/**
 * @param {api.Expiry[]} expiries
 * @param {string} thisNode
 */
function showExpiries(expiries, thisNode) {
	find("#expiries").hidden = expiries.length === 0;
	showRows(find("#expiries tbody"), expiries, ({ kind, name, node }) => `${kind} ${node} ${name}`, ({ kind, name, node = thisNode, until, left, severity }) => [
		element("b", {}, ...visible(name)),
		[expiryKinds[kind] ?? kind, ...node && kind !== "access_token" ? [" on ", nodeLink(node, "cluster")] : []],
		element("span", { className: `light ${levelOf(severity)}` }, left > 0 ? `${duration(left)} left` : `expired ${duration(-left)} ago`),
		timestamp(new Date(until)),
	]);
}
