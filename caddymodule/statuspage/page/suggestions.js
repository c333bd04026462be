import { requestHistory } from "./coverage.js";
import { find } from "./dom.js";
import { element, visible } from "./format.js";
import { keyLink } from "./links.js";
import { holderLink, selection } from "./search.js";
import { decodeKey, encodeKey } from "./server.js";
import { setChildren } from "./update.js";

// What a search by prefix offers besides its results. The list of keys has no free keys, but an
// operator who asks about last night looks for one.

const maxRecords = 200, maxKeys = 8;

const suggestions = find("#keys .suggestions");
const past = find("#keys .past");

/**
 * showSuggestions takes the entries that the search has found.
 * @param {api.Key[]} entries
 */
export async function showSuggestions(entries) {
	const { prefix, holder } = selection(), text = () => element("span", { className: "key" }, ...visible(decodeKey(prefix)));
	setChildren(suggestions, ...prefix && !holder && !entries.length
		? [element("a", { href: `#key=${prefix}` }, "Open the timeline of ", text()), " · ", holderLink(prefix, "Search the holders for ", text())]
		: []);
	const response = prefix && !holder ? await requestHistory("history", `prefix=${prefix}&limit=${maxRecords}`).catch(() => null) : null;
	if (prefix !== selection().prefix) {
		return;
	}
	const keys = new Map(response?.records.map((record) => [encodeKey(record), record]));
	for (const entry of entries) {
		keys.delete(encodeKey(entry));
	}
	setChildren(past, ...[...keys.values()].slice(0, maxKeys).flatMap((key, index) => [index ? ", " : "In the history: ", keyLink(key)]));
}
