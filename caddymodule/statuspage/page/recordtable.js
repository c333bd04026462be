import { requestHistory } from "./coverage.js";
import { find, within } from "./dom.js";
import { overlapping } from "./past.js";
import { recordID, spanOf, whatCell, whenCell, whoCell, whyCell } from "./records.js";
import { showRows } from "./rows.js";
import { failureOf } from "./server.js";
import { keepFocus, setChildren } from "./update.js";

// The paged table below a key's timeline. Its first page has the records of the chart. The later ones
// come from the server, so they also have what the chart has no room for.

const pageLength = 20;

const at = within(find("#timeline"));
const body = at("tbody");
const [newer, older] = ["newer-records", "older-records"].map((name) => at(`[name=${name}]`));

/** @typedef {{records: api.Record[], more: boolean}} Page */

/**
 * pages has the first page, and the later ones up to the current one.
 * @type {Page[]}
 */
let pages = [];
// turns counts the operator's moves, so that an answer to an earlier one is dropped.
let turns = 0;
// query selects the records of all pages.
let query = "";
/**
 * focus is the span that the operator chose. A record with exactly this span counts as chosen.
 * @type {Span | null}
 */
let focus = null;
// isRevealed reports whether the chosen record has been scrolled into view.
let isRevealed = false;

/** @param {api.Record} record */
const isChosen = (record) => String(spanOf(record)) === String(focus);

/**
 * resetTable turns back to the first page, for another key or span.
 * @param {Span | null} span
 */
export function resetTable(span) {
	turns++;
	pages = [];
	focus = span;
	isRevealed = false;
}

/**
 * showTable lists the records that overlap the view. The first page stands still while a later one is open,
 * so that no record falls between the two.
 * @param {string} encodedKey
 * @param {api.Record[]} records are those of the chart
 * @param {Span} view
 * @param {boolean} isPartial reports whether the chart lacks some
 */
export function showTable(encodedKey, records, [start, end], isPartial) {
	if (pages.length > 1) {
		return;
	}
	const inView = records.filter((record) => Date.parse(record.until) >= start && Date.parse(record.from) <= end);
	query = focus ? `key=${encodedKey}&${overlapping([start, end])}` : `key=${encodedKey}`;

	// The chosen record comes first, so that it and the chart are in view together.
	const chosen = inView.find(isChosen);
	pages = [pageOf(chosen ? [chosen, ...inView.filter((record) => record !== chosen)] : inView, isPartial && inView.length > 0)];
	showPage();
	if (chosen && !isRevealed) {
		isRevealed = true;
		body.children[0].scrollIntoView({ block: "nearest" });
	}
}

/**
 * pageOf returns the first records of a list. more reports whether the server has still older ones.
 * @param {api.Record[]} records
 * @param {boolean} more
 * @returns {Page}
 */
const pageOf = (records, more) => ({ records: records.slice(0, pageLength), more: more || records.length > pageLength });

function showPage() {
	const { records, more } = pages[pages.length - 1];
	showRows(body, records, recordID, (record) => [whenCell(record), whatCell(record), whoCell(record), whyCell(record)]);
	for (const [index, record] of records.entries()) {
		body.children[index].classList.toggle("chosen", isChosen(record));
	}

	setChildren(at(".page"), `page ${pages.length}`);
	newer.ariaDisabled = String(pages.length === 1);
	older.ariaDisabled = String(!more);
	keepFocus(() => {
		at("nav").hidden = pages.length === 1 && !more;
	});
}

/** @param {Page[]} next */
function turnTo(next) {
	turns++;
	pages = next;
	showPage();
	body.firstElementChild?.scrollIntoView({ block: "nearest" });
}

newer.addEventListener("click", () => pages.length > 1 && turnTo(pages.slice(0, -1)));
older.addEventListener("click", async () => {
	const earlier = pages, current = pages.at(-1), last = current?.records.at(-1);
	if (!current?.more || !last) {
		return;
	}
	const turn = ++turns;
	try {
		// The chosen record may come again in its own place. With one record to spare, the page is full anyway.
		const { records, more } = await requestHistory("history", `${query}&limit=${pageLength + 1}&before=${recordID(last)}`);
		const firstID = recordID(earlier[0].records[0]);
		if (turn === turns) {
			turnTo([...earlier, pageOf(records.filter((record) => recordID(record) !== firstID), more)]);
		}
	} catch (error) {
		setChildren(at(".page"), `Could not turn the page: ${failureOf(error).message}.`);
	}
});
