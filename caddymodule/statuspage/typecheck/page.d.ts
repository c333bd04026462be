// The types that several of the page's scripts share. check.sh writes the API's types to api.d.ts.

/** A child of an element. Any other value would show as raw text, such as "[object Object]". */
type Child = Node | string;

/** A start and an end, in milliseconds. */
type Span = [from: number, until: number];

/** A hold or a wait in a key's timeline. Its times are in milliseconds. */
type Bar = { who: api.Owner; from: number; until: number; kind: string };

/** A table that may lack an entry, because a later release can send new values. */
type Lookup<Value = string> = Partial<Record<string, Value>>;
