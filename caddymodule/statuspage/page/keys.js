import { clock, duration, viewer, noWaitersText, number, owner } from "./format.js";
import { keyLink } from "./overview.js";
import { poll } from "./poll.js";
import { showRows } from "./rows.js";
import { request, encodeKey } from "./server.js";

const interval = 4000;
const pageLength = 50;
// How long a search may take, in milliseconds.
const searchTimeout = 60000;

const section = document.querySelector("#keys");
const form = section.querySelector("form");
const empty = section.querySelector(".empty");
const { first, next } = Object.fromEntries(Array.from(section.querySelectorAll("nav button"), (button) => [button.name, button]));

// cursors has the cursor of each page after the first, up to the current one. after is the cursor
// of the next page.
let cursors = [];
let after = "";

// currentQuery returns the query string for the form and the current page.
function currentQuery() {
	const query = new URLSearchParams({ limit: pageLength, prefix: form.elements.prefix.value, after: cursors.at(-1) ?? "" });
	if (form.elements.waiting.checked) {
		query.set("waiting", "true");
	}
	return query.toString();
}

// refresh loads the page of keys and returns the minimum pause before the next load. The server may
// scan millions of keys, so the pause keeps it idle 90% of the time.
async function refresh() {
	const query = currentQuery(), start = performance.now();
	try {
		const response = await request(`keys?${query}`, { timeout: searchTimeout });
		if (query === currentQuery()) {
			show(response);
		}
	} catch (error) {
		// The verdict reports a lost connection. Show only errors from the server here.
		empty.textContent = error.status ? `Could not refresh the list: ${error.message}.` : "";
	}
	return 9 * (performance.now() - start);
}

function show(response) {
	const { keys, more, after: last } = response;
	after = last ?? "";
	showRows(section.querySelector("tbody"), keys, encodeKey, (lock) => [
		keyLink(lock),
		lock.holder ? owner(lock.holder) : "none",
		lock.holder ? duration(lock.held_for) : "–",
		lock.holder ? duration(lock.lease_left) : "–",
		number(lock.waiters),
	]);
	empty.textContent = keys.length ? "" : emptyText(response);
	first.disabled = cursors.length === 0;
	next.disabled = !more;
	section.querySelector("nav").hidden = cursors.length === 0 && !more;
	section.querySelector(".page").textContent = `page ${cursors.length + 1}`;
	section.ariaBusy = "false";
	section.querySelector(".moment").textContent = `as of ${clock(new Date())}`;
}

function emptyText(response) {
	if (cursors.length) {
		return "Nothing is left on this page.";
	}
	if (form.elements.prefix.value) {
		return `No keys match this prefix. The search is case-sensitive. A key that is not listed is free${viewer.seesAll ? "" : ", or hidden from you"}.`;
	}
	if (form.elements.waiting.checked) {
		return noWaitersText(response);
	}
	return viewer.seesAll ? "No keys are held or waited for." : "None of the keys that you can see is held or waited for.";
}

const refreshNow = poll(refresh, interval);

function turnTo(pages) {
	cursors = pages;
	section.ariaBusy = "true";
	refreshNow();
}

first.addEventListener("click", () => turnTo([]));
next.addEventListener("click", () => turnTo([...cursors, after]));
form.addEventListener("submit", (event) => event.preventDefault());
let typing;
form.addEventListener("input", () => {
	clearTimeout(typing);
	typing = setTimeout(() => turnTo([]), 200);
});
