import { count, duration, element, noWaitersText, owner, visible, visibleKey, ownerWithID } from "./format.js";
import { poll } from "./poll.js";
import { showRows } from "./rows.js";
import { fetchKey, forceRelease } from "./server.js";

// The dialog with one key's holder and queue. The key is in the URL (#key=…), so that operators can
// share a link to it.

const interval = 1000;

const dialog = document.querySelector("#key");
const at = (selector) => dialog.querySelector(selector);
const [release, cancel, confirm, close] = ["release", "cancel", "confirm", "close"].map((name) => at(`button[name=${name}]`));

// shown is the percent-encoded key, or empty while the dialog is closed. lock is its latest state.
let shown = "";
let lock = null;
// pending is the lock that awaits the operator's confirmation. It does not change when the key gets
// a new holder.
let pending = null;

async function refresh() {
	const encodedKey = shown;
	if (!encodedKey) {
		return;
	}
	try {
		const response = await fetchKey(encodedKey);
		if (encodedKey === shown) {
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
		show({ key: lock?.key ?? decode(shown), key_bytes: lock?.key_bytes, waiters: 0, queue: [] });
	}
	if (error.status === 403) {
		at(".state").textContent = `Access denied: ${error.message}.`;
		at(".empty").textContent = "";
	} else if (error.status !== 404) {
		at(".state").textContent = error.status ? `Could not refresh: ${error.message}.` : "No connection. This data is out of date.";
	}
}

// decode returns a display name for a key that the server has not described. The key may be invalid
// UTF-8.
function decode(encodedKey) {
	try {
		return decodeURIComponent(encodedKey);
	} catch {
		return encodedKey;
	}
}

function show(response) {
	lock = response;
	at("#key-name").replaceChildren(...visibleKey(lock));
	at(".state").textContent = lock.holder ? "" : lock.waiters ? "Not held: all waiters are disconnected." : "This key is free.";
	at(".elsewhere").textContent = lock.may_force_release && lock.holder && !isActive() ? `To force-release it, open the page of the active node${lock.active ? ", " + lock.active : ""}.` : "";
	showFacts();
	showReleaseButton();
	if (pending && !confirm.disabled && pending.token !== lock.token) {
		endPrompt("The holder has changed. Nothing was released.");
	}
	showRows(at("tbody"), lock.queue.map((waiter, index) => ({ ...waiter, index: index + 1 })), (waiter) => String(waiter.index), (waiter) => [
		String(waiter.index),
		[...ownerWithID(waiter), waiter.away ? element("em", {}, " disconnected, skipped") : ""],
		duration(waiter.waited),
		waiter.wait_left === undefined ? "never" : duration(waiter.wait_left),
	]);
	const more = lock.waiters - lock.queue.length;
	at(".empty").textContent = more ? `And ${count(more, "client")} more.` : lock.queue.length ? "" : noWaitersText(lock, true);
}

// isActive reports whether the responding node is active, which force-release requires.
const isActive = () => lock.role === "active";

function showReleaseButton() {
	release.hidden = !lock?.may_force_release || pending !== null || !lock.holder || !isActive();
}

function showFacts() {
	const facts = lock.holder ? [
		["Held by", ownerWithID(lock.holder)],
		["For", duration(lock.held_for)],
		["Lease", `${duration(lock.lease)}, expires in ${duration(lock.lease_left)} unless renewed`],
		["Token", lock.token],
	] : [];
	const next = facts.flatMap(([name, value]) => [element("dt", {}, name), element("dd", {}, ...[value].flat())]);
	at("dl").replaceChildren(...next);
}

const refreshNow = poll(refresh, interval);

// The prompt names the holder, because the key may have changed hands.
release.addEventListener("click", () => {
	pending = lock;
	at("#confirm-question").replaceChildren("Force-release ", element("b", { className: "key" }, ...visibleKey(lock)), ", held by ",
		element("b", {}, ...ownerWithID(lock.holder)), "?");
	const next = lock.queue.find((waiter) => !waiter.away);
	at(".consequence").replaceChildren("The holder is not notified and may keep working until its next renewal fails. ",
		...next ? ["The lock goes to ", ...owner(next), ", the next waiter."] : ["No waiter is connected, so the key becomes free."]);
	at(".confirm").hidden = false;
	showReleaseButton();
	cancel.focus();
});

cancel.addEventListener("click", () => endPrompt());

confirm.addEventListener("click", async () => {
	const encodedKey = shown, { token, holder } = pending;
	confirm.disabled = true;
	const outcome = await forceRelease(encodedKey, token).then(
		() => ["Released the lock held by ", ...ownerWithID(holder), "."],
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
	(release.hidden ? close : release).focus();
}

// resetDialog clears the previous key's data.
function resetDialog() {
	lock = pending = null;
	confirm.disabled = false;
	at("#key-name").replaceChildren(...visible(decode(shown)));
	at("dl").replaceChildren();
	at("tbody").replaceChildren();
	at(".confirm").hidden = true;
	for (const text of [".state", ".elsewhere", ".outcome", ".empty"]) {
		at(text).textContent = "";
	}
	showReleaseButton();
}

// syncWithURL opens or closes the dialog to match the URL.
function syncWithURL() {
	shown = location.hash.startsWith("#key=") ? location.hash.slice("#key=".length) : "";
	if (!shown) {
		dialog.close();
		return;
	}
	resetDialog();
	if (!dialog.open) {
		dialog.showModal();
	}
	refreshNow();
}

// clearURL removes the key from the URL after the dialog closes, unless another key is already
// open.
function clearURL() {
	if (shown && location.hash === `#key=${shown}` && !dialog.open) {
		history.pushState(null, "", location.pathname + location.search);
		shown = "";
	}
}

close.addEventListener("click", () => {
	dialog.close();
	clearURL();
});
dialog.addEventListener("close", clearURL); // Also covers Escape. The event arrives asynchronously.
addEventListener("hashchange", syncWithURL);
syncWithURL();
