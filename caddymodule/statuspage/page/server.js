// Requests to the API.

// addressOf resolves a path relative to the page, which can be mounted anywhere. Browsers refuse to
// fetch URLs with credentials, so it uses location.href, which omits them.
export const addressOf = (path) => new URL(path, location.href);

// The default request timeout in milliseconds.
const defaultTimeout = 5000;
// Releasing very many holders takes seconds.
const releaseAllTimeout = 60000;

// APIError is thrown for a response with an error status.
export class APIError extends Error {
	constructor(status, message) {
		super(message);
		this.status = status;
	}
}

export async function request(path, { method = "GET", timeout = defaultTimeout } = {}) {
	const response = await fetch(addressOf(path), { method, cache: "no-store", signal: AbortSignal.timeout(timeout) });
	const body = await response.json().catch(() => ({}));
	if (!response.ok) {
		throw new APIError(response.status, body.error ?? `${response.status} ${response.statusText}`);
	}
	return body;
}

// encodeKey percent-encodes a key, which need not be valid UTF-8.
export function encodeKey(lock) {
	if (!lock.key_bytes) {
		return encodeURIComponent(lock.key);
	}
	return Array.from(atob(lock.key_bytes), (byte) => "%" + byte.charCodeAt(0).toString(16).padStart(2, "0")).join("");
}

// decodeKey returns a percent-encoded key for display. It stays encoded if it is not valid UTF-8.
export function decodeKey(encodedKey) {
	try {
		return decodeURIComponent(encodedKey);
	} catch {
		return encodedKey;
	}
}

export const fetchKey = (encodedKey, query) => request(`keys/?key=${encodedKey}&${query}`);

// forceRelease ends a lock only if it still has this token. For a key with several holders, it ends
// all locks up to the token.
export function forceRelease(encodedKey, { token, holders }) {
	return request(`keys/?key=${encodedKey}&${holders > 1 ? "through" : "token"}=${token}`, { method: "DELETE", timeout: holders > 1 ? releaseAllTimeout : defaultTimeout });
}
