import { nameText } from "./clients.js";
import { count, duration } from "./format.js";

// The cluster's health in an operator's terms. "caddylock status" uses the same terms. See
// client/cmd/operator/status_cluster.go.

// The fraction of a limit at which the page warns.
const warningThreshold = 0.9;

const roleNames = {
	"": "unknown",
	candidate: "taking over",
	handing: "handing off",
	fenced: "stepping down",
	checking: "resuming after a pause",
};

// roleText returns the display name of a role from the API.
export const roleText = (role) => roleNames[role] ?? role;

// isUnreachable reports whether a peer has no link, or has gone silent on a link that is still open.
const isUnreachable = (peer) => !peer.this && (!peer.linked || !peer.role);

// hasJoined reports whether the node has the quorum's log. Until then it knows no voters.
const hasJoined = (quorum) => quorum.voters > 0;

// grantsNothing reports whether a peer is active, but known to withhold all grants. A standby in sync
// has the doubt of the active node.
function grantsNothing(peer, { doubt, journal, peers }) {
	if (peer.role !== "active" || isUnreachable(peer)) {
		return false;
	}
	const waits = doubt?.wait > 0;
	return peer.this ? waits || Boolean(journal.stalled) : waits && peers.some((own) => own.this && own.synced);
}

// peerState describes a peer. It leaves out what a node cannot know before it has joined its quorum.
export function peerState(peer, status) {
	const { quorum, active } = status;
	if (!quorum) {
		return grantsNothing(peer, status) ? "grants nothing" : copyState(peer);
	}
	const known = peer.this || hasJoined(quorum);
	const vote = known && !peer.voter ? ", not a voter yet" : "";
	if (isUnreachable(peer) || peer.role === "active") {
		return copyState(peer) + vote;
	}
	if (!active || (peer.this && !quorum.majority)) {
		return `waiting for the quorum${vote}`;
	}
	return known ? copyState(peer) + vote : "reachable";
}

// peerLevel returns good, warning or bad for the state of a peer.
export function peerLevel(peer, status) {
	if (isUnreachable(peer) || peerState(peer, status) === "grants nothing") {
		return "bad";
	}
	return /^(serving clients|in sync)/.test(peerState(peer, status)) ? "good" : "warning";
}

function copyState(peer) {
	if (isUnreachable(peer)) {
		return "unreachable";
	}
	if (peer.role === "active") {
		return "serving clients";
	}
	if (peer.copy_withheld) {
		return "no copy, needs an upgrade";
	}
	return [
		peer.synced ? "in sync" : "catching up",
		peer.synced && peer.lag && `${duration(peer.lag_time)} behind`,
		peer.held_off && `no failback for ${duration(peer.held_off)}`,
	].filter(Boolean).join(", ");
}

// assessHealth returns a verdict on the cluster as one node sees it: a level (good, warning or bad),
// a headline and notes. Each note has a plain text, and may have a raw error as its detail.
export function assessHealth(status) {
	const { peers, quorum } = status;
	const active = status.role === "active" ? status.node || "This node" : status.active;
	const problems = [
		...doubtProblems(status), ...quorumProblems(status), ...peers.flatMap((peer) => peerProblems(peer, status)), ...upgradeProblems(peers), ...switchProblems(status),
		...journalProblems(status), ...storageProblems(status), ...guesserProblems(status), ...limitProblems(status),
	];
	if (quorum && !quorum.majority && !hasJoined(quorum)) {
		return { level: "bad", headline: "Not in a quorum yet", notes: [{ text: "This node grants no locks." }, ...problems] };
	}
	if (quorum && !quorum.majority) {
		const text = `This node reaches ${quorum.reachable} of ${quorum.voters} voters and needs ${quorum.needed}, so it grants no locks.`;
		const advice = 'Bring the other voters back. If they are gone for good, see "caddylock recover --help".';
		return { level: "bad", headline: "No majority", notes: [{ text }, { text: advice }, ...problems] };
	}
	if (status.doubt && (status.doubt.wait > 0 || active)) {
		return { level: "bad", headline: "Locks may have been lost", notes: problems };
	}
	if (status.journal.stalled && status.role === "active") {
		return { level: "bad", headline: "The disk is not working", notes: problems };
	}
	if (!active) {
		const text = `This node is ${roleText(status.role)}. It cannot serve clients until a node is active.`;
		return { level: "bad", headline: "No active node", notes: [{ text }, ...problems] };
	}
	const standbys = peers.filter((peer) => peer.address !== active);
	const atRisk = !quorum && standbys.length > 0 && !standbys.some((peer) => peer.synced && !isUnreachable(peer));
	if (atRisk) {
		problems.unshift({ text: "No standby is in sync: locks can be lost if the active node crashes." });
	}
	const unreachable = peers.filter(isUnreachable).length;
	if (unreachable) {
		return {
			level: atRisk ? "bad" : "warning",
			headline: `${unreachable} of ${peers.length} nodes ${unreachable === 1 ? "is" : "are"} unreachable`,
			notes: [{ text: `${active} is active.` }, ...problems],
		};
	}
	return {
		level: problems.length ? "warning" : "good",
		headline: `${active} is active`,
		notes: problems.length ? problems : [{ text: healthyText(standbys.length) }],
	};
}

function healthyText(standbys) {
	switch (standbys) {
	case 0:
		return "No peers are configured, so there is no failover.";
	case 1:
		return "The standby is in sync.";
	case 2:
		return "Both standbys are in sync.";
	default:
		return `All ${standbys} standbys are in sync.`;
	}
}

function peerProblems(peer, status) {
	if (isUnreachable(peer)) {
		return [{ text: `${peer.address} is unreachable.`, detail: peer.error }];
	}
	if (peer.error) { // For a reachable peer this is already a plain statement.
		return [{ text: `${peer.address}: ${peer.error}.` }];
	}
	return peerState(peer, status).startsWith("catching up") ? [{ text: `${peer.address} is catching up.` }] : [];
}

function upgradeProblems(peers) {
	return peers.filter((peer) => peer.blocks_shared).map((peer) => ({ text: `Shared locks are refused until ${peer.address} is upgraded or stopped.` }));
}

function quorumProblems({ quorum, peers }) {
	if (!quorum) {
		return [];
	}
	const joined = hasJoined(quorum);
	return [
		joined && quorum.majority && quorum.reachable <= quorum.needed && "One more failure stops the service.",
		quorum.error && `Quorum: ${quorum.error}.`,
		...peers.filter((peer) => !peer.voter && (joined || peer.this)).map((peer) => `${peer.address} is not a voter yet.`),
	].filter(Boolean).map((text) => ({ text }));
}

function switchProblems({ replication, switching }) {
	return switching ? [{ text: `Replication is still ${replication}: ${switching}.` }] : [];
}

function doubtProblems({ doubt, quorum }) {
	if (!doubt) {
		return [];
	}
	if (quorum && doubt.wait > 0) {
		return [{ text: "This node has lost its log, and does not vote until a majority has given it the locks.", detail: doubt.cause }];
	}
	const text = doubt.wait > 0
		? `This node grants nothing for another ${duration(doubt.wait)}, because lost locks may last so long.`
		: "The keys of lost locks can be granted again while their holders still work.";
	return [{ text, detail: doubt.cause }, { text: 'To accept the loss, see "caddylock recover".' }];
}

function journalProblems({ journal, quorum }) {
	const alone = journal.stalled ? "this node grants no locks" : "a crash would lose this node's locks";
	const effect = quorum ? "this node cannot store changes for the majority" : alone;
	return journal.error ? [{ text: `Cannot write the journal: ${effect}.`, detail: journal.error }] : [];
}

function storageProblems({ storage_error: detail, journal }) {
	const needsReserve = journal.mode === "off" || journal.error;
	const kept = needsReserve ? "the locks depend on the journal's reserved space" : "only the journal keeps the locks";
	const effect = journal.stalled ? "locks are lost" : kept;
	return detail ? [{ text: `Cannot write the data directory: ${effect} if this node is the last to stop.`, detail }] : [];
}

function guesserProblems({ guesser }) {
	if (!guesser) {
		return [];
	}
	const names = [guesser.identity, guesser.client_name && nameText(guesser.client_name)].filter(Boolean).join(" ");
	const client = names ? `${names} at ${guesser.address}` : guesser.address;
	return [{ text: `Disconnected ${client} for guessing fencing tokens.` }];
}

function limitProblems({ holders, connections, limits }) {
	return [
		[holders, limits.keys, "key", limits.keys_limited_by],
		[connections, limits.max_connections, "connection", "max_connections"],
	].filter(([used, limit]) => used >= warningThreshold * limit)
		.map(([used, limit, unit, source]) => ({ text: `${used.toLocaleString("en")} of ${count(limit, unit)} in use (${source}).` }));
}
