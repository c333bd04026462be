import { client, heldBy, noteOf } from "./clients.js";
import { find, findAll } from "./dom.js";
import { clock, count, duration, element, roleText, timestamp, visible } from "./format.js";
import { keyLink } from "./links.js";
import { addressOf } from "./server.js";
import { keepFocus, setChildren } from "./update.js";

// The list of recent events. It shows only notable ones, because a busy server grants too many
// locks to read.

const maxEvents = 50;
// The delay before reconnecting, in milliseconds.
const pause = 3000;

const section = find("#events");
const list = find("ol", section);
const gap = find(".gap", section);

/** @type {Record<string, (event: api.LockEvent) => Child[]>} */
const sentences = {
	expired: (event) => ["The lease of ", keyLink(event), ` expired while ${count(event.waiters, "client")} waited. It was held for ${duration(event.for)} by `, ...heldBy(event),
		...event.by ? [". Its lease was shortened by ", ...client(event.by)] : []],
	forced: (event) => [keyLink(event), " was force-released from ", ...heldBy(event), ` after ${duration(event.for)}`, ...event.forced_by ? [" by ", ...visible(event.forced_by)] : []],
	conflict: (event) => [keyLink(event), " had two holders, because two nodes could not reach each other. The lock of ", ...heldBy(event.lost ?? {}, { inFull: true }), " is void",
		...event.holder.address ? ["; the lock of ", ...heldBy(event, { inFull: true }), " was kept"] : []],
};

/**
 * @param {string} kind
 * @param {api.Event} event
 */
function sentenceOf(kind, event) {
	if (event.holder) {
		return [...sentences[kind](event), ...noteOf(event.holder)];
	}
	const active = event.active ? `; ${event.active} is active` : "; no active node is known";
	return [`This node is ${roleText(event.role ?? "")}`, event.role === "standby" ? active : ""];
}

/** @type {EventSource | null} */
let stream = null;
let timer = 0;
let interrupted = () => {};

function open() {
	clearTimeout(timer);
	if (stream || document.hidden) {
		return;
	}
	stream = new EventSource(addressOf("events?kinds=notable"));
	stream.addEventListener("open", () => {
		gap.textContent = "";
		showEmpty();
	});
	stream.addEventListener("error", () => {
		if (!gap.textContent) {
			gap.append("Event stream disconnected since ", timestamp(new Date()), ".");
		}
		close();
		timer = setTimeout(open, pause);
		interrupted();
	});
	for (const kind of [...Object.keys(sentences), "role"]) {
		stream.addEventListener(kind, (message) => add(kind, message.lastEventId, JSON.parse(message.data)));
	}
}

function close() {
	stream?.close();
	stream = null;
}

/**
 * add prepends an event. It skips duplicates, because every stream replays the recent events.
 * @param {string} kind
 * @param {string} id
 * @param {api.Event} event
 */
function add(kind, id, event) {
	const name = `${id} ${event.time}`;
	if (findAll(HTMLElement, "li", list).some((item) => item.dataset.name === name)) {
		return;
	}
	const item = element("li", { className: kind }, timestamp(new Date(event.time)), " ", element("span", {}, ...sentenceOf(kind, event)));
	item.dataset.name = name;
	list.prepend(item);
	while (list.children.length > maxEvents) {
		keepFocus(() => list.lastChild?.remove());
	}
	showEmpty();
}

// updateDates adds the date to the times that were rendered before midnight.
export function updateDates() {
	for (const time of document.querySelectorAll("time")) {
		setChildren(time, clock(new Date(time.dateTime)));
	}
}

function showEmpty() {
	find(".empty", section).textContent = list.children.length ? "" :
		"No events yet. This list shows leases that expire while clients wait, force-releases, keys that had two holders, and role changes.";
}

/**
 * watchEvents keeps a stream open while the page is visible. It calls onInterrupted when the stream
 * breaks, which is the earliest sign that the server is down.
 * @param {() => void} onInterrupted
 */
export function watchEvents(onInterrupted) {
	interrupted = onInterrupted;
	document.addEventListener("visibilitychange", () => document.hidden ? close() : open());
	open();
}
