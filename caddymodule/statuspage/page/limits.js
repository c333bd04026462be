import { showDeadlocks } from "./deadlocks.js";
import { count, duration, element, viewer, number, timestamp, visible } from "./format.js";
import { assessHealth, peerLevel, peerState, roleText } from "./health.js";
import { showJobs } from "./jobs.js";
import { keyLink, nodeLink } from "./links.js";
import { addStatus } from "./plots.js";
import { showRows } from "./rows.js";
import { addTroubles } from "./troubles.js";
import { keepFocus, setChildren } from "./update.js";

const at = (selector) => document.querySelector(selector);

const marks = { good: "✓", warning: "!", bad: "✕" };

// showVerdict renders the banner at the top of the page. See assessHealth for its argument. A note
// can end with keys.
export function showVerdict({ level, headline, notes }) {
	const verdict = at("#verdict");
	const expanded = Array.from(verdict.querySelectorAll("details[open] summary"), (summary) => summary.textContent);
	const renderNote = ({ text, detail, keys = [] }) => detail
		? element("details", { open: expanded.includes(text) }, element("summary", {}, text), element("samp", {}, detail))
		: element("p", {}, text, ...keys.flatMap((key, index) => [index ? ", " : " ", keyLink(key)]));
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

// showStatus renders a response from /status.
export function showStatus(status) {
	viewer.seesAll = !status.operator || status.operator.sees_all;
	showVerdict(addTroubles(assessHealth(status), status));
	showDeadlocks(status.deadlocks ?? []);
	showJobs(status.monitored ?? []);
	showOperator(status.operator);
	showReachedLimits(status.limits_reached ?? []);
	showNearLimits(status.near_limits);
	at("#source").replaceChildren(
		status.node ? `seen from ${status.node}, ${roleText(status.role)}` : "single node",
		` · up ${duration(status.uptime)} · ${count(status.holders, "lock")} held · ${count(status.connections, "connection")}`,
		` · journal ${status.journal.mode}`, status.peers.length ? ` · replication ${status.replication}` : "");
	at("#cluster").hidden = status.peers.length === 0;
	showRows(at("#cluster tbody"), status.peers, (peer) => peer.address, (peer) => [
		[nodeLink(peer.address), peer.this ? element("span", { className: "this" }, "this node") : ""],
		element(peer.role === "active" ? "strong" : "span", {}, roleText(peer.role)),
		element("span", { className: `light ${peerLevel(peer, status)}`, title: peer.lag ? `${count(peer.lag, "change")} behind` : "" }, peerState(peer, status)),
	]);
	addStatus(status);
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

function showReachedLimits(limits) {
	at("#reached").hidden = limits.length === 0;
	showRows(at("#reached tbody"), limits, ({ limit }) => limit, ({ limit, refused, last, advice }) => [
		element("b", {}, limit), refused.toLocaleString("en"), timestamp(new Date(last)), visible(advice),
	]);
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
