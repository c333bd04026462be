import { badge, duration, serverNow, timestamp } from "./format.js";
import { keyLink } from "./links.js";
import { isAcquire } from "./records.js";
import { showRows } from "./rows.js";
import { encodeKey } from "./server.js";

// The keys that the option "monitor" names, with their last grants.

const section = document.querySelector("#jobs");

let jobs = [];

const age = (time) => duration(Math.max(serverNow() - Date.parse(time), 0) / 1000);

// showJobs renders the monitored keys of a status, the overdue ones first.
export function showJobs(monitored) {
	jobs = monitored.toSorted((a, b) => Boolean(b.overdue) - Boolean(a.overdue));
	section.hidden = jobs.length === 0;
	showRows(section.querySelector("tbody"), jobs, encodeKey, (job) => [
		keyLink(job),
		job.overdue ? badge("overdue", "bad") : !job.last_grant ? badge("no run yet") : job.interval ? badge("on time", "good") : badge("ran"),
		job.last_grant ? [timestamp(new Date(job.last_grant)), `, ${age(job.last_grant)} ago`] : ["none since ", timestamp(new Date(job.since))],
		job.interval ? `within ${duration(job.interval)}` : "no interval set",
	]);
}

// overdueNote tells why a key's job is overdue, as far as its present state and its history show.
// It is empty for any other key.
export function overdueNote(encodedKey, lock, past) {
	const job = jobs.find((other) => other.overdue && encodeKey(other) === encodedKey);
	if (!job || !lock) {
		return [];
	}
	const last = new Date(job.last_grant ?? job.since);
	return [`This job is overdue. It should run within ${duration(job.interval)}, and has not started since `, timestamp(last), ". ", cause(last, lock, past)];
}

function cause(last, lock, { records, known_since: knownSince }) {
	if (lock.holder) {
		return lock.finished ? "The last run's at-least time still keeps the key." : "The last holder still has the key, so no new run can start.";
	}
	if (records.some((record) => isAcquire(record) && Date.parse(record.until) > last)) {
		return "Clients have tried since then, but the key was held.";
	}
	return knownSince ? "The key is free and this node has recorded no attempt since then, so check the job's scheduler and machines." : "";
}
