import { find, findAs, within } from "./dom.js";
import { failureOf } from "./server.js";
import { setChildren } from "./update.js";

// The question in a key's dialog before a force-release or the removal of a waiter.
//
// A request that ends in an error may still have taken effect. Its answer can be lost, and a browser
// whose connection breaks repeats it, so even a refusal can answer only the second copy. The question
// therefore stays open, with the same target, until that target has gone or the operator cancels.

/**
 * @typedef {object} Action
 * @property {string} label the text of the button that confirms
 * @property {Child[]} question
 * @property {(lock: api.Detail) => Child[]} consequence describes the effect on the key as it is now
 * @property {() => Promise<Child[]>} perform sends the request, and describes its outcome
 * @property {(lock: api.Detail) => boolean} applies reports whether its target is still there
 * @property {string} goneText what to say if it is not
 * @property {Child[]} ended what to say instead once a request has been sent
 * @property {string} doubtText what to say after a request without an answer
 */

const at = within(find("#key"));
const confirm = findAs(HTMLButtonElement, "#key button[name=confirm]");
const cancel = at("button[name=cancel]");

/**
 * pending awaits the operator's confirmation. Its target stays the same while the key changes hands.
 * @type {Action | null}
 */
let pending = null;
// wasSent reports whether the operator has confirmed the pending action before.
let wasSent = false;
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
 * @param {api.Detail} lock
 */
export function startPrompt(action, lock) {
	if (confirm.disabled) {
		return;
	}
	pending = action;
	wasSent = false;
	confirm.textContent = action.label;
	at("#confirm-question").replaceChildren(...action.question);
	at(".consequence").replaceChildren(...action.consequence(lock));
	at(".outcome").replaceChildren();
	at(".confirm").hidden = false;
	at(".confirm").scrollIntoView({ block: "nearest" });
	cancel.focus();
}

// cancelPrompt withdraws the question, unless its request is under way. The report of an earlier request stays.
export function cancelPrompt() {
	if (pending && !confirm.disabled) {
		endPrompt(Array.from(at(".outcome").childNodes));
	}
}

/**
 * reviewPrompt keeps a question up to date, and withdraws it once its target has gone.
 * @param {api.Detail | null} lock
 */
export function reviewPrompt(lock) {
	if (!pending || confirm.disabled) {
		return;
	}
	if (lock && pending.applies(lock)) {
		setChildren(at(".consequence"), ...pending.consequence(lock));
	} else {
		endPrompt(wasSent ? pending.ended : [pending.goneText]);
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

/**
 * @param {Action} action
 * @param {unknown} error
 */
function showError(action, error) {
	const { status, message } = failureOf(error);
	const answer = status ? `The server answered: ${message}.` : "The server did not answer.";
	const isRefusal = status >= 400 && status < 500;
	confirm.disabled = false;
	at(".outcome").replaceChildren(isRefusal ? answer : `${answer} ${action.doubtText}`);
	at(".outcome").scrollIntoView({ block: "nearest" });
	cancel.focus();
}

cancel.addEventListener("click", cancelPrompt);

confirm.addEventListener("click", async (event) => {
	const action = pending;
	if (!action || event.detail > 1) { // The prompt may have opened under a double click on a row's button.
		return;
	}
	confirm.disabled = true;
	wasSent = true;
	at(".outcome").replaceChildren();
	try {
		const outcome = await action.perform();
		if (action === pending) {
			endPrompt(outcome);
		}
	} catch (error) {
		if (action === pending) {
			showError(action, error);
		}
	}
});
