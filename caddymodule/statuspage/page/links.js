import { find } from "./dom.js";
import { element, visible, visibleKey } from "./format.js";
import { timelineURL } from "./records.js";
import { encodeKey } from "./server.js";
import { setChildren } from "./update.js";

/**
 * keyLink returns a link that opens the key's dialog. span can select a time in its timeline.
 * @param {api.Key} lock
 * @param {Span} [span]
 */
export function keyLink(lock, span) {
	return element("a", { className: "key", href: span ? timelineURL(encodeKey(lock), span) : `#key=${encodeKey(lock)}` }, ...visibleKey(lock));
}

// Links to the other nodes' pages. A node knows only its peers' lock addresses, so a page's URL is
// either configured or guessed. Each link names its node (?node=…), and the page that opens checks
// that name.

/**
 * pages maps the address of each other node to the URL of its page, or to null.
 * @type {Map<string, URL | null>}
 */
let pages = new Map();

/**
 * updateLinks takes the responses from /status and /links.
 * @param {api.Status} status
 * @param {Lookup} configured
 */
export function updateLinks(status, configured) {
	const isConfigured = Object.keys(configured).length > 0;
	/** @param {string} node */
	const pageOf = (node) => isConfigured ? configured[node] && parseURL(configured[node], location.href) : guessPage(location.href, status.node, node);
	pages = new Map(status.peers.filter((peer) => !peer.this).map(({ address }) => [address, pageOf(address) || null]));

	const missing = [...pages.keys()].filter((node) => !pages.get(node));
	setChildren(find("#cluster .hint"), missing.length
		? `No page is known for ${missing.join(", ")}. Add “link” to lock_status.`
		: isConfigured || !pages.size ? "" : "The links are guessed from this page's address.");
	checkArrival(status.node);
}

/**
 * guessPage returns the likely URL of a peer's page, given the URL of this node's page. It returns
 * null if the browser did not use this node's own host, as with a proxy or a tunnel.
 * @param {string} href
 * @param {string} thisNode
 * @param {string} peer
 */
export function guessPage(href, thisNode, peer) {
	const page = new URL(".", href), from = splitAddress(thisNode), to = splitAddress(peer);
	if (!from || !to || !sameHost(page.hostname, from.host)) {
		return null;
	}
	if (!sameHost(from.host, to.host)) {
		page.hostname = to.host;
		return page;
	}
	// Nodes on one host usually number their pages' ports like their lock ports.
	const port = Number(page.port) + to.port - from.port;
	if (!page.port || port < 1 || port > 65535) {
		return null;
	}
	page.port = String(port);
	return page;
}

/**
 * @param {string} text
 * @param {string} [base]
 */
function parseURL(text, base) {
	try {
		return new URL(text, base);
	} catch {
		return null;
	}
}

/**
 * splitAddress returns null for an address that a browser cannot reach, such as a Unix socket.
 * @param {string} address
 */
function splitAddress(address) {
	const url = address.includes("/") ? null : parseURL(`http://${address}`);
	return url && { host: url.hostname, port: Number(url.port || 80) };
}

const loopback = ["localhost", "127.0.0.1", "[::1]"];
/**
 * @param {string} a
 * @param {string} b
 */
const sameHost = (a, b) => a === b || (loopback.includes(a) && loopback.includes(b));

/**
 * checkArrival warns if a link for another node has led here.
 * @param {string} thisNode
 */
function checkArrival(thisNode) {
	const wanted = new URLSearchParams(location.search).get("node");
	const text = wanted && wanted !== thisNode
		? `The link was for ${wanted}, but this page shows ${thisNode || "a single node"}. Set the right URL with “link” in lock_status.`
		: "";
	for (const warning of document.querySelectorAll(".wrong-node")) {
		setChildren(warning, ...visible(text));
	}
}

/**
 * nodeLink renders a node's address, as a link if its page is known. hash can select a view or a key there.
 * @param {string} node
 */
export function nodeLink(node, hash = "") {
	const page = pages.get(node);
	if (!page) {
		return element("span", { className: "address" }, node || "no address");
	}
	const url = new URL(page);
	url.searchParams.set("node", node);
	url.hash = hash;
	return element("a", { className: "address", href: url.href }, node);
}
