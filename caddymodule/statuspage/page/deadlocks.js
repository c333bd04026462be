import { client } from "./clients.js";
import { find } from "./dom.js";
import { count, duration, element } from "./format.js";
import { keyLink } from "./links.js";
import { encodeKey } from "./server.js";
import { setChildren } from "./update.js";

// The circles of clients that wait for each other, one step to a line.

const section = find("#deadlocks");

// shown names the circles on the page. Only their times change between two updates.
let shown = "";

/**
 * showDeadlocks renders the possible deadlocks of a status.
 * @param {api.Deadlock[]} deadlocks
 */
export function showDeadlocks(deadlocks) {
	const list = find("ul", section);
	const circles = JSON.stringify(deadlocks.map(({ waits }) => waits.map((wait) => [encodeKey(wait), wait.waiter, wait.holder])));
	if (circles !== shown) {
		shown = circles;
		setChildren(list, ...deadlocks.map(({ waits }) => element("li", {}, element("h3", {}), element("ol", {}, ...waits.map(step)))));
	}
	for (const [index, { waits, lasted }] of deadlocks.entries()) {
		setChildren(find("h3", list.children[index]), `A circle of ${count(waits.length, "wait")}, for ${duration(lasted)}`);
	}
	section.hidden = deadlocks.length === 0;
}

/** @param {api.BlockedWait} wait */
const step = (wait) => element("li", {}, ...client(wait.waiter), " waits for ", keyLink(wait), ", held by ", ...client(wait.holder));
