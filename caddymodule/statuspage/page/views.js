import { closest, find, findAll } from "./dom.js";

// The page shows one view at a time. The URL's fragment names a view, or a section in it. A key's
// dialog (#key=…) opens over the view that was shown before.

const views = findAll(HTMLElement, ".view");
const tabs = findAll(HTMLAnchorElement, "#tabs a");

let fragment = "";

/**
 * viewFragment returns the fragment of the view that is shown, also while a dialog covers it.
 * @returns {string}
 */
export const viewFragment = () => fragment;

/** @returns {HTMLElement} */
function chosenView() {
	const name = fragment.slice(1).split("&")[0];
	const selectsKeys = /[?&](contains|prefix|holder|delimiter|waiting)=/.test(location.search);
	const named = name && closest(document.getElementById(name), ".view");
	return named || find(selectsKeys ? ".view:has(#keys)" : "#overview");
}

// showView matches the page to the URL, and sends the event "viewchange" if that changes the view.
function showView() {
	if (!location.hash.startsWith("#key=")) {
		fragment = location.hash;
	}

	const chosen = chosenView();
	if (!chosen.hidden) {
		return;
	}

	for (const view of views) {
		view.hidden = view !== chosen;
	}
	for (const tab of tabs) {
		tab.ariaCurrent = chosen.contains(find(tab.hash)) ? "page" : null;
	}
	scrollTo(0, 0);
	document.dispatchEvent(new Event("viewchange"));
}

/**
 * openView shows a view, and leaves the focus where it is.
 * @param {string} name
 */
export function openView(name) {
	if (location.hash !== `#${name}`) {
		history.pushState(null, "", `#${name}`);
		showView();
	}
}

/**
 * replaceFragment stores a view's settings in the URL, without a new entry in the browser's history.
 * @param {string} next
 */
export function replaceFragment(next) {
	history.replaceState(null, "", next);
	showView();
}

addEventListener("hashchange", showView);
addEventListener("popstate", showView);
showView();
