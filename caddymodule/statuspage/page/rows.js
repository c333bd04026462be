import { element } from "./format.js";

// showRows renders items into a table body. It reuses each item's row, so that focus and selection
// survive. idOf returns an item's ID. cellsOf returns its cells, each a string, a node or a list of
// them.
export function showRows(body, items, idOf, cellsOf) {
	const earlier = new Map(Array.from(body.rows, (row) => [row.dataset.id, row]));
	items.forEach((item, index) => {
		const id = idOf(item);
		const row = earlier.get(id) ?? newRow(body, id);
		earlier.delete(id);
		fill(row, cellsOf(item));
		if (body.rows[index] !== row) {
			body.insertBefore(row, body.rows[index] ?? null);
		}
	});
	earlier.forEach((row) => row.remove());
	body.closest("table").hidden = items.length === 0;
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

// fill updates only the cells that changed.
function fill(row, contents) {
	contents.forEach((content, column) => {
		const cell = row.cells[column];
		const next = element("td", {}, ...[content].flat());
		if (next.innerHTML !== cell.innerHTML) {
			cell.replaceChildren(...next.childNodes);
		}
	});
}
