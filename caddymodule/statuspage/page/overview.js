import { heldBy } from "./clients.js";
import { count, duration, element, viewer, noWaitersText, number, visible, visibleKey } from "./format.js";
import { assessHealth, peerState, roleText } from "./health.js";
import { nodeLink } from "./links.js";
import { Plot } from "./plot.js";
import { showRows } from "./rows.js";
import { encodeKey } from "./server.js";
import { keepFocus, setChildren } from "./update.js";

const at = (selector) => document.querySelector(selector);

// keyLink returns a link that opens the key's dialog.
export function keyLink(lock) {
	return element("a", { className: "key", href: `#key=${encodeKey(lock)}` }, ...visibleKey(lock));
}

const marks = { good: "✓", warning: "!", bad: "✕" };

// showVerdict renders the banner at the top of the page. See assessHealth for its argument.
export function showVerdict({ level, headline, notes }) {
	const verdict = at("#verdict");
	const expanded = Array.from(verdict.querySelectorAll("details[open] summary"), (summary) => summary.textContent);
	const renderNote = ({ text, detail }) => detail
		? element("details", { open: expanded.includes(text) }, element("summary", {}, text), element("samp", {}, detail))
		: element("p", {}, text);
	const next = [
		element("span", { className: "mark", ariaHidden: "true" }, marks[level]),
		element("div", {}, element("strong", {}, headline), ...notes.map(renderNote)),
	];
	// Screen readers announce every update, so skip updates that change nothing.
	if (verdict.dataset.level !== level || verdict.textContent !== next.map((node) => node.textContent).join("")) {
		verdict.dataset.level = level;
		keepFocus(() => verdict.replaceChildren(...next));
	}
	document.title = `${level === "good" ? "" : marks[level] + " "}${headline}`;
}

const plots = {
	granted: new Plot(at("#plots"), "Grants per second", number),
	waited: new Plot(at("#plots"), "Mean wait", duration),
	waiting: new Plot(at("#plots"), "Waiters", number),
	longest: new Plot(at("#plots"), "Longest wait now", duration),
};

let before = null;

// showStatus renders a response from /status.
export function showStatus(status) {
	viewer.seesAll = !status.operator || status.operator.sees_all;
	showVerdict(assessHealth(status));
	showOperator(status.operator);
	showNearLimits(status.near_limits);
	at("#source").replaceChildren(
		status.node ? `seen from ${status.node}, ${roleText(status.role)}` : "single node",
		` · up ${duration(status.uptime)} · ${count(status.holders, "lock")} held · ${count(status.connections, "connection")}`,
		` · journal ${status.journal.mode}`, status.peers.length ? ` · replication ${status.replication}` : "");
	at("#cluster").hidden = status.peers.length === 0;
	showRows(at("#cluster tbody"), status.peers, (peer) => peer.address, (peer) => [
		[nodeLink(peer.address), peer.this ? element("span", { className: "this" }, "this node") : ""],
		element(peer.role === "active" ? "strong" : "span", {}, roleText(peer.role)),
		element("span", { title: peer.lag ? `${count(peer.lag, "change")} behind` : "" }, peerState(peer, status)),
	]);
	plot(status);
}

// showOperator shows the operator's rights. An administrator has no operator entry.
function showOperator(operator) {
	if (!operator) {
		at("#operator").replaceChildren();
		return;
	}
	const { name, allow, deny } = operator;
	const seen = [...allow.look, ...allow.force_release.filter((key) => !allow.look.some((other) => includes(other, key)))];
	setChildren(at("#operator"), "Signed in as ", element("b", {}, name), " · can see ", ...keyList(seen, deny.look), " · can force-release ", ...keyList(allow.force_release, deny.force_release));
}

// includes reports whether one key pattern covers another.
const includes = (rule, other) => rule === other || rule.endsWith("*") && other.startsWith(rule.slice(0, -1));

function keyList(allowed, denied) {
	if (!allowed.length) {
		return ["nothing"];
	}
	const list = (keys) => keys.flatMap((key, index) => [index ? ", " : "", element("span", { className: "key" }, ...visible(key))]);
	return [...allowed.includes("*") ? ["everything"] : list(allowed), ...denied.length ? [" but not ", ...list(denied)] : []];
}

const bounds = { limit: "server limit", quota: "quota", share: "fair share" };

// showNearLimits lists the identities that are close to a limit.
function showNearLimits(usages) {
	const near = usages.flatMap((usage) => ["keys", "waiters", "connections"]
		.map((what) => ({ identity: usage.identity, what, ...usage[what] })).filter((allowance) => allowance.near));
	at("#near").hidden = near.length === 0;
	showRows(at("#near tbody"), near, ({ identity, what }) => `${what} ${identity}`, (allowance) => [
		allowance.identity ? element("b", {}, ...visible(allowance.identity)) : "anonymous clients",
		`${number(allowance.used)} of ${count(allowance.limit, allowance.what.slice(0, -1))}`,
		bounds[allowance.bound] ?? allowance.bound,
		number(allowance.refused),
	]);
}

// plot adds a point to each plot. Rates come from the difference to the previous status. Only the
// active node grants, and a restart resets its counters.
function plot(status) {
	const now = Date.now();
	const since = before?.started === status.started ? status.uptime - before.uptime : 0;
	const granted = since > 0 ? status.totals.granted - before.totals.granted : null;
	plots.granted.add(now, granted === null ? null : granted / since);
	plots.waited.add(now, granted ? (status.totals.waited - before.totals.waited) / granted : null);
	plots.waiting.add(now, status.waiting);
	plots.longest.add(now, status.longest_wait);
	before = status;
	plots.granted.show(status.role === "active");
	plots.waited.show(status.role === "active");
	plots.longest.show(!status.waiters_incomplete);
}

// showContended renders a response from /contended.
export function showContended(response) {
	showRanking("#longest", response.longest, response);
	showRanking("#crowded", response.crowded, response);
}

function showRanking(section, locks, source) {
	showRows(at(`${section} tbody`), locks, encodeKey, (lock) => [
		keyLink(lock),
		duration(lock.longest_wait),
		number(lock.waiters),
		heldBy(lock),
	]);
	at(`${section} .empty`).textContent = locks.length ? "" : noWaitersText(source);
}
