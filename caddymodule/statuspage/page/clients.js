import { element, visible } from "./format.js";

// client renders a holder, a waiter or a denied client. Its name is its identity, or else its
// address. withID adds the ID that the client chose.
export function client({ identity, address, client: id }, { withID = false } = {}) {
	return [
		...identity ? [element("b", {}, ...visible(identity)), " "] : [],
		element("span", { className: "address" }, ...visible(address)),
		...withID && id ? [" · ", element("span", { className: "client" }, ...visible(id))] : [],
	];
}

// heldBy renders the holder of a lock, or of the lock in an event. It takes the options of client.
export const heldBy = (lock, options) => lock.holder ? client(lock.holder, options) : ["none"];
