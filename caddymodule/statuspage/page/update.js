import { closest, findAll } from "./dom.js";
import { element } from "./format.js";

// Updates that leave the operator's focus and text selection in place.

/**
 * setChildren replaces an element's children, except those that would look the same in the same place.
 * @param {Element} parent
 * @param {(Child | null)[]} children
 */
export function setChildren(parent, ...children) {
	const next = element("div", {}, ...children);
	if (next.innerHTML === parent.innerHTML) {
		return;
	}
	const before = Array.from(parent.childNodes), after = Array.from(next.childNodes);
	keepFocus(() => {
		if (before.length !== after.length) {
			parent.replaceChildren(...after);
			return;
		}
		for (const [index, node] of before.entries()) {
			if (!node.isEqualNode(after[index])) {
				node.replaceWith(after[index]);
			}
		}
	});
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
