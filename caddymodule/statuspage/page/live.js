// How old the data on the page is. A request that hangs reports nothing, so a timer checks the ages.
//
// Data is at least as old as its request, because a node that was paused answers with what it knew before.

// How long the next answer may be overdue, in milliseconds.
const grace = 3000;
const checkInterval = 250;

/** @type {Age[]} */
const ages = [];
/** @type {(summary: Summary) => void} */
let onReview = () => {};

/**
 * @typedef {object} Summary
 * @property {boolean} isDelayed reports whether some data in view is late, or was a moment ago
 * @property {boolean} isOwnCopy reports whether some of it comes from a node that is not active
 * @property {number} time is that of the oldest data in view, or 0 if some has yet to arrive
 */

// Age follows the data of one part of the page, and greys that part out while it is not live.
export class Age {
	// askedAt is the time of the request for the data, and pendingAt that of the latest request.
	#askedAt = 0;
	#pendingAt = 0;
	// time is the moment that the data is known to be true for. statusThen is that of the status at pendingAt.
	#time = 0;
	#statusThen = 0;
	// shownAt is when the area came into view, or 0 while it is hidden.
	#shownAt = 0;
	// lateAt is the last check at which the data was late.
	#lateAt = 0;
	#isOwnCopy = false;
	// limit is the age from which the data is late.
	#limit = grace;

	/** @param {HTMLElement} area */
	constructor(area) {
		this.area = area;
		ages.push(this);
	}

	/**
	 * allow takes the time from an answer to the next request, during which the data still counts as live.
	 * @param {number} pause
	 */
	allow(pause) {
		this.#limit = pause + grace;
	}

	// begin is called before each request. A part of the page has only one under way.
	begin() {
		this.check();
		this.#pendingAt = Date.now();
		this.#statusThen = statusAge.time;
	}

	/**
	 * update notes that the area shows the answer to the latest request. Pass the response if it tells of
	 * locks, waiters or jobs, which only the active node knows for certain.
	 * @param {api.Source} [source]
	 */
	update(source) {
		// A request can also reach a node during its pause. The status before it tells when that node last ran.
		const mayBeFromPause = this !== statusAge && statusAge.isDelayed && this.#statusThen > 0;
		this.#time = mayBeFromPause ? this.#statusThen : this.#pendingAt;
		this.#askedAt = this.#pendingAt;
		this.#isOwnCopy = source !== undefined && isOwnCopy(source);
		review();
	}

	// isCounted reports whether the data counts for the page. An area that has just come into view gets time
	// for its first answer, or each change of the view would raise an alarm.
	get isCounted() {
		return this.#shownAt > 0 && (this.#askedAt >= this.#shownAt || isOlder(this.#shownAt, grace));
	}

	// On a slow link, the data is late before each answer and in time after it. So a delay ends only after
	// a whole round without one.
	get isDelayed() {
		return !isOlder(this.#lateAt, this.#limit);
	}

	get isOwnCopy() {
		return this.#isOwnCopy;
	}

	get time() {
		return this.#time;
	}

	check() {
		const isInView = !document.hidden && !this.area.closest("[hidden], dialog:not([open]), body:has(dialog[open]) main");
		this.#shownAt = isInView ? this.#shownAt || Date.now() : 0;

		const isOld = isOlder(this.#askedAt, this.#limit);
		if (isOld && this.isCounted) {
			this.#lateAt = Date.now();
		}
		this.area.classList.toggle("stale", (isOld || this.isDelayed) && this.#askedAt > 0);
		this.area.classList.toggle("own-copy", this.#isOwnCopy);
	}
}

// statusAge is the age of the status, and so of the page as a whole.
export const statusAge = new Age(document.body);

/**
 * isOlder uses the wall clock, because no other runs while a laptop sleeps. If that is set back, the time counts as old.
 * @param {number} time
 * @param {number} age
 */
const isOlder = (time, age) => Math.abs(Date.now() - time) > age;

/**
 * isOwnCopy reports whether a node that is not active has answered from its own tables. Nothing tells how old those are.
 * @param {api.Source} source
 */
const isOwnCopy = (source) => source.role !== "active" && !source.answered_by;

function review() {
	for (const age of ages) {
		age.check();
	}
	const counted = ages.filter((age) => age.isCounted);
	onReview({
		isDelayed: counted.some((age) => age.isDelayed),
		isOwnCopy: counted.some((age) => age.isOwnCopy),
		time: counted.length ? Math.min(...counted.map((age) => age.time)) : 0,
	});
}

/**
 * watchAges calls a listener several times a second, and after each update.
 * @param {typeof onReview} listener
 */
export function watchAges(listener) {
	onReview = listener;
	setInterval(review, checkInterval);
	for (const event of ["visibilitychange", "viewchange"]) {
		document.addEventListener(event, review);
	}
}
