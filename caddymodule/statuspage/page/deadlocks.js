import { client } from "./clients.js";
import { count, duration, element } from "./format.js";
import { keyLink } from "./links.js";
import { encodeKey } from "./server.js";
import { setChildren } from "./update.js";

// The circles of clients that wait for each other, one step to a line.

const section = document.querySelector("#deadlocks");

// shown names the circles on the page. Only their times change between two updates.
let shown = "";

// showDeadlocks renders the possible deadlocks of a status.
export function showDeadlocks(deadlocks) {
	const list = section.querySelector("ul");
	const circles = JSON.stringify(deadlocks.map(({ waits }) => waits.map((wait) => [encodeKey(wait), wait.waiter, wait.holder])));
	if (circles !== shown) {
		shown = circles;
		setChildren(list, ...deadlocks.map(({ waits }) => element("li", {}, element("h3", {}), element("ol", {}, ...waits.map(step)))));
	}
	deadlocks.forEach(({ waits, lasted }, index) => setChildren(list.children[index].firstChild, `A circle of ${count(waits.length, "wait")}, for ${duration(lasted)}`));
	section.hidden = deadlocks.length === 0;
}

const step = (wait) => element("li", {}, ...client(wait.waiter), " waits for ", keyLink(wait), ", held by ", ...client(wait.holder));
