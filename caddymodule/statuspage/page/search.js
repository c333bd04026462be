import { closest, find, findAs } from "./dom.js";
import { element, keyText } from "./format.js";
import { decodeKey } from "./server.js";
import { setChildren } from "./update.js";
import { openView } from "./views.js";

// The controls that select keys. The selection is in the URL's query, so it survives a reload, and
// Back leaves a group. Values stay percent-encoded, because a prefix need not be valid UTF-8.

// How long to wait for the next keystroke, in milliseconds.
export const typingPause = 200;

const form = find("#search");
const section = find("#keys");
const [contains, holder, waiting] = ["contains", "holder", "waiting"].map((name) => findAs(HTMLInputElement, `input[name=${name}]`));
const delimiter = findAs(HTMLSelectElement, "select[name=delimiter]");

/** @param {string} name */
const parameter = (name) => location.search.match(`[?&]${name}=([^&]*)`)?.[1] ?? "";

// selection returns the parameters for /browse.
export const selection = () => ({
	contains: parameter("contains"), prefix: parameter("prefix"), holder: parameter("holder"), delimiter: parameter("delimiter"), waiting: parameter("waiting"),
});

/**
 * queryOf joins percent-encoded parameters and omits the empty ones.
 * @param {Lookup<string | number | boolean>} parameters
 */
export const queryOf = (parameters) => Object.entries(parameters).filter(([, value]) => value).map((pair) => pair.join("=")).join("&");

/** @param {Lookup<string | boolean>} changes */
const urlWith = (changes) => `?${queryOf({ node: parameter("node"), ...selection(), ...changes })}`;

/**
 * prefixLink returns a link that selects the keys with a prefix.
 * @param {string} encodedPrefix
 * @param {Child[]} children
 */
export const prefixLink = (encodedPrefix, ...children) => element("a", { className: "key prefix", href: `${urlWith({ prefix: encodedPrefix })}#keys` }, ...children);

/**
 * holderLink returns a link that selects the keys of a holder.
 * @param {string} encodedHolder
 * @param {Child[]} children
 */
export const holderLink = (encodedHolder, ...children) => element("a", { className: "prefix", href: `${urlWith({ contains: "", prefix: "", holder: encodedHolder })}#keys` }, ...children);

// showPath renders the prefix, with a link for each group around it.
function showPath() {
	const text = decodeKey(parameter("prefix"));
	/** @type {Child[]} */
	const links = [prefixLink("", contains.value ? "All matches" : "All keys")];
	for (let start = 0, end = 0; start < text.length; start = end) {
		const found = delimiter.value ? text.indexOf(delimiter.value, start) : -1;
		end = found < 0 ? text.length : found + delimiter.value.length;
		const part = keyText(text.slice(start, end));
		links.push(" › ", end < text.length ? prefixLink(encodeURIComponent(text.slice(0, end)), ...part) : element("span", { className: "key" }, ...part));
	}
	setChildren(find(".path", section), ...text ? links : []);
}

function fillForm() {
	for (const field of [contains, holder]) {
		const text = decodeKey(parameter(field.name));
		if (field.value.trim() !== text.trim()) { // An assignment can interrupt a phone's keyboard in mid-word.
			field.value = text;
		}
	}
	delimiter.value = decodeKey(parameter("delimiter"));
	waiting.checked = parameter("waiting") === "true";
	showPath();
}

// revealKeys shows the top of the list.
export function revealKeys() {
	openView("keys");
	scrollTo(0, 0);
}

/**
 * watchSelection calls onChange whenever the operator selects other keys.
 * @param {() => void} onChange
 */
export function watchSelection(onChange) {
	let shown = queryOf(selection()), typing = 0;
	function sync() {
		if (shown !== queryOf(selection())) { // Opening a key also adds to the history.
			shown = queryOf(selection());
			fillForm();
			onChange();
		}
	}
	/** @param {Lookup<string | boolean>} changes */
	function select(changes) {
		history.replaceState(null, "", urlWith(changes) + (location.hash || "#keys"));
		sync();
	}
	/** @type {Map<string, string>} */
	const typed = new Map();
	for (const field of [contains, holder]) {
		field.addEventListener("input", () => {
			revealKeys();
			typed.set(field.name, encodeURIComponent(field.value.trim()));
			if (field === contains) { // A search covers all keys, and hides no match in a group.
				typed.set("prefix", "");
				typed.set("delimiter", "");
			}
			clearTimeout(typing);
			typing = setTimeout(() => {
				select(Object.fromEntries(typed));
				typed.clear();
			}, typingPause);
		});
	}
	delimiter.addEventListener("change", () => select({ delimiter: encodeURIComponent(delimiter.value) }));
	waiting.addEventListener("change", () => select({ waiting: waiting.checked }));
	section.addEventListener("click", (event) => {
		const link = closest(event.target, "a.prefix");
		if (link && !event.ctrlKey && !event.metaKey && !event.shiftKey) {
			event.preventDefault();
			history.pushState(null, "", link.getAttribute("href"));
			sync();
			revealKeys();
		}
	});
	addEventListener("popstate", sync);
	fillForm();
}

// Enter moves on to the results, which also closes a phone's keyboard.
form.addEventListener("submit", (event) => {
	event.preventDefault();
	revealKeys();
	section.focus();
});

addEventListener("keydown", (event) => {
	if (event.key === "/" && !event.ctrlKey && !event.metaKey && !closest(event.target, "input[type=search], select, dialog[open]")) {
		event.preventDefault();
		contains.focus();
		contains.select();
	}
});
