import { find, within } from "./dom.js";
import { count, element, levelOf, visible } from "./format.js";
import { keyLink } from "./links.js";
import { phrase } from "./phrases.js";
import { showItems } from "./rows.js";
import { encodeKey } from "./server.js";
import { setChildren } from "./update.js";

// The answer to "is it healthy?". The server finds the problems, and the page only arranges them.

// Further rows would push the waiters off a phone's first screen. Critical ones are shown anyway.
const maxRows = 3;

const marks = { good: "✓", warning: "!", bad: "✕" };

const section = find("#verdict");
const at = within(section);
const toggle = at("button");
const light = find("#light");

/**
 * showHealth renders the problems of a status. A job's problems do not count against the cluster, and come
 * between its warnings and its infos. A delayed status is never called healthy.
 * @param {api.Status} status
 * @param {boolean} isDelayed
 */
export function showHealth({ problems: all, active, peers, monitored }, isDelayed) {
	const ofCluster = all.filter(({ job }) => !job);
	const problems = [
		...ofCluster.filter(({ severity }) => severity !== "info"),
		...all.filter(({ job }) => job),
		...ofCluster.filter(({ severity }) => severity === "info"),
	];
	const critical = total(ofCluster.filter(({ severity }) => severity === "critical"));
	const warnings = total(ofCluster.filter(({ severity }) => severity === "warning"));
	const troubled = (monitored ?? []).filter(({ severity }) => severity).length;
	const jobs = troubled && `${count(troubled, "job")} ${troubled === 1 ? "needs" : "need"} attention`;
	if (critical + warnings === 0 && !isDelayed) {
		const note = peers.length ? active && `${active} is active.` : "This node is active. It has no peers, so there is no failover.";
		showVerdict({ level: "good", headline: jobs ? `Healthy, but ${jobs}` : "Healthy", note, problems });
		return;
	}

	const counts = [isDelayed && "Delayed", critical && count(critical, "critical problem"), warnings && count(warnings, "warning"), jobs];
	const note = isDelayed ? "The server or the network is slow, so the data below may be out of date." : "";
	showVerdict({ level: critical ? "bad" : "warning", headline: counts.filter(Boolean).join(", "), note, problems });
}

/** @param {api.Problem[]} problems */
const total = (problems) => problems.reduce((sum, { more = 0 }) => sum + 1 + more, 0);

/**
 * showVerdict renders the banner, and repeats its headline in the page's header and title.
 * @param {{level: "good" | "warning" | "bad", headline: string, note?: string, problems?: api.Problem[]}} verdict
 */
export function showVerdict({ level, headline, note = "", problems = [] }) {
	section.dataset.level = level;
	setChildren(at(".mark"), marks[level]);
	setChildren(at("h2"), headline);
	setChildren(at(".headline p"), ...visible(note));
	showProblems(problems);

	light.dataset.level = level;
	setChildren(light, headline);
	document.title = `${marks[level]} ${headline} · Locks`;
}

/** @param {api.Problem} problem */
const kindOf = ({ severity, code }) => `${severity} ${code}`;

/**
 * showProblems gives each kind of problem one row.
 * @param {api.Problem[]} problems
 */
function showProblems(problems) {
	const kinds = [...new Set(problems.map(kindOf))];
	showItems(at("ul"), kinds, String, newRow, (row, kind) => {
		fillRow(row, problems.filter((problem) => kindOf(problem) === kind));
		row.classList.toggle("extra", kinds.indexOf(kind) >= maxRows && row.dataset.level !== "bad");
	});

	const extra = section.querySelectorAll(".extra").length;
	toggle.hidden = extra === 0;
	setChildren(find("span", toggle), `Show ${extra} more`);
}

const newRow = () => element("li", {},
	element("details", {}, element("summary", {}), element("div", {})),
	element("p", { className: "concerned" }));

/**
 * @param {HTMLElement} row
 * @param {api.Problem[]} alike
 */
function fillRow(row, alike) {
	const [first] = alike;
	const repeats = total(alike) - 1;
	row.dataset.level = levelOf(first.severity);
	setChildren(find("summary", row),
		element("span", { className: "severity" }, first.job ? "job" : first.severity), " ",
		element("span", {}, ...phrase(first.summary), repeats ? element("span", { className: "size" }, ` +\u00a0${repeats}\u00a0similar`) : null));

	const advice = new Set(alike.map((problem) => problem.advice).filter(Boolean));
	setChildren(find("div", row),
		...alike.flatMap(({ summary, detail }, index) => [
			index ? element("p", {}, ...phrase(summary)) : null,
			...detail ? detail.split("\n").map((line) => element("samp", {}, ...phrase(line.trim()))) : [],
		]),
		...Array.from(advice, (text) => element("p", {}, element("b", {}, "What to do: "), ...visible(text))),
		element("p", { className: "size" }, "The manual's troubleshooting page has this as ", element("code", {}, first.code), "."));

	const keys = new Map(alike.flatMap((problem) => problem.keys ?? []).map((key) => [encodeKey(key), key]));
	setChildren(find(".concerned", row), ...Array.from(keys.values(), (key) => keyLink(key)));
}

toggle.addEventListener("click", () => {
	toggle.ariaExpanded = String(toggle.ariaExpanded !== "true");
});
