import { releaseOf, releaseOfAll, removalOf } from "./actions.js";
import { absenceOf, hasSeveralHolders, heldBy, noteOf } from "./clients.js";
import { closest, findAs, within } from "./dom.js";
import { duration, element, keyText, visibleKey } from "./format.js";
import { holdersQuery, resetHolders, rewindHolders, showHolders, watchHolders } from "./holders.js";
import { nodeLink } from "./links.js";
import { Age } from "./live.js";
import { poll } from "./poll.js";
import { looksLikePool, poolOf, poolsNote, showMembers } from "./pools.js";
import { cancelPrompt, isPrompting, resetPrompt, reviewPrompt, startPrompt, watchPrompt } from "./prompt.js";
import { showQueue, watchQueue } from "./queue.js";
import { decodeKey, failureOf, request } from "./server.js";
import { showPresent, showTimeline } from "./timeline.js";
import { keepFocus, rememberFocus, setChildren } from "./update.js";
import { viewFragment } from "./views.js";

// The dialog with one key's holders, queue and timeline. The key is in the URL (#key=…), so that
// operators can share a link to it.

const interval = 1000;

const dialog = findAs(HTMLDialogElement, "#key");
const at = within(dialog);
const age = new Age(dialog);
const release = at("button[name=release]"), close = at("button[name=close]");

// shown is the percent-encoded key, or empty while the dialog is closed.
let shown = "";
/**
 * lock is the key's latest state. It is null while the key is free or its state is unknown.
 * @type {api.Detail | null}
 */
let lock = null;
// restoreFocus returns the focus to the link that opened the dialog, which may be gone by then.
let restoreFocus = () => {};
/**
 * node is the latest status, once one has arrived.
 * @type {api.Status | undefined}
 */
let node;

// doubtWait returns for how many more seconds the node refuses changes, because it may have lost locks.
const doubtWait = () => node?.doubt?.wait ?? 0;

/**
 * showNodeInDialog takes the latest status. A node that waits in doubt has the active role, so only this tells of it.
 * @param {api.Status} status
 */
export function showNodeInDialog(status) {
	node = status;
	// The dialog covers the banner. In a quorum, the other nodes serve while one has lost its log.
	at(".doubt").hidden = !doubtWait() || Boolean(status.quorum);
	if (lock) {
		showActions();
	}
}

async function refresh() {
	const encodedKey = shown, query = holdersQuery();
	if (!encodedKey) {
		return;
	}
	try {
		const response = await request("keys/", `key=${encodedKey}&${query}`);
		if (encodedKey === shown && query === holdersQuery()) {
			setChildren(at("#key-name"), ...visibleKey(response));
			show(response);
			age.update(response);
		}
	} catch (error) {
		if (encodedKey === shown) {
			showFailure(error);
		}
	}
}

/** @param {unknown} error */
function showFailure(error) {
	const { status, message } = failureOf(error);
	if (status === 404) {
		show(null);
		age.update(node?.active ? undefined : node); // An error does not name its source. Without an active node, it is this one.
	} else if (status === 403) {
		resetDialog();
		age.update();
		at(".state").textContent = `Access denied: ${message}.`;
	} else {
		at(".state").textContent = status ? `Could not refresh: ${message}.` : "No connection.";
	}
}

/** @param {api.Detail | null} response */
function show(response) {
	lock = response;
	const key = lock ?? { key: decodeKey(shown) };
	const pool = poolOf(key);
	setChildren(at(".state"), ...pool ? [] : [stateText(), ...poolsNote(key)]);
	showFacts();
	showMembers(pool);
	showActions();
	reviewPrompt(lock);
	showPresent(lock);
}

// showActions renders the parts that offer a change.
function showActions() {
	setChildren(at(".elsewhere"), ...whyNoActions());
	showHolders(lock, mayRelease());
	showQueue(lock, takesChanges());
	showReleaseButton();
}

function stateText() {
	// A node forgets a pool when it restarts or no caller comes, even if all members are held.
	if (!lock && looksLikePool(decodeKey(shown))) {
		return "No client waits here. If this is a pool, its members may still be held: see Keys.";
	}
	if (!lock) {
		return at(".doubt").hidden ? "This key is free." : "This node knows of no holder.";
	}
	if (!lock.holder) {
		return "This key is not held.";
	}
	return lock.finished && !hasSeveralHolders(lock) ? "The job has finished. The key stays held for its at-least time, so that no other machine repeats the run." : "";
}

const takesChanges = () => lock?.role === "active" && node !== undefined && !doubtWait();

const mayRelease = () => takesChanges() && Boolean(lock?.may_force_release);

// whyNoActions tells the operator where or when to act on the key, if this node would refuse that.
function whyNoActions() {
	const actions = [lock?.may_force_release && lock.holder && "force-release it", lock?.may_remove_waiters && lock.waiters && "remove a waiter"].filter(Boolean);
	if (!lock || actions.length === 0) {
		return [];
	}

	const purpose = `To ${actions.join(" or ")}`;
	if (lock.role !== "active") {
		return [`${purpose}, open the page of the active node`, ...lock.active ? [", ", nodeLink(lock.active, `key=${shown}`)] : [], "."];
	}
	return doubtWait() ? [`${purpose}, wait for another ${duration(doubtWait())}, or see `, element("code", {}, "caddylock recover"), "."] : [];
}

function showReleaseButton() {
	setChildren(release, hasSeveralHolders(lock) ? "Force-release all…" : "Force-release…");
	keepFocus(() => {
		release.hidden = !mayRelease() || !lock?.holder || isPrompting();
	});
}

function showFacts() {
	at("dl").hidden = !lock?.holder || hasSeveralHolders(lock);
	if (lock?.holder) {
		setChildren(at(".holder"), ...heldBy(lock, { inFull: true }), ...absenceOf(lock), ...noteOf(lock.holder));
		setChildren(at(".held-for"), duration(lock.held_for));
		setChildren(at(".lease"), lock.finished ? `ends by itself in ${duration(lock.lease_left)}` : `${duration(lock.lease)}, expires in ${duration(lock.lease_left)} unless renewed`);
		setChildren(at(".token"), lock.token);
	}
}

const refreshNow = poll(refresh, interval, null, age);

/**
 * @param {import("./prompt.js").Action} action
 * @param {api.Detail} now
 */
function ask(action, now) {
	startPrompt(action, now);
	showReleaseButton();
}

release.addEventListener("click", () => {
	if (lock?.holder) {
		rewindHolders();
		ask(hasSeveralHolders(lock) ? releaseOfAll(lock) : releaseOf(lock, lock), lock);
	}
});
watchQueue((waiter) => lock && ask(removalOf(lock, waiter), lock));
watchHolders({
	onRelease: (hold) => lock && ask(releaseOf(lock, hold), lock),
	onTurn() {
		cancelPrompt();
		refreshNow();
	},
});
watchPrompt((hasOutcome) => {
	showReleaseButton();
	// After an outcome, the button would aim at the next holder.
	(release.hidden || hasOutcome ? close : release).focus();
	refreshNow();
});

// resetDialog clears the previous key's data.
function resetDialog() {
	lock = null;
	setChildren(at("#key-name"), ...keyText(decodeKey(shown)));
	at(".state").textContent = "";
	at(".elsewhere").textContent = "";
	resetPrompt();
	resetHolders();
	showFacts();
	showMembers();
	showQueue(null, false);
	showReleaseButton();
}

/**
 * inURL returns the percent-encoded key and the span of its timeline, as the URL has them.
 * @returns {{key: string, span: Span | null}}
 */
function inURL() {
	const [, key = "", from, until] = location.hash.match(/^#key=(.*?)(?:&at=(\d{1,15})-(\d{1,15}))?$/) ?? [];
	return { key, span: from ? [Number(from), Math.max(Number(from), Number(until))] : null };
}

// syncWithURL opens or closes the dialog to match the URL.
function syncWithURL() {
	const { key, span } = inURL(), isSame = key === shown && dialog.open;
	shown = key;
	showTimeline(key, span);
	if (!shown) {
		dialog.close();
	}
	if (!shown || isSame) {
		return;
	}
	resetDialog();
	if (!dialog.open) {
		restoreFocus = rememberFocus();
		dialog.showModal();
	}
	refreshNow();
}

// clearURL removes the key from the URL after the dialog closes, unless another key is already
// open.
function clearURL() {
	if (shown && inURL().key === shown && !dialog.open) {
		history.pushState(null, "", location.pathname + location.search + viewFragment());
		shown = "";
		showTimeline("", null);
	}
}

close.addEventListener("click", () => {
	dialog.close();
	clearURL();
});
dialog.addEventListener("close", clearURL); // Also covers Escape. The event arrives asynchronously.
dialog.addEventListener("close", () => {
	if (!closest(document.activeElement, "main, #search")) {
		restoreFocus();
	}
});
addEventListener("hashchange", syncWithURL);
syncWithURL();
