import { requestHistory } from "./coverage.js";
import { find } from "./dom.js";
import { element, keyText } from "./format.js";
import { keyLink } from "./links.js";
import { holderLink, queryOf, selection } from "./search.js";
import { decodeKey, encodeKey } from "./server.js";
import { setChildren } from "./update.js";

// What a search offers besides its results. The list of keys has no free keys, but an
// operator who asks about last night looks for one.

const maxRecords = 200, maxKeys = 8;

const suggestions = find("#keys .suggestions");
const past = find("#keys .past");

/**
 * showSuggestions takes the entries that the search has found.
 * @param {api.Key[]} entries
 */
export async function showSuggestions(entries) {
	const { contains, prefix, holder } = selection();
	const searched = contains || prefix;
	const response = searched && !holder ? await requestHistory("history", queryOf({ contains, prefix, limit: maxRecords })).catch(() => null) : null;
	if (contains !== selection().contains || prefix !== selection().prefix) {
		return;
	}
	const keys = new Map(response?.records.map((record) => [encodeKey(record), record]));
	for (const entry of entries) {
		keys.delete(encodeKey(entry));
	}
	const links = [...keys.values()].slice(0, maxKeys).flatMap((key, index) => [index ? ", " : "In the history: ", keyLink(key)]);
	const isPartial = keys.size > maxKeys || response?.more || response?.unanswered?.length;
	setChildren(past, ...links, links.length && isPartial ? ", and perhaps others" : "");

	// The text may be only a part of a key, so it is offered as a key only if the history has nothing better.
	const text = () => element("span", { className: "key" }, ...keyText(decodeKey(searched)));
	const timeline = links.length && !isPartial ? [] : [element("a", { href: `#key=${searched}` }, "Open the timeline of ", text()), " · "];
	const elsewhere = [holderLink(searched, "Search the holders for ", text()), " · ", element("a", { href: `#history&note=${searched}` }, "Search the history's notes")];
	setChildren(suggestions, ...searched && !holder && !entries.length ? [...timeline, ...elsewhere] : []);
}
