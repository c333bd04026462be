// Lookups of the elements in index.html. They throw if the markup and a script disagree.

/**
 * findAll returns the elements of one type that match a selector.
 * @template {Element} Found
 * @param {new () => Found} type
 * @param {string} selector
 * @param {ParentNode} root
 */
export function findAll(type, selector, root = document) {
	return Array.from(root.querySelectorAll(selector)).flatMap((node) => node instanceof type ? [node] : []);
}

/**
 * findAs returns the first element that matches a selector.
 * @template {Element} Found
 * @param {new () => Found} type
 * @param {string} selector
 * @param {ParentNode} root
 */
export function findAs(type, selector, root = document) {
	const node = root.querySelector(selector);
	if (!(node instanceof type)) {
		throw new TypeError(`the page has no ${type.name} at ${selector}`);
	}
	return node;
}

/**
 * @param {string} selector
 * @param {ParentNode} [root]
 */
export const find = (selector, root) => findAs(HTMLElement, selector, root);

/**
 * within returns a function that finds elements inside root.
 * @param {ParentNode} root
 * @returns {(selector: string) => HTMLElement}
 */
export const within = (root) => (selector) => find(selector, root);

/**
 * closest returns the nearest element around a target that matches a selector, or null.
 * @param {EventTarget | null} target
 * @param {string} selector
 * @returns {HTMLElement | null}
 */
export const closest = (target, selector) => target instanceof Element ? target.closest(selector) : null;
