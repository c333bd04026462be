import { badge, element, visible } from "./format.js";

// nameText quotes the name that a client chose, so that it cannot pass for an identity.
const nameText = (name) => `“${name.replace("@", " on ")}”`;

// client renders a holder, a waiter or a denied client: its identity in bold, and its own name or
// else its address. inFull adds the address to a name, or the client's ID to an address.
export function client({ identity, address, client: id, client_name: name }, { inFull = false } = {}) {
	const extra = inFull && (name ? address : id);
	return [
		...identity ? [element("b", { title: "Authenticated identity" }, ...visible(identity)), " "] : [],
		name
			? element("span", { className: "name", title: `Chosen by the client at ${address}, not verified` }, ...visible(nameText(name)))
			: element("span", { className: "address" }, ...visible(address)),
		...extra ? [" · ", element("span", { className: "client" }, ...visible(extra))] : [],
	];
}

export const isShared = ({ kind = "exclusive" }) => kind !== "exclusive";

// kindBadge renders the kind of a lock or a waiter, after a space. Only a whole key has a number
// of holders.
export function kindBadge({ kind, max_holders: limit, holders }) {
	if (!limit) {
		return badge(kind);
	}
	const places = limit.toLocaleString("en");
	return holders ? badge(`${holders.toLocaleString("en")} of ${places} in use`, holders >= limit ? "warning" : "") : badge(`limit ${places}`);
}

// heldBy renders the holder of a lock, or of the lock in an event. Of several holders it names the
// newest. It takes the options of client.
export function heldBy(lock, options) {
	if (!lock.holder) {
		return ["none"];
	}
	return [
		...client(lock.holder, options),
		lock.holders > 1 ? ` and ${(lock.holders - 1).toLocaleString("en")}\u00a0more` : "",
		...isShared(lock) ? kindBadge(lock) : [],
		...lock.finished ? badge(lock.holders > 1 ? "newest finished" : "finished", "good") : [],
	];
}
