import { count } from "./format.js";
import { encodeKey } from "./server.js";

// What the banner says about the clients: possible deadlocks, overdue jobs and reached limits.

// How many keys a note names.
const maxKeys = 6;

// addTroubles adds the clients' troubles to a verdict on the cluster. They make up the
// headline, unless the cluster itself is in a bad state.
export function addTroubles(verdict, status) {
	const troubles = [deadlocks(status), overdueJobs(status), reachedLimits(status)].filter(Boolean);
	if (!troubles.length) {
		return verdict;
	}
	const notes = troubles.flatMap((trouble) => trouble.notes);
	if (verdict.level === "bad") {
		return { ...verdict, notes: [...verdict.notes, ...notes] };
	}
	// An unreachable node stays in the headline. That a node is active becomes a note.
	const isRoutine = verdict.headline.endsWith(" is active");
	return {
		level: "warning",
		headline: [...isRoutine ? [] : [verdict], ...troubles].map(({ headline }) => headline).join(" · "),
		notes: [...notes, ...isRoutine ? [{ text: `${verdict.headline}.` }] : [], ...verdict.notes],
	};
}

function keysNote(text, all) {
	const keys = [...new Map(all.map((key) => [encodeKey(key), key])).values()];
	return { text: keys.length > maxKeys ? `${text} ${count(keys.length, "key")}, such as` : text, keys: keys.slice(0, maxKeys) };
}

function deadlocks({ deadlocks: circles }) {
	return circles?.length && {
		headline: circles.length === 1 ? "Possible deadlock" : `${circles.length} possible deadlocks`,
		notes: [keysNote("Clients wait for each other on", circles.flatMap(({ waits }) => waits))],
	};
}

function overdueJobs({ monitored }) {
	const overdue = monitored?.filter((job) => job.overdue);
	return overdue?.length && {
		headline: `${count(overdue.length, "job")} did not run`,
		notes: [keysNote("Overdue:", overdue)],
	};
}

// The note leaves the counts to the table of limits, because screen readers announce every change.
function reachedLimits({ limits_reached: limits }) {
	return limits?.length && {
		headline: limits.length === 1 ? "Limit reached" : `${limits.length} limits reached`,
		notes: [{ text: `Reached in the last hour: ${limits.map(({ limit }) => limit).join(", ")}.` }],
	};
}
