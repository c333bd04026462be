// Requests to the API.

/**
 * addressOf resolves a path relative to the page, which can be mounted anywhere. Browsers refuse to
 * fetch URLs with credentials, so it uses location.href, which omits them.
 * @param {string} path
 */
export const addressOf = (path) => new URL(path, location.href);

// The default request timeout in milliseconds.
const defaultTimeout = 5000;
// Releasing very many holders takes seconds.
const releaseAllTimeout = 60000;

// APIError is thrown for a response with an error status.
class APIError extends Error {
	/**
	 * @param {number} status
	 * @param {string} message
	 */
	constructor(status, message) {
		super(message);
		this.status = status;
	}
}

/**
 * failureOf describes what a request has thrown. The status is 0 if the server did not answer.
 * @param {unknown} error
 */
export function failureOf(error) {
	return error instanceof APIError ? error : new APIError(0, error instanceof Error ? error.message : String(error));
}

/**
 * refreshFailure returns the text for a list that is out of date. It is empty for a lost connection,
 * which the verdict reports.
 * @param {string} subject
 * @param {unknown} error
 */
export function refreshFailure(subject, error) {
	return error instanceof APIError ? `Could not refresh the ${subject}: ${error.message}.` : "";
}

/**
 * @param {"GET" | "DELETE"} method
 * @param {string} path
 */
async function send(method, path, timeout = defaultTimeout) {
	const response = await fetch(addressOf(path), { method, cache: "no-store", signal: AbortSignal.timeout(timeout) });
	if (!response.ok) {
		const body = await response.json().catch(() => ({}));
		throw new APIError(response.status, body.error ?? `${response.status} ${response.statusText}`);
	}
	return response.json();
}

/**
 * @template {keyof api.Routes} Route
 * @param {Route} route
 * @param {string} [query]
 * @param {number} [timeout]
 * @returns {Promise<api.Routes[Route]>}
 */
export const request = (route, query, timeout) => send("GET", query ? `${route}?${query}` : route, timeout);

/**
 * requestLinks returns the configured URL of each node's page.
 * @returns {Promise<Lookup>}
 */
export const requestLinks = () => send("GET", "links");

/**
 * encodeKey percent-encodes a key, which need not be valid UTF-8.
 * @param {api.Key} lock
 */
export function encodeKey(lock) {
	if (!lock.key_bytes) {
		return encodeURIComponent(lock.key);
	}
	return Array.from(atob(lock.key_bytes), (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`).join("");
}

/**
 * decodeKey returns a percent-encoded key for display. It stays encoded if it is not valid UTF-8.
 * @param {string} encodedKey
 */
export function decodeKey(encodedKey) {
	try {
		return decodeURIComponent(encodedKey);
	} catch {
		return encodedKey;
	}
}

/**
 * forceRelease ends a lock only if it still has this token.
 * @param {api.Key} key
 * @param {string} token
 * @returns {Promise<api.Lock>}
 */
export const forceRelease = (key, token) => send("DELETE", `keys/?key=${encodeKey(key)}&token=${token}`);

/**
 * forceReleaseThrough ends all locks of a key up to a token.
 * @param {api.Key} key
 * @param {string} token
 * @returns {Promise<api.Released>}
 */
export const forceReleaseThrough = (key, token) => send("DELETE", `keys/?key=${encodeKey(key)}&through=${token}`, releaseAllTimeout);

/**
 * @param {api.Key} key
 * @param {string} id
 * @returns {Promise<api.Waiter>}
 */
export const removeWaiter = (key, id) => send("DELETE", `keys/?key=${encodeKey(key)}&waiter=${encodeURIComponent(id)}`);
