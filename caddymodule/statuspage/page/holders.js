import { absenceOf, heldBy, kindBadge, noteOf } from "./clients.js";
import { find } from "./dom.js";
import { count, duration, element } from "./format.js";
import { rowButton, showRows, watchRowButtons } from "./rows.js";
import { keepFocus, setChildren } from "./update.js";

// The paged table in the dialog of a key with several holders.

const pageLength = 10;

const area = find("#holders");
const [older, newer] = area.querySelectorAll("nav button");

/**
 * cursors has the last token of each page before the current one. holds is the current page.
 * @type {string[]}
 */
let cursors = [];
/** @type {api.Hold[]} */
let holds = [];

// holdersQuery returns the parameters that select the current page.
export const holdersQuery = () => `limit=${pageLength}&after=${cursors.at(-1) ?? 0}`;

/**
 * showHolders renders a key's response. mayRelease adds a button to each row.
 * @param {api.Detail | null} lock
 * @param {boolean} mayRelease
 */
export function showHolders(lock, mayRelease) {
	holds = lock?.holds ?? [];
	showRows(find("tbody", area), holds, (hold) => hold.token, (hold) => [
		[...heldBy(hold, { inFull: true }), ...absenceOf(hold), ...noteOf(hold.holder), element("div", { className: "client" }, `token ${hold.token}`)],
		duration(hold.held_for),
		duration(hold.lease_left),
		mayRelease ? rowButton("Force-release…", "token", hold.token) : [],
	]);
	setChildren(find("h3", area), count(lock?.holders ?? 0, "holder"), ...lock?.max_holders ? kindBadge(lock, lock.holders) : []);
	setChildren(find(".page", area), holds.length ? `page ${cursors.length + 1}, oldest first` : "Nothing is left on this page.");
	older.ariaDisabled = String(cursors.length === 0);
	newer.ariaDisabled = String(!lock?.more_holds);
	keepFocus(() => {
		area.hidden = !lock?.holds;
		find("nav", area).hidden = cursors.length === 0 && !lock?.more_holds;
	});
}

// rewindHolders makes the next refresh show the first page.
export function rewindHolders() {
	cursors = [];
}

export function resetHolders() {
	rewindHolders();
	showHolders(null, false);
}

/**
 * watchHolders calls onTurn when the operator selects another page, and onRelease with the hold
 * whose button was pressed.
 * @param {{onTurn: () => void, onRelease: (hold: api.Hold) => void}} listeners
 */
export function watchHolders({ onTurn, onRelease }) {
	/** @param {string[]} pages */
	function turnTo(pages) {
		cursors = pages;
		newer.ariaDisabled = "true";
		onTurn();
	}
	older.addEventListener("click", () => turnTo(cursors.slice(0, -1)));
	newer.addEventListener("click", () => {
		if (newer.ariaDisabled === "false") {
			turnTo([...cursors, holds[holds.length - 1].token]);
		}
	});
	watchRowButtons(area, (token) => holds.find((hold) => hold.token === token), onRelease);
}
