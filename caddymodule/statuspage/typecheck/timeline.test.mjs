// A timeline that lacks records must say so, or an operator takes an empty stretch for a quiet one. This test
// runs the page's own scripts without a browser, so that every change is checked. Package browsertest checks
// how the result looks.

import assert from "node:assert/strict";
import { test } from "node:test";

// FakeElement keeps text and nothing else. Each selector finds one element, which is made when first asked for.
class FakeElement {
	found = new Map();
	childNodes = [];
	dataset = {};
	style = { setProperty() {} };
	classList = { add() {}, toggle() {} };

	querySelector(selector) {
		if (!this.found.has(selector)) {
			this.found.set(selector, new FakeElement());
		}
		return this.found.get(selector);
	}

	append(...children) {
		for (const child of children) {
			const node = child instanceof FakeElement ? child : new FakeText(child);
			node.parent = this;
			this.childNodes.push(node);
		}
	}

	replaceChildren(...children) {
		this.childNodes = [];
		this.append(...children);
	}

	replaceWith(node) {
		this.parent.replaceChildren(...this.parent.childNodes.map((child) => child === this ? node : child));
	}

	get textContent() { return this.childNodes.map((child) => child.textContent).join(""); }
	get innerHTML() { return this.textContent; }
	querySelectorAll() { return []; }
	closest() { return null; }
	isEqualNode() { return false; }
	addEventListener() {}
	scrollIntoView() {}
}

class FakeText extends FakeElement {
	constructor(text) {
		super();
		this.text = String(text);
	}

	get textContent() { return this.text; }
}

const now = Date.now();
/** @param {number} minutes */
const ago = (minutes) => now - 60000 * minutes;
/** @param {number} minutes */
const timeAgo = (minutes) => new Date(ago(minutes)).toISOString();
/**
 * cutAt returns the fields of an answer that leaves out the records which ended before so many minutes ago.
 * @param {number} minutes
 */
const cutAt = (minutes) => ({ more: true, before: String(BigInt(ago(minutes)) * 1000000n) });

/** @type {(query: URLSearchParams) => object} */
let answer;

Object.assign(globalThis, {
	Element: FakeElement,
	HTMLElement: FakeElement,
	document: Object.assign(new FakeElement(), { createElement: () => new FakeElement() }),
	location: new URL("http://page.invalid/"),
	matchMedia: () => ({ matches: false }),
	addEventListener() {},
	setTimeout() {}, // The page refreshes only when a case opens a key.
	fetch: async (url) => ({
		ok: true,
		json: async () => ({ now: timeAgo(0), known_since: timeAgo(600), long_wait: 1, records: [], unknown: [], ...answer(url.searchParams) }),
	}),
});
const { showPresent, showTimeline } = await import("../page/timeline.js");

const span = [ago(60), ago(50)];
const holder = { holder: { address: "10.0.0.7:53332" }, token: "1", held_for: 1, granted_at: timeAgo(1) };

// Each case has the server's answers, the chosen span, the key's present state, and what the timeline must say.
const cases = {
	"older records": { history: () => cutAt(10), want: /Records that ended before .* are not drawn/ },
	"the start of a span": { history: (query) => query.has("overlap") ? {} : cutAt(query.has("since") ? 55 : 10), span, want: /Records that ended before .* are not drawn/ },
	"records that outlast a span": { history: (query) => query.has("since") && !query.has("overlap") ? {} : cutAt(10), span, want: /too many records to draw them all/ },
	"current holders": { lock: { ...holder, holders: 12, holds: [holder], waiters: 0, queue: [] }, want: /Only 1 of 12 current holders are drawn/ },
	"current waiters": { lock: { waiters: 3, queue: [] }, want: /Only 0 of 3 current waiters are drawn/ },
	"dropped records": { history: () => ({ thinned_until: timeAgo(30) }), want: /Some records up to .* were dropped/ },
	"a silent node": { history: () => ({ unanswered: [{ node: "b", text: "b did not answer" }] }), want: /Records may be missing: b did not answer/ },
	"a gap": { history: () => ({ unknown: [{ from: timeAgo(30), until: timeAgo(20), text: "b has crashed" }] }), want: /Not known from .*: b has crashed/ },
};

// notesOf opens a key's timeline, and returns the text of its notes.
async function notesOf(key, { history = () => ({}), span = null, lock = null }) {
	answer = history;
	showTimeline(key, span);
	showPresent(lock);
	await new Promise(setImmediate); // The answers need no timer, so they have all arrived then.

	const area = document.querySelector("#timeline");
	assert.equal(area.hidden, false);
	return `${area.querySelector(".partial").textContent} ${area.querySelector(".coverage").textContent}`;
}

for (const [name, c] of Object.entries(cases)) {
	test(`the timeline says that it lacks ${name}`, async () => {
		assert.match(await notesOf(encodeURIComponent(name), c), c.want);
	});
}

test("a complete timeline mentions nothing missing", async () => {
	assert.match(await notesOf("complete", { span }), /^ Known since .* For earlier times, see the logs\.$/);
});
