import { element } from "./format.js";
import { keepFocus, setChildren } from "./update.js";

// showRows renders items into a table body. It reuses each item's row, so that focus and selection
// survive. idOf returns an item's ID. cellsOf returns its cells, each a string, a node or a list of
// them.
export function showRows(body, items, idOf, cellsOf) {
	const earlier = new Map(Array.from(body.rows, (row) => [row.dataset.id, row]));
	const rows = items.map((item) => {
		const id = idOf(item);
		const row = earlier.get(id) ?? newRow(body, id);
		earlier.delete(id);
		cellsOf(item).forEach((content, column) => setChildren(row.cells[column], ...[content].flat()));
		return row;
	});
	keepFocus(() => {
		// Removing comes first, so that a row moves only if the order has changed.
		earlier.forEach((row) => row.remove());
		rows.forEach((row, index) => {
			if (body.rows[index] !== row) {
				body.insertBefore(row, body.rows[index] ?? null);
			}
		});
		body.closest("table").hidden = items.length === 0;
	});
}

function newRow(body, id) {
	const row = element("tr", {});
	row.dataset.id = id;
	for (const heading of body.closest("table").tHead.rows[0].cells) {
		const cell = element("td", { className: heading.className });
		cell.dataset.heading = heading.textContent;
		row.append(cell);
	}
	return row;
}
