import { findAs } from "./dom.js";

/**
 * watchChoice calls onChange when the operator picks another radio button in a group. It returns a
 * function that gives the current value.
 * @param {HTMLElement} group
 * @param {() => void} onChange
 */
export function watchChoice(group, onChange) {
	group.addEventListener("change", onChange);
	return () => findAs(HTMLInputElement, ":checked", group).value;
}
