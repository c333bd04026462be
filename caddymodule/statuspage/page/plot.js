import { element } from "./format.js";

// The minimum and maximum time span of a plot, and the gap that breaks its line, in milliseconds.
const shortestSpan = 30 * 1000;
const longestSpan = 5 * 60 * 1000;
const longestStep = 15 * 1000;

const width = 300, height = 48;

// Plot is a sparkline of the last few minutes, labelled with its latest and peak values.
export class Plot {
	#points = [];
	#format;
	#value = element("strong", {}, "–");
	#peak = element("span", { className: "peak" });
	#start = element("span", { className: "axis" });
	#svg = svg("svg", { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", "aria-hidden": "true" });
	#line = svg("path", { class: "line" });
	#figure;

	// format converts a value to text.
	constructor(parent, title, format) {
		this.#format = format;
		this.#svg.append(svg("path", { class: "baseline", d: `M0 ${height - 1}H${width}` }), this.#line);
		this.#figure = element("figure", {}, element("figcaption", {}, title), this.#value, this.#svg, this.#start, this.#peak);
		parent.append(this.#figure);
	}

	// show shows or hides the plot.
	show(visible) {
		this.#figure.hidden = !visible;
	}

	// add appends a point. A null value leaves a gap.
	add(time, value) {
		this.#points.push({ time, value });
		while (this.#points[0].time < time - longestSpan) {
			this.#points.shift();
		}
		const span = Math.max(time - this.#points[0].time, shortestSpan);
		const values = this.#points.map((point) => point.value).filter((known) => known !== null);
		const peak = Math.max(...values, 0);
		this.#value.textContent = value === null ? "–" : this.#format(value);
		this.#peak.textContent = values.length > 1 ? `peak ${this.#format(peak)}` : "";
		this.#start.textContent = span < 60000 ? `${Math.round(span / 1000)} s ago` : `${Math.round(span / 60000)} min ago`;
		this.#line.setAttribute("d", this.#path(time, span, peak || 1));
	}

	#path(now, span, peak) {
		let path = "", before = -Infinity;
		for (const { time, value } of this.#points) {
			if (value === null) {
				before = -Infinity;
				continue;
			}
			const x = width * (1 - (now - time) / span);
			const y = height - 2 - (height - 4) * value / peak;
			path += `${time - before > longestStep ? "M" : "L"}${x.toFixed(1)} ${y.toFixed(1)}`;
			before = time;
		}
		return path;
	}
}

function svg(name, attributes) {
	const node = document.createElementNS("http://www.w3.org/2000/svg", name);
	for (const [attribute, value] of Object.entries(attributes)) {
		node.setAttribute(attribute, value);
	}
	return node;
}
