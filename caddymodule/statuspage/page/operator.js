import { element, visible } from "./format.js";
import { setChildren } from "./update.js";

const line = document.querySelector("#operator");

// showOperator shows the operator's rights. An administrator has no operator entry.
export function showOperator(operator) {
	if (!operator) {
		line.replaceChildren();
		return;
	}
	const { name, allow, deny } = operator;
	const seen = [...allow.look, ...allow.force_release.filter((key) => !allow.look.some((other) => includes(other, key)))];
	setChildren(line, "Signed in as ", element("b", {}, name), " · can see ", ...keyList(seen, deny.look), " · can force-release ", ...keyList(allow.force_release, deny.force_release));
}

// includes reports whether one key pattern covers another.
const includes = (rule, other) => rule === other || rule.endsWith("*") && other.startsWith(rule.slice(0, -1));

function keyList(allowed, denied) {
	if (!allowed.length) {
		return ["nothing"];
	}
	const list = (keys) => keys.flatMap((key, index) => [index ? ", " : "", element("span", { className: "key" }, ...visible(key))]);
	return [...allowed.includes("*") ? ["everything"] : list(allowed), ...denied.length ? [" but not ", ...list(denied)] : []];
}
