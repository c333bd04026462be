import { client, heldBy, isShared, kindBadge } from "./clients.js";
import { count, duration, element, noWaitersText, visible, visibleKey } from "./format.js";
import { holdersQuery, resetHolders, showHolders, watchHolders } from "./holders.js";
import { nodeLink } from "./links.js";
import { poll } from "./poll.js";
import { poolOf, showMembers } from "./pools.js";
import { showRows } from "./rows.js";
import { decodeKey, fetchKey, forceRelease } from "./server.js";
import { showPresent, showTimeline } from "./timeline.js";
import { keepFocus, rememberFocus, setChildren } from "./update.js";
import { viewFragment } from "./views.js";

// The dialog with one key's holders, queue and timeline. The key is in the URL (#key=…), so that
// operators can share a link to it.

const interval = 1000;

const dialog = document.querySelector("#key");
const at = (selector) => dialog.querySelector(selector);
const [release, cancel, confirm, close] = ["release", "cancel", "confirm", "close"].map((name) => at(`button[name=${name}]`));

// shown is the percent-encoded key, or empty while the dialog is closed. lock is its latest state.
let shown = "";
let lock = null;
// pending is the lock that awaits the operator's confirmation. It does not change when the key gets
// a new holder. It is one hold, or the key's whole state to release all its holders.
let pending = null;
// restoreFocus returns the focus to the link that opened the dialog, which may be gone by then.
let restoreFocus = () => {};

async function refresh() {
	const encodedKey = shown, query = holdersQuery();
	if (!encodedKey) {
		return;
	}
	try {
		const response = await fetchKey(encodedKey, query);
		if (encodedKey === shown && query === holdersQuery()) {
			show(response);
		}
	} catch (error) {
		if (encodedKey === shown) {
			showFailure(error);
		}
	}
}

function showFailure(error) {
	if (error.status === 404 || error.status === 403) {
		show({ key: lock?.key ?? decodeKey(shown), key_bytes: lock?.key_bytes, waiters: 0, queue: [] });
	}
	if (error.status === 403) {
		at(".state").textContent = `Access denied: ${error.message}.`;
		at("#queue").hidden = true;
	} else if (error.status !== 404) {
		at(".state").textContent = error.status ? `Could not refresh: ${error.message}.` : "No connection. This data is out of date.";
	}
}

function show(response) {
	lock = response;
	setChildren(at("#key-name"), ...visibleKey(lock));
	at(".state").textContent = stateText();
	setChildren(at(".elsewhere"), ...lock.may_force_release && lock.holder && !isActive()
		? ["To force-release it, open the page of the active node", ...lock.active ? [", ", nodeLink(lock.active, `key=${shown}`)] : [], "."]
		: []);
	showFacts();
	showMembers(poolOf(lock));
	showHolders(lock, lock.may_force_release && isActive());
	showReleaseButton();
	if (pending && !confirm.disabled && !isStillHeld(pending)) {
		endPrompt("The holder has changed. Nothing was released.");
	}
	const showKinds = [lock, ...lock.queue].some(isShared);
	showRows(at(".queue tbody"), lock.queue.map((waiter, index) => ({ ...waiter, index: index + 1 })), (waiter) => String(waiter.index), (waiter) => [
		String(waiter.index),
		[...client(waiter, { inFull: true }), ...showKinds ? kindBadge(waiter) : [], waiter.away ? element("em", {}, " disconnected, skipped") : ""],
		duration(waiter.waited),
		waiter.wait_left === undefined ? "never" : `in ${duration(waiter.wait_left)}`,
	]);
	const more = lock.waiters - lock.queue.length;
	at(".empty").textContent = more ? `And ${count(more, "client")} more.` : lock.queue.length ? "" : noWaitersText(lock, true);
	at("#queue").hidden = !lock.holder && !lock.waiters;
	showPresent(lock);
}

function stateText() {
	if (poolOf(lock)) {
		return "";
	}
	if (!lock.holder) {
		return lock.waiters ? "Not held: all waiters are disconnected." : "This key is free.";
	}
	return lock.finished && lock.holders <= 1 ? "The job has finished. The key stays held for its at-least time, so that no other machine repeats the run." : "";
}

// isStillHeld reports whether any lock that the prompt names can still be held.
function isStillHeld(target) {
	return target.holders > 1 ? Boolean(lock.holder) : [lock, ...lock.holds ?? []].some(({ token }) => token === target.token);
}

// isActive reports whether the responding node is active, which force-release requires.
const isActive = () => lock.role === "active";

function showReleaseButton() {
	setChildren(release, lock?.holders > 1 ? "Force-release all…" : "Force-release…");
	keepFocus(() => {
		release.hidden = !lock?.may_force_release || pending !== null || !lock.holder || !isActive();
	});
}

function showFacts() {
	at("dl").hidden = !lock.holder || lock.holders > 1;
	if (lock.holder) {
		setChildren(at(".holder"), ...heldBy(lock, { inFull: true }));
		setChildren(at(".held-for"), duration(lock.held_for));
		setChildren(at(".lease"), lock.finished ? `ends by itself in ${duration(lock.lease_left)}` : `${duration(lock.lease)}, expires in ${duration(lock.lease_left)} unless renewed`);
		setChildren(at(".token"), lock.token);
	}
}

const refreshNow = poll(refresh, interval);

// startPrompt names the holder, because the key may have changed hands.
function startPrompt(target) {
	if (confirm.disabled) {
		return;
	}
	pending = target;
	at("#confirm-question").replaceChildren("Force-release ", element("b", { className: "key" }, ...visibleKey(lock)),
		...target.holders > 1 ? [` from all ${count(target.holders, "holder")}`] : [", held by ", ...heldBy(target, { inFull: true })],
		target === lock ? "?" : `, with token ${target.token}?`);
	at(".consequence").replaceChildren(...consequence(target));
	at(".outcome").replaceChildren();
	at(".confirm").hidden = false;
	showReleaseButton();
	cancel.focus();
}

function consequence(target) {
	if (target.holders > 1) {
		return ["The holders are not notified and may keep working until their next renewals fail. Clients that get the key from now on keep it."];
	}
	const warning = target.finished
		? `This job has finished, and its lock ends by itself in ${duration(target.lease_left)}. After a release, another machine can repeat the run. `
		: "The holder is not notified and may keep working until its next renewal fails. ";
	if (lock.holders > 1) {
		return [warning, `${count(lock.holders - 1, "other holder keeps", "other holders keep")} the key.`];
	}
	const next = lock.queue.find((waiter) => !waiter.away);
	return [warning, ...next ? ["The lock goes to ", ...client(next), ", the next waiter."] : ["No waiter is connected, so the key becomes free."]];
}

release.addEventListener("click", () => startPrompt(lock));
watchHolders({
	onRelease: startPrompt,
	onTurn() {
		if (pending && !confirm.disabled) {
			endPrompt();
		}
		refreshNow();
	},
});

cancel.addEventListener("click", () => endPrompt());

confirm.addEventListener("click", async (event) => {
	if (event.detail > 1) { // The prompt may have opened under a double click on a holder's button.
		return;
	}
	const encodedKey = shown, released = pending;
	confirm.disabled = true;
	const outcome = await forceRelease(encodedKey, released).then(
		(result) => result.released ? [`Released ${count(result.released, "lock")}.`] : ["Released the lock held by ", ...heldBy(released, { inFull: true }), "."],
		(error) => [`Force-release failed: ${error.message}.`]);
	if (encodedKey === shown) {
		endPrompt(...outcome);
		refreshNow();
	}
});

function endPrompt(...outcome) {
	pending = null;
	confirm.disabled = false;
	at(".confirm").hidden = true;
	at(".outcome").replaceChildren(...outcome);
	showReleaseButton();
	// After an outcome, the button would aim at the next holder.
	(release.hidden || outcome.length ? close : release).focus();
}

// resetDialog clears the previous key's data.
function resetDialog() {
	lock = pending = null;
	confirm.disabled = false;
	at("#key-name").replaceChildren(...visible(decodeKey(shown)));
	at("dl").hidden = true;
	at(".queue tbody").replaceChildren();
	at("#queue").hidden = true;
	resetHolders();
	showMembers();
	at(".confirm").hidden = true;
	for (const text of [".state", ".elsewhere", ".outcome", ".empty"]) {
		at(text).textContent = "";
	}
	showReleaseButton();
}

// inURL returns the percent-encoded key and the span of its timeline, as the URL has them.
function inURL() {
	const [, key = "", from, until] = location.hash.match(/^#key=(.*?)(?:&at=(\d{1,15})-(\d{1,15}))?$/) ?? [];
	return { key, span: from ? [Number(from), Math.max(from, until)] : null };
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
	if (!document.activeElement.closest("main, #search")) {
		restoreFocus();
	}
});
addEventListener("hashchange", syncWithURL);
syncWithURL();
