import { element, minuteClock } from "./format.js";

// A running program keeps renewing a lease of up to this many seconds, so its end says nothing.
const shortLease = 60;
// The lease of --until 17:00 ends a moment before or after that. This is the allowance, in seconds.
const slack = 2;

/**
 * isReserved reports whether one holder keeps a key with a long lease.
 * @param {api.Lock} lock
 */
export const isReserved = ({ lease = 0, holders = 1, finished }) => lease > shortLease && holders === 1 && !finished;

/**
 * reservedUntil renders the end of a reservation on a line of its own, with the day unless that is today.
 * @param {api.Lock} lock
 */
export function reservedUntil(lock) {
	if (!isReserved(lock)) {
		return [];
	}
	const { granted_at: granted = "", held_for: held = 0, lease_left: left = 0 } = lock;
	const exact = Date.parse(granted) + 1000 * (held + left);
	// --until monday ends at 23:59:59, so the allowance must not reach into the next day.
	const endOfDay = new Date(exact).setHours(23, 59, 59);
	const end = new Date(Math.min(exact + 1000 * slack, endOfDay));
	const isToday = end.toDateString() === new Date().toDateString();
	const day = isToday ? "" : `${end.toLocaleDateString("en-GB", { weekday: "short" })} ${end.toLocaleDateString("en-CA")} `;
	return [element("small", { className: "aside" }, "Until ", element("b", {}, day + minuteClock(end)), ", unless renewed")];
}
