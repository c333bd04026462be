import { find } from "./dom.js";
import { element, keyText } from "./format.js";
import { setChildren } from "./update.js";

const line = find("#operator");

/**
 * showOperator shows the operator's rights. An administrator has no operator entry, and a visitor without a login
 * has no name.
 * @param {api.Operator} [operator]
 */
export function showOperator(operator) {
	if (!operator) {
		line.replaceChildren();
		return;
	}
	const { name, allow, deny } = operator;
	const seen = [...allow.look, ...allow.force_release.filter((key) => !allow.look.some((other) => includes(other, key)))];
	const who = name ? ["Signed in as ", element("b", {}, name)] : ["Not signed in"];
	setChildren(line, ...who, " · can see ", ...keyList(seen, deny.look), " · can force-release ", ...keyList(allow.force_release, deny.force_release));
}

/**
 * includes reports whether one key pattern covers another.
 * @param {string} rule
 * @param {string} other
 */
const includes = (rule, other) => rule === other || (rule.endsWith("*") && other.startsWith(rule.slice(0, -1)));

/**
 * @param {string[]} allowed
 * @param {string[]} denied
 */
function keyList(allowed, denied) {
	if (!allowed.length) {
		return ["nothing"];
	}
	/** @param {string[]} keys */
	const list = (keys) => keys.flatMap((key, index) => [index ? ", " : "", element("span", { className: "key" }, ...keyText(key))]);
	return [...allowed.includes("*") ? ["everything"] : list(allowed), ...denied.length ? [" but not ", ...list(denied)] : []];
}
