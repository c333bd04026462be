import { find, findAs, within } from "./dom.js";
import { failureOf } from "./server.js";

// The question in a key's dialog before a force-release or the removal of a waiter.

/**
 * @typedef {object} Action
 * @property {string} label the text of the button that confirms
 * @property {Child[]} question
 * @property {Child[]} consequence
 * @property {() => Promise<Child[]>} perform sends the request, and describes its outcome
 * @property {(lock: api.Detail | null) => boolean} applies reports whether its target is still there
 * @property {string} goneText what to say if it is not
 */

const at = within(find("#key"));
const confirm = findAs(HTMLButtonElement, "#key button[name=confirm]");
const cancel = at("button[name=cancel]");

/**
 * pending awaits the operator's confirmation. Its target stays the same while the key changes hands.
 * @type {Action | null}
 */
let pending = null;
/** @type {(hasOutcome: boolean) => void} */
let onEnd = () => {};

export const isPrompting = () => pending !== null;

/**
 * watchPrompt calls a listener whenever a prompt has ended.
 * @param {typeof onEnd} listener
 */
export function watchPrompt(listener) {
	onEnd = listener;
}

/**
 * startPrompt asks the operator, unless a request is under way.
 * @param {Action} action
 */
export function startPrompt(action) {
	if (confirm.disabled) {
		return;
	}
	pending = action;
	confirm.textContent = action.label;
	at("#confirm-question").replaceChildren(...action.question);
	at(".consequence").replaceChildren(...action.consequence);
	at(".outcome").replaceChildren();
	at(".confirm").hidden = false;
	cancel.focus();
}

/**
 * cancelPrompt withdraws the question, unless its request is under way.
 * @param {Child[]} reason
 */
export function cancelPrompt(...reason) {
	if (pending && !confirm.disabled) {
		endPrompt(reason);
	}
}

/**
 * reviewPrompt withdraws a question whose target has gone.
 * @param {api.Detail | null} lock
 */
export function reviewPrompt(lock) {
	if (pending && !pending.applies(lock)) {
		cancelPrompt(pending.goneText);
	}
}

export function resetPrompt() {
	pending = null;
	confirm.disabled = false;
	at(".confirm").hidden = true;
	at(".outcome").replaceChildren();
}

/** @param {Child[]} outcome */
function endPrompt(outcome) {
	resetPrompt();
	at(".outcome").replaceChildren(...outcome);
	onEnd(outcome.length > 0);
}

cancel.addEventListener("click", () => cancelPrompt());

confirm.addEventListener("click", async (event) => {
	const action = pending;
	if (!action || event.detail > 1) { // The prompt may have opened under a double click on a row's button.
		return;
	}
	confirm.disabled = true;
	const outcome = await action.perform().catch((error) => [`${action.label} failed: ${failureOf(error).message}.`]);
	if (action === pending) {
		endPrompt(outcome);
	}
});
