// Package wire parses and formats the lines of the lock protocol, which docs/reference/protocol.md specifies.
//
// The parsers and formatters do not block, keep no state and do not allocate for a valid line. They
// are safe for concurrent use with separate buffers and values.
//
// # Vocabulary
//
//   - A line is one message of at most [MaxLine] bytes, including its LF. The parsers take it
//     without the LF.
//   - An op is the first letter of a request, and a kind is the first letter of a reply.
//   - A tag is a number that the client gives a request and that the reply repeats.
//   - A fact is a named addition to a line, which a reader may skip. An ability is the name of
//     something that a side can do. See [AbilityFacts].
//   - A limit is the most holders of a key that an acquire tolerates.
//   - A target is the tag of the acquire that C cancels.
//   - A malformed line cannot be parsed, and its connection is closed. A refused request was parsed,
//     and is answered with a [Code].
//
// # Data flow
//
//	client   Request ── AppendRequest ──► line ── ParseRequest ──► Request   server
//	                                               │    │
//	                                               │    └─► Code: E <op> <code> <key>
//	                                               └──────► Malformed: E malformed <text>, close
//	client   Reply ◄──── ParseReply ───── line ◄── AppendReply ─── Reply     server
//
// # Invariants
//
//  1. A parsed request or reply round-trips: formatting and parsing it gives the same value.
//  2. The slices in a parsed value alias the line.
//  3. Times are rounded up, so a positive time is never written as 0.
//  4. The reply to an accepted or refused request fits a line, if its address has at most 3,000
//     bytes.
//  5. A certain result of [Recognize] does not change with more bytes, and every valid request is
//     recognized.
package wire
