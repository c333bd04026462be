import { unknownSpans } from "./coverage.js";
import { find } from "./dom.js";
import { badge, duration, element, levelOf, serverNow, timestamp } from "./format.js";
import { keyLink } from "./links.js";
import { isAcquire } from "./records.js";
import { showRows } from "./rows.js";
import { encodeKey } from "./server.js";
import { setChildren } from "./update.js";

// The keys that the option "monitor" names, with their last runs.

// A node starts to monitor a key shortly before its history begins. This is the allowance for that,
// in milliseconds.
const startTime = 1000;

const section = find("#jobs");
const tally = find("#tabs [href='#jobs'] span");

/** @type {api.MonitoredKey[]} */
let jobs = [];

/** @param {string} time */
function ago(time) {
	const age = duration(Math.max(serverNow() - Date.parse(time), 0) / 1000);
	return [`${age} ago `, element("small", {}, timestamp(new Date(time)))];
}

/**
 * showJobs renders the monitored keys of a status, those with a problem first.
 * @param {api.MonitoredKey[]} monitored
 * @param {boolean} isOwnCopy reports whether later runs may be missing
 */
export function showJobs(monitored, isOwnCopy) {
	const troubled = monitored.filter((job) => job.severity);
	jobs = [...troubled, ...monitored.filter((job) => !job.severity)];
	showRows(find("tbody", section), jobs, encodeKey, (job) => [
		keyLink(job),
		job.state === "not known" ? badge(job.state) : stateCell(job),
		job.last_grant ? ago(job.last_grant) : ["none since ", timestamp(new Date(job.since))],
		lastSuccess(job),
		job.interval ? `within ${duration(job.interval)}` : "no interval set",
	]);
	find(".empty", section).hidden = jobs.length > 0 || isOwnCopy;
	setChildren(find(".incomplete", section), isOwnCopy ? "This list may lack jobs and runs. It is this node's own copy, because no active node answered." : "");

	tally.dataset.level = troubled.some((job) => job.severity === "critical") ? "bad" : "warning";
	setChildren(tally, ...troubled.length ? [String(troubled.length), element("span", { className: "spoken" }, " with problems")] : []);
}

/** @param {api.MonitoredKey} job */
const stateCell = (job) => [
	...badge(job.state, job.severity || job.result === "ok" ? levelOf(job.severity) : ""), " ", element("small", {}, outcomeText(job)),
];

/**
 * outcomeText says what the state of a job leaves out.
 * @param {api.MonitoredKey} job
 */
function outcomeText(job) {
	if (job.exit_code) {
		return `exit code ${job.exit_code}`;
	}
	if (job.result === "expired") {
		return "its lease expired";
	}
	return job.last_grant && !job.result ? "no result reported" : "";
}

/** @param {api.MonitoredKey} job */
function lastSuccess(job) {
	if (job.last_success) {
		return ago(job.last_success);
	}
	return element("span", { className: "size" }, job.failing || !job.last_grant ? "none" : "not reported");
}

/**
 * jobNote says that a key's job fails or is overdue. It is empty for any other key.
 * @param {string} encodedKey
 * @param {api.Detail | null | undefined} lock
 * @param {api.History} past
 */
export function jobNote(encodedKey, lock, past) {
	const job = jobs.find((other) => encodeKey(other) === encodedKey);
	if (!job || lock === undefined) {
		return [];
	}
	return [...job.last_failure ? failureNote(job, job.last_failure) : [], ...job.overdue ? overdueNote(job, lock, past) : []];
}

/**
 * @param {api.MonitoredKey} job
 * @param {string} time
 */
const failureNote = (job, time) => [
	"This job's last run failed at ", timestamp(new Date(time)), outcomeText(job) ? `: ${outcomeText(job)}. ` : ". ",
	...job.last_success ? ["It last succeeded at ", timestamp(new Date(job.last_success)), ". "] : ["No success is known. "],
];

/**
 * @param {api.MonitoredKey} job
 * @param {api.Detail | null} lock
 * @param {api.History} past
 */
function overdueNote(job, lock, past) {
	const last = new Date(job.last_grant ?? job.since);
	return [`This job is overdue. It should run within ${duration(job.interval ?? 0)}, and has not started since `, timestamp(last), ". ", cause(last.getTime(), lock, past)];
}

/**
 * cause tells why a job is overdue, as far as its key's present state and its history show.
 * @param {number} last
 * @param {api.Detail | null} lock
 * @param {api.History} past
 */
function cause(last, lock, past) {
	if (lock?.holder) {
		return lock.finished ? "The last run's at-least time still keeps the key." : "The last holder still has the key, so no new run can start.";
	}
	if (past.records.some((record) => isAcquire(record) && Date.parse(record.until) > last)) {
		return "Clients have tried since then, but the key was held.";
	}
	if (unknownSpans(past).some(([, until]) => until - last > startTime)) {
		return "The history lacks part of that time, so it cannot tell why.";
	}
	if (past.outages?.some(({ until }) => Date.parse(until) > last)) {
		return "No node could grant locks for part of that time. If the job was not due then, check the job's scheduler and machines.";
	}
	return "The key is free and no attempt is recorded since then, so check the job's scheduler and machines.";
}
