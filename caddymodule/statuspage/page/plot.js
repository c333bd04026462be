import { element, minuteClock } from "./format.js";
import { timeTicks } from "./scales.js";
import { setChildren } from "./update.js";

/** @typedef {{time: number, step: number, value: number | null}} Point */
/** @typedef {Point & {value: number}} KnownPoint */

// The room for one label of the time axis, in pixels.
const tickWidth = 44;
// How long a value is labelled "now", in milliseconds. A standby gets only one for each minute.
const freshFor = 10000;

// Plot is a line over a scale of values and one of times, labelled with its latest and peak values.
// Under the pointer it shows the value of that time. Its coordinates are percentages.
export class Plot {
	/** @type {Point[]} */
	#points = [];
	#start = 0;
	#span = 1;
	/** @type {MouseEvent | null} */
	#pointer = null;
	#unit;
	#value = element("span", { className: "value" });
	#peak = element("button", { type: "button", className: "peak", title: "Show the history up to this time" });
	#scale = element("div", { className: "scale", ariaHidden: "true" });
	#axis = element("div", { className: "axis", ariaHidden: "true" });
	#svg = svg("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": "true" });
	#area = svg("path", { class: "area" });
	#line = svg("path", { class: "line" });
	#cursor = svg("path", { class: "cursor" });

	/**
	 * unit is one of those in scales.js. onPick gets the time that the operator clicks.
	 * @param {HTMLElement} parent
	 * @param {string} title
	 * @param {import("./scales.js").Unit} unit
	 * @param {(time: number) => void} onPick
	 */
	constructor(parent, title, unit, onPick) {
		this.#unit = unit;
		this.#svg.append(svg("path", { class: "grid", d: "M0 0H100M0 50H100M0 100H100" }), this.#area, this.#cursor, this.#line);
		parent.append(element("figure", {}, element("figcaption", {}, title), this.#value, this.#peak,
			element("div", { className: "frame" }, this.#scale, this.#axis, this.#svg)));

		this.#svg.addEventListener("pointermove", (event) => this.#point(event));
		this.#svg.addEventListener("pointerleave", () => this.#point(null));
		this.#svg.addEventListener("click", (event) => onPick(this.#pointAt(event)?.time ?? this.#timeAt(event)));
		this.#peak.addEventListener("click", () => onPick(highest(this.#points)?.time ?? this.#start));
	}

	/**
	 * draw plots the time from start to end, in milliseconds, and hatches the unknown spans. Each point
	 * has a time, a value, and the step since its predecessor. A null value or a missing step leaves a gap.
	 * @param {{points: Point[], unknown: Span[], start: number, end: number}} data
	 */
	draw({ points, unknown, start, end }) {
		this.#start = start;
		this.#span = end - start;
		this.#points = points.filter(({ time }) => time >= start);

		const peak = highest(this.#points);
		this.#peak.hidden = !peak?.value;
		setChildren(this.#peak, peak ? `peak ${this.#unit.format(peak.value)} at ${minuteClock(new Date(peak.time))}` : "");

		const top = this.#unit.top(peak?.value ?? 0);
		setChildren(this.#scale, ...[this.#unit.label(top), this.#unit.label(top / 2), "0"].map((text) => element("span", {}, text)));
		this.#drawAxis(unknown, start, end);
		this.#drawLine(top);
		this.#point(this.#pointer);
	}

	/** @param {number} time */
	#x = (time) => Math.min(Math.max(100 * (time - this.#start) / this.#span, 0), 100).toFixed(2);

	/**
	 * @param {Span[]} unknown
	 * @param {number} start
	 * @param {number} end
	 */
	#drawAxis(unknown, start, end) {
		/**
		 * @param {HTMLElement} node
		 * @param {number} from
		 */
		const place = (node, from, until = from) => {
			node.style.left = `${this.#x(from)}%`;
			node.style.right = `${100 - Number(this.#x(until))}%`;
			return node;
		};
		setChildren(this.#axis,
			...unknown.filter(([, until]) => until > start).map((span) => place(element("span", { className: "unknown" }), ...span)),
			...timeTicks(start, end, this.#axis.clientWidth / tickWidth).map(({ time, text }) => place(element("span", { className: "tick" }, element("span", {}, text)), time)));
	}

	/** @param {number} top */
	#drawLine(top) {
		let line = "", area = "";
		for (const stretch of stretchesOf(this.#points)) {
			const path = stretch.map(({ time, value }) => `${this.#x(time)} ${(100 - 100 * value / top).toFixed(1)}`).join("L");
			line += `M${path}h0`; // h0 draws a lone point.
			area += `M${path}V100H${this.#x(stretch[0].time)}Z`;
		}
		this.#line.setAttribute("d", line);
		this.#area.setAttribute("d", area);
	}

	/** @param {MouseEvent} event */
	#timeAt({ clientX }) {
		const box = this.#svg.getBoundingClientRect();
		return this.#start + this.#span * (clientX - box.left) / box.width;
	}

	/**
	 * pointAt returns the highest point near the pointer, because a spike is too thin to hit.
	 * @param {MouseEvent} event
	 */
	#pointAt(event) {
		const time = this.#timeAt(event);
		return highest(this.#points.filter((point) => Math.abs(point.time - time) <= Math.max(this.#span / 80, point.step / 2)));
	}

	// current returns the last point, unless the next one is long overdue.
	#current() {
		const last = this.#points.at(-1);
		return last && this.#start + this.#span - last.time <= 2 * last.step ? last : null;
	}

	/** @param {MouseEvent | null} event */
	#point(event) {
		this.#pointer = event;
		const point = event ? this.#pointAt(event) : this.#current();
		const isOld = point && this.#start + this.#span - point.time > freshFor;
		const time = event && !point ? this.#timeAt(event) : point?.time;
		const when = time && (event || isOld) ? `at ${minuteClock(new Date(time))}` : "now";
		setChildren(this.#value, element("strong", {}, point && isKnown(point) ? this.#unit.format(point.value) : "–"), ` ${when}`);
		this.#cursor.setAttribute("d", event && point ? `M${this.#x(point.time)} 0V100` : "");
	}
}

/**
 * @param {Point} point
 * @returns {point is KnownPoint}
 */
const isKnown = (point) => point.value !== null;

/**
 * stretchesOf splits points at their gaps.
 * @param {Point[]} points
 */
function stretchesOf(points) {
	/** @type {KnownPoint[][]} */
	const stretches = [];
	let before = null;
	for (const point of points) {
		if (!isKnown(point)) {
			before = null;
			continue;
		}
		if (!before || point.time - before.time > 1.5 * Math.max(point.step, before.step)) {
			stretches.push([]);
		}
		stretches.at(-1)?.push(point);
		before = point;
	}
	return stretches;
}

/**
 * highest returns the last of the points with the greatest value, if any has one.
 * @param {Point[]} points
 */
const highest = (points) => points.filter(isKnown).sort((a, b) => a.value - b.value).at(-1);

/**
 * @param {string} name
 * @param {Record<string, string>} attributes
 */
function svg(name, attributes) {
	const node = document.createElementNS("http://www.w3.org/2000/svg", name);
	for (const [attribute, value] of Object.entries(attributes)) {
		node.setAttribute(attribute, value);
	}
	return node;
}
