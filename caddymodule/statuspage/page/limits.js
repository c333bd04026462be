import { count, element, number, timestamp, visible } from "./format.js";
import { showRows } from "./rows.js";

const at = (selector) => document.querySelector(selector);

// showReachedLimits lists the limits that have rejected something in the last hour.
export function showReachedLimits(limits) {
	at("#reached").hidden = limits.length === 0;
	showRows(at("#reached tbody"), limits, ({ limit }) => limit, ({ limit, refused, last, advice }) => [
		element("b", {}, limit), refused.toLocaleString("en"), timestamp(new Date(last)), visible(advice),
	]);
}

const bounds = { limit: "server limit", quota: "quota", share: "fair share" };

// showNearLimits lists the identities that are close to a limit.
export function showNearLimits(usages) {
	const near = usages.flatMap((usage) => ["keys", "waiters", "connections"]
		.map((what) => ({ identity: usage.identity, what, ...usage[what] })).filter((allowance) => allowance.near));
	at("#near").hidden = near.length === 0;
	showRows(at("#near tbody"), near, ({ identity, what }) => `${what} ${identity}`, (allowance) => [
		allowance.identity ? element("b", {}, ...visible(allowance.identity)) : "anonymous clients",
		`${number(allowance.used)} of ${count(allowance.limit, allowance.what.slice(0, -1))}`,
		bounds[allowance.bound] ?? allowance.bound,
		number(allowance.refused),
	]);
}
