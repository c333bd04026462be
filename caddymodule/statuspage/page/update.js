import { closest, findAll } from "./dom.js";
import { element } from "./format.js";

// Updates that leave the operator's focus and text selection in place.

/**
 * setChildren replaces an element's children, unless they would look the same.
 * @param {Element} parent
 * @param {(Child | null)[]} children
 */
export function setChildren(parent, ...children) {
	const next = element("div", {}, ...children);
	if (next.innerHTML !== parent.innerHTML) {
		keepFocus(() => parent.replaceChildren(...next.childNodes));
	}
}

/**
 * keepFocus calls update, which may move, replace, hide or remove the focused element.
 * @param {() => void} update
 */
export function keepFocus(update) {
	const restore = rememberFocus();
	update();
	restore();
}

// rememberFocus returns a function that gives the focus back to the element that has it now, or to
// its replacement. If there is none, the focus goes to the section. It never goes to a neighbor,
// because Enter would then open the wrong key.
export function rememberFocus() {
	const focused = document.activeElement;
	const area = closest(focused, "section, dialog");
	return () => {
		if (!area || !(focused instanceof HTMLElement) || (focused === document.activeElement && isShown(focused))) {
			return;
		}
		const twins = findAll(HTMLElement, focused.localName, area).filter((other) => other.textContent === focused.textContent);
		area.tabIndex = -1;
		([focused, ...twins].find(isShown) ?? area).focus({ preventScroll: true });
	};
}

/** @param {Element} node */
const isShown = (node) => node.isConnected && !node.closest("[hidden]");
