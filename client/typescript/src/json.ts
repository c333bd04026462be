/** Returns an object's fields in a form that JSON can hold. Tokens become strings. */
export function jsonFields(fields: object): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, json(value)]));
}

/** Lets JSON.stringify take a result. The method is hidden, so the result equals a literal. */
export function withJson<T extends object>(result: T): T {
  return Object.defineProperty(result, "toJSON", { value: () => jsonFields(result) });
}

function json(value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Map) return jsonFields(Object.fromEntries(value));
  if ("toJSON" in value && typeof value.toJSON === "function") return value.toJSON();
  // Node's own errors can have circular fields, such as a certificate that is its own issuer.
  if ("stack" in value && "message" in value) {
    const { name, message, code } = value as NodeJS.ErrnoException;
    return { name, message, code };
  }
  return jsonFields(value);
}
