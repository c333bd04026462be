import { badge, duration, element, prose, visible } from "./format.js";

const inside = "inside Caddy";

/**
 * nameText quotes the name that a client chose, so that it cannot pass for an identity.
 * @param {string} name
 */
const nameText = (name) => `“${name.replace("@", " on ")}”`;

/**
 * client renders a holder, a waiter or a denied client: its identity in bold, and its own name or
 * else its address. inFull adds the address to a name, or the client's ID to an address. A client within
 * the server's process has no address.
 * @param {api.Owner} owner
 */
export function client({ identity, address, client: id, client_name: name }, { inFull = false } = {}) {
	const isInside = address === "memory";
	const extra = inFull && !isInside && (name ? address : id);
	return [
		...identity ? [element("b", { title: "Authenticated identity" }, ...visible(identity)), " "] : [],
		name
			? element("span", { className: "name", title: `Chosen by the client ${isInside ? inside : `at ${address}`}, not verified` }, ...visible(nameText(name)))
			: element("span", { className: "address" }, ...visible(isInside ? inside : address)),
		...extra ? [" · ", element("span", { className: "client" }, ...visible(extra))] : [],
	];
}

/**
 * noteOf renders the note of a holder or a waiter on a line of its own, if it has one.
 * @param {api.Owner} [owner]
 */
export function noteOf(owner) {
	const note = owner?.note;
	return note ? [element("small", { className: "aside reason", title: "The client's own note" }, "Note: ", prose(note))] : [];
}

/**
 * absenceOf says on a line of its own for how long a holder has been disconnected. That is no warning, because
 * a reservation has no connection either. Of several holders it describes the newest.
 * @param {Partial<api.Hold> & Pick<api.Lock, "holders">} lock
 * @param {string} [more] continues the line
 */
export function absenceOf({ disconnected, holders = 1 }, more = "") {
	if (!disconnected) {
		return [];
	}
	const length = `${disconnected.is_least ? "at least " : ""}${duration(disconnected.for)}`;
	return [element("small", { className: "aside" }, element("b", {}, holders > 1 ? "newest disconnected" : "disconnected"), ` for ${length}${more}`)];
}

/** @param {api.Sharing} sharing */
export const isShared = ({ kind = "exclusive" }) => kind !== "exclusive";

/** @param {api.Lock | null} lock */
export const hasSeveralHolders = (lock) => (lock?.holders ?? 0) > 1;

/**
 * kindBadge renders the kind of a lock or a waiter, after a space. For a whole key, inUse is the
 * number of its holders.
 * @param {api.Sharing} sharing
 */
export function kindBadge({ kind = "exclusive", max_holders: limit }, inUse = 0) {
	if (!limit) {
		return badge(kind);
	}
	const places = limit.toLocaleString("en");
	return inUse ? badge(`${inUse.toLocaleString("en")} of ${places} in use`, inUse >= limit ? "warning" : "") : badge(`limit ${places}`);
}

/**
 * heldBy renders the holder of a lock, or of the lock in an event. Of several holders it names the
 * newest. It takes the options of client.
 * @param {Partial<api.Hold> & Pick<api.Lock, "holders">} lock
 * @param {{inFull?: boolean}} [options]
 */
export function heldBy(lock, options) {
	if (!lock.holder) {
		return ["none"];
	}
	const others = (lock.holders ?? 1) - 1;
	return [
		...client(lock.holder, options),
		others ? ` and ${others.toLocaleString("en")}\u00a0more` : "",
		...isShared(lock) ? kindBadge(lock, lock.holders) : [],
		...lock.finished ? badge(others ? "newest finished" : "finished") : [],
	];
}
