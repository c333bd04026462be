import { closest, findAll } from "./dom.js";
import { element } from "./format.js";
import { keepFocus, setChildren } from "./update.js";

/**
 * showItems gives each item one child of parent. It reuses an item's child, so that the focus, the
 * selection and open details survive.
 * @template Item
 * @param {HTMLElement} parent
 * @param {Item[]} items
 * @param {(item: Item) => string} idOf
 * @param {() => HTMLElement} create
 * @param {(child: HTMLElement, item: Item) => void} fill
 */
export function showItems(parent, items, idOf, create, fill) {
	const unused = new Set(findAll(HTMLElement, ":scope > *", parent));
	const earlier = new Map(Array.from(unused, (child) => [child.dataset.id, child]));
	const children = items.map((item) => {
		const id = idOf(item);
		const child = earlier.get(id) ?? create();
		earlier.delete(id);
		unused.delete(child);

		child.dataset.id = id;
		fill(child, item);
		return child;
	});

	keepFocus(() => {
		// Removing comes first, so that a child moves only if the order has changed.
		for (const child of unused) {
			child.remove();
		}
		children.forEach((child, index) => {
			if (parent.children[index] !== child) {
				parent.insertBefore(child, parent.children[index] ?? null);
			}
		});
	});
}

/**
 * showRows renders items into a table body, and hides an empty table.
 * @template Item
 * @param {HTMLElement} body
 * @param {Item[]} items
 * @param {(item: Item) => string} idOf
 * @param {(item: Item) => (Child | Child[])[]} cellsOf
 */
export function showRows(body, items, idOf, cellsOf) {
	const table = body.closest("table") ?? body;
	showItems(body, items, idOf, () => newRow(table), (row, item) => {
		for (const [column, content] of cellsOf(item).entries()) {
			setChildren(row.children[column], ...[content].flat());
		}
	});
	table.hidden = items.length === 0;
}

/** @param {HTMLElement} table */
function newRow(table) {
	const row = element("tr", {});
	for (const heading of table.querySelectorAll("th")) {
		const cell = element("td", { className: heading.className });
		cell.dataset.heading = heading.textContent;
		row.append(cell);
	}
	return row;
}

/**
 * rowButton returns a button for one row. The ID makes its text unique, so the focus never passes to
 * another row's button.
 * @param {string} label
 * @param {string} noun
 * @param {string} id
 */
export const rowButton = (label, noun, id) => element("button", { type: "button", value: id },
	label, element("span", { className: "spoken" }, ` ${noun} ${id}`));

/**
 * watchRowButtons calls onPress with the item whose button was pressed.
 * @template Item
 * @param {HTMLElement} area
 * @param {(id: string) => Item | undefined} itemOf
 * @param {(item: Item) => void} onPress
 */
export function watchRowButtons(area, itemOf, onPress) {
	area.addEventListener("click", ({ target, detail }) => {
		const id = closest(target, "td button")?.getAttribute("value");
		const item = id && itemOf(id);
		if (item && detail <= 1) { // A prompt moves the rows, so a double click ends on another one.
			onPress(item);
		}
	});
}
