// Package store is a node's memory: what survives a restart, and what the node may conclude from it.
//
//	shards ─► Recorder ─► journal ──┐
//	             └──────► manifest ─┼─► decide ─► serve | serve in doubt | wait | ask the peers
//	earlier releases ───► importer ─┘
//
// # Vocabulary
//
//   - The journal has the locks. The manifest says how far they can be trusted, and has everything else.
//   - The state file and the bound are copies in Caddy's storage. Earlier releases start from them, and
//     so does a node without a directory. No token has a generation above the bound.
//   - Package copies defines a copy, its lineage and gap, and a doubt.
//
// # Invariants
//
//  1. No reply leaves before its decision is in the journal, or the manifest calls the journal incomplete.
//  2. A journal is removed only when the active node's journal descends from it, or with journal off.
//  3. The manifest has a doubt before the files that caused it are replaced.
//  4. The manifest has each bound before any other file. So a greater bound elsewhere shows that the node
//     has run without its manifest.
//  5. A failing storage delays a start or a stop. It prevents a start only if it denies access.
//
// # Locking
//
// The order is the store's mu, the recorder's mutexes as listed at [Recorder], the mutex of [Doubts], and
// the manifest's. An engine may call the methods that say that they do not block.
package store
