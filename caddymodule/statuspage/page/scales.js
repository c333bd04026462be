import { duration, minuteClock, number } from "./format.js";

// Round values for the axes of plots and timelines.

/**
 * @typedef {object} Unit
 * @property {(value: number) => string} format writes a measured value
 * @property {(value: number) => string} label writes a round value, in less room
 * @property {(peak: number) => number} top returns the end of a scale that fits peak, and whose half is round too
 */

// The distances between ticks, in seconds.
const timeSteps = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, 86400];

/** @param {number} least */
const timeStep = (least) => timeSteps.find((step) => step >= least) ?? Math.ceil(least / 86400) * 86400;

/** @param {number} least */
function decimalStep(least) {
	const power = 10 ** Math.floor(Math.log10(least));
	return [1, 2, 3, 5].map((factor) => factor * power).find((step) => step >= least) ?? 10 * power;
}

/** @type {Unit} */
export const amounts = {
	format: number,
	label: (value) => value.toLocaleString("en", { notation: "compact" }),
	top: (peak) => 2 * decimalStep(Math.max(peak / 2, 1)),
};

/** @type {Unit} */
export const seconds = {
	format: duration,
	label: (value) => duration(value).replace(".0", ""),
	top: (peak) => 2 * (peak > 1 ? timeStep(peak / 2) : decimalStep(Math.max(peak / 2, 0.005))),
};

/**
 * timeTicks returns round local times for an axis. A tick at midnight shows the date.
 * @param {number} start in milliseconds
 * @param {number} end
 * @param {number} room how many labels fit
 * @returns {{time: number, text: string}[]}
 */
export function timeTicks(start, end, room) {
	const least = (end - start) / Math.max(room, 2);
	const step = 1000 * timeStep(least / 1000);
	const offset = new Date(start).getTimezoneOffset() * 60000;
	const margin = least / 3;

	const ticks = [];
	for (let time = Math.ceil((start + margin - offset) / step) * step + offset; time <= end - margin; time += step) {
		ticks.push({ time, text: tickText(new Date(time), step) });
	}
	return ticks;
}

/**
 * @param {Date} moment
 * @param {number} step
 */
function tickText(moment, step) {
	if (step >= 86400000 || moment.getHours() + moment.getMinutes() + moment.getSeconds() === 0) {
		return moment.toLocaleDateString("en-GB", { day: "numeric", month: "short" });
	}
	return step < 60000 ? moment.toLocaleTimeString("en-GB") : minuteClock(moment);
}
