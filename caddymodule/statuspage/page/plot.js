import { duration, element, minuteClock } from "./format.js";
import { setChildren } from "./update.js";

const width = 300, height = 48;

// Plot is a sparkline, labelled with its latest and peak values. Under the pointer it shows the value
// of that time.
export class Plot {
	#points = [];
	#start = 0;
	#span = 1;
	#pointer = null;
	#format;
	#value = element("span", { className: "value" });
	#peak = element("button", { type: "button", className: "peak", title: "Show the history up to this time" });
	#axis = element("span", { className: "axis" });
	#svg = svg("svg", { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", "aria-hidden": "true" });
	#line = svg("path", { class: "line" });
	#cursor = svg("path", { class: "cursor" });
	#figure;

	// format converts a value to text. onPick gets the time that the operator clicks.
	constructor(parent, title, format, onPick) {
		this.#format = format;
		this.#svg.append(svg("path", { class: "baseline", d: `M0 ${height - 1}H${width}` }), this.#cursor, this.#line);
		this.#figure = element("figure", {}, element("figcaption", {}, title), this.#value, this.#svg, this.#axis, this.#peak);
		parent.append(this.#figure);
		this.#svg.addEventListener("pointermove", (event) => this.#point(event));
		this.#svg.addEventListener("pointerleave", () => this.#point(null));
		this.#svg.addEventListener("click", (event) => onPick(this.#pointAt(event)?.time ?? this.#timeAt(event)));
		this.#peak.addEventListener("click", () => onPick(highest(this.#points).time));
	}

	// show shows or hides the plot.
	show(visible) {
		this.#figure.hidden = !visible;
	}

	// draw plots the span of milliseconds that ends with the last point. Each point has a time, a
	// value, and the step since its predecessor. A null value or a missing step leaves a gap.
	draw(points, span) {
		this.#span = span;
		this.#start = points.at(-1).time - span;
		this.#points = points.filter(({ time }) => time >= this.#start);
		const peak = highest(this.#points);
		this.#peak.hidden = !peak?.value;
		setChildren(this.#peak, peak ? `peak ${this.#format(peak.value)} at ${minuteClock(new Date(peak.time))}` : "");
		this.#axis.textContent = `${duration(span < 60000 ? span / 1000 : Math.round(span / 60000) * 60)} ago`.replace("1 d ago", "24 h ago");
		this.#line.setAttribute("d", this.#path(peak?.value || 1));
		this.#point(this.#pointer);
	}

	#x = (time) => (width * (time - this.#start) / this.#span).toFixed(1);

	#path(peak) {
		let path = "", before = -Infinity;
		for (const { time, value, step } of this.#points) {
			if (value !== null) {
				const place = `${this.#x(time)} ${(height - 2 - (height - 4) * value / peak).toFixed(1)}`;
				path += time - before > 1.5 * step ? `M${place}h0` : `L${place}`; // h0 draws a lone point.
			}
			before = value === null ? -Infinity : time;
		}
		return path;
	}

	#timeAt({ clientX }) {
		const box = this.#svg.getBoundingClientRect();
		return this.#start + this.#span * (clientX - box.left) / box.width;
	}

	// pointAt returns the highest point near the pointer, because a spike is too thin to hit.
	#pointAt(event) {
		const time = this.#timeAt(event);
		return highest(this.#points.filter((point) => Math.abs(point.time - time) <= Math.max(this.#span / 80, point.step / 2)));
	}

	#point(event) {
		this.#pointer = event;
		const point = event ? this.#pointAt(event) : this.#points.at(-1);
		const when = event ? `at ${minuteClock(new Date(point?.time ?? this.#timeAt(event)))}` : "now";
		setChildren(this.#value, element("strong", {}, (point?.value ?? null) === null ? "–" : this.#format(point.value)), ` ${when}`);
		this.#cursor.setAttribute("d", event && point ? `M${this.#x(point.time)} 0V${height}` : "");
	}
}

// highest returns the last of the points with the greatest value, or null.
const highest = (points) => points.reduce((best, point) => point.value !== null && point.value >= (best?.value ?? 0) ? point : best, null);

function svg(name, attributes) {
	const node = document.createElementNS("http://www.w3.org/2000/svg", name);
	for (const [attribute, value] of Object.entries(attributes)) {
		node.setAttribute(attribute, value);
	}
	return node;
}
