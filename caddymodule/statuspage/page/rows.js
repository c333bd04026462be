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
	const unused = new Set(parent.children);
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
		unused.forEach((child) => child.remove());
		children.forEach((child, index) => {
			if (parent.children[index] !== child) {
				parent.insertBefore(child, parent.children[index] ?? null);
			}
		});
	});
}

// showRows renders items into a table body, and hides an empty table. idOf returns an item's ID.
// cellsOf returns its cells, each a string, a node or a list of them.
export function showRows(body, items, idOf, cellsOf) {
	showItems(body, items, idOf, () => newRow(body), (row, item) => {
		cellsOf(item).forEach((content, column) => setChildren(row.cells[column], ...[content].flat()));
	});
	body.closest("table").hidden = items.length === 0;
}

function newRow(body) {
	const row = element("tr", {});
	for (const heading of body.closest("table").tHead.rows[0].cells) {
		const cell = element("td", { className: heading.className });
		cell.dataset.heading = heading.textContent;
		row.append(cell);
	}
	return row;
}
