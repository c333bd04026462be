import { find } from "./dom.js";
import { count, element, number, timestamp, visible } from "./format.js";
import { showRows } from "./rows.js";

/**
 * showReachedLimits lists the limits that have rejected something in the last hour.
 * @param {api.ReachedLimit[]} limits
 */
export function showReachedLimits(limits) {
	find("#reached").hidden = limits.length === 0;
	showRows(find("#reached tbody"), limits, ({ limit }) => limit, ({ limit, refused, last, advice }) => [
		element("b", {}, limit), refused.toLocaleString("en"), timestamp(new Date(last)), visible(advice),
	]);
}

const resources = /** @type {const} */ (["keys", "waiters", "connections"]);

/** @type {Lookup} */
const bounds = { limit: "server limit", quota: "quota", share: "fair share" };

/**
 * showNearLimits lists the identities that are close to a limit.
 * @param {api.Usage[]} usages
 */
export function showNearLimits(usages) {
	const near = usages.flatMap((usage) => resources
		.map((what) => ({ identity: usage.identity, what, ...usage[what] })).filter((allowance) => allowance.near));
	find("#near").hidden = near.length === 0;
	showRows(find("#near tbody"), near, ({ identity, what }) => `${what} ${identity}`, (allowance) => [
		allowance.identity ? element("b", {}, ...visible(allowance.identity)) : "anonymous clients",
		`${number(allowance.used)} of ${count(allowance.limit, allowance.what.slice(0, -1))}`,
		bounds[allowance.bound] ?? allowance.bound,
		number(allowance.refused),
	]);
}
