import { heldBy, kindBadge } from "./clients.js";
import { count, duration, element } from "./format.js";
import { showRows } from "./rows.js";
import { keepFocus, setChildren } from "./update.js";

// The paged table in the dialog of a key with several holders.

const pageLength = 10;

const area = document.querySelector("#holders");
const [older, newer] = area.querySelectorAll("nav button");

// cursors has the last token of each page before the current one. holds is the current page.
let cursors = [];
let holds = [];

// holdersQuery returns the parameters that select the current page.
export const holdersQuery = () => `limit=${pageLength}&after=${cursors.at(-1) ?? 0}`;

// showHolders renders a key's response. mayRelease adds a button to each row.
export function showHolders(lock, mayRelease) {
	holds = lock.holds ?? [];
	showRows(area.querySelector("tbody"), holds, (hold) => hold.token, (hold) => [
		[...heldBy(hold, { inFull: true }), element("div", { className: "client" }, `token ${hold.token}`)],
		duration(hold.held_for),
		duration(hold.lease_left),
		mayRelease ? releaseButton(hold) : [],
	]);
	setChildren(area.querySelector("h3"), count(lock.holders ?? 0, "holder"), ...lock.max_holders ? kindBadge(lock) : []);
	setChildren(area.querySelector(".page"), holds.length ? `page ${cursors.length + 1}, oldest first` : "Nothing is left on this page.");
	older.ariaDisabled = cursors.length === 0;
	newer.ariaDisabled = !lock.more_holds;
	keepFocus(() => {
		area.hidden = !lock.holds;
		area.querySelector("nav").hidden = cursors.length === 0 && !lock.more_holds;
	});
}

// The token makes the text unique, so the focus never passes to another holder's button.
const releaseButton = ({ token }) => element("button", { type: "button", value: token },
	"Force-release…", element("span", { className: "spoken" }, ` token ${token}`));

export function resetHolders() {
	cursors = [];
	showHolders({}, false);
}

// watchHolders calls onTurn when the operator selects another page, and onRelease with the hold
// whose button was pressed.
export function watchHolders({ onTurn, onRelease }) {
	function turnTo(pages) {
		cursors = pages;
		newer.ariaDisabled = true;
		onTurn();
	}
	older.addEventListener("click", () => turnTo(cursors.slice(0, -1)));
	newer.addEventListener("click", () => {
		if (newer.ariaDisabled === "false") {
			turnTo([...cursors, holds.at(-1).token]);
		}
	});
	area.querySelector("tbody").addEventListener("click", ({ target, detail }) => {
		const hold = holds.find(({ token }) => token === target.closest("button")?.value);
		if (hold && detail <= 1) { // The prompt moves the rows, so a double click ends on another holder.
			onRelease(hold);
		}
	});
}
