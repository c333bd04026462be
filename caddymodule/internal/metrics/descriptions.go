package metrics

import "github.com/prometheus/client_golang/prometheus"

// "go generate ./test/clustertest" copies the descriptions into the manual.
var (
	metricProblems = describe("problems", "Problems in this node's status now, by code and severity. Every code has a series.", "code", "severity")
	metricExpiry   = describe("expiry_timestamp_seconds", "Unix time at which this node's first certificate, CA certificate or access token expires. The kind is certificate, ca or access_token.", "kind")
	metricBuild    = describe("build_info", "Always 1. The label has the version of the lock server.", "version")

	metricGrants   = describe("grants_total", "Locks granted.")
	metricReleases = describe("releases_total", "Locks released by their holders or force-released by an operator. The end of an at-least time counts as a release.")
	metricForced   = describe("forced_releases_total", "Locks force-released by an operator.")
	metricExpiries = describe("expired_leases_total", "Leases that expired because the holder neither renewed nor released them. The label awaited is true if the key had waiters.", "awaited")
	metricTimeouts = describe("timeouts_total", "Acquires that timed out.")
	metricRefusals = describe("refusals_total", "Rejected requests, by error code.", "code")
	metricConflict = describe("conflicting_grants_total", "Keys that had two holders because both sides of a partition granted them. Counted by the node that stays active.")
	metricWaits    = describe("acquire_wait_seconds", "Time that granted acquires waited. Waits below a millisecond are not distinguished. The waits of candidates of elections and spreads do not count.")
	metricHolds    = describe("hold_seconds", "Time that locks were held.")

	metricHeld        = describe("held_keys", "Keys held now. A shared key counts once.")
	metricHolders     = describe("holders", "Holders of all keys now. A shared key has several, and each counts against max_keys.")
	metricWaiting     = describe("waiting_acquires", "Acquires waiting now. A standby counts only acquires from named clients.")
	metricLongestWait = describe("longest_wait_seconds", "Age of the oldest waiting acquire. Candidates of elections do not count.")
	metricDeadlocks   = describe("possible_deadlocks", "Circles of clients that have waited for each other for some seconds. Only the active node finds them.")
	metricLimits      = describe("limit_refusals_total", "Requests and connections rejected at a limit, by limit.", "limit")

	metricJobFailing     = describe("job_failing", "Whether the job of a monitored key has failed, or lost its lease, in its last run.", "key")
	metricLastSuccess    = describe("last_success_timestamp_seconds", "Unix time at which the job of a monitored key last reported a success, or 0 if it never has.", "key")
	metricLastGrant      = describe("last_grant_timestamp_seconds", "Unix time of the last grant of a monitored key by any node, or 0 if it was never granted.", "key")
	metricMonitoredSince = describe("monitored_since_timestamp_seconds", "Unix time at which the monitoring of a key began.", "key")
	metricGrantInterval  = describe("grant_interval_seconds", "Longest expected time between two grants of a monitored key, if one is configured.", "key")

	metricStorage     = describe("storage_writable", "Whether the last write to Caddy's storage succeeded. If not, only the journal keeps the locks when the last node stops. The node tests it every minute.")
	metricConnections = describe("connections", "Client connections open now.")
	metricEventLoops  = describe("event_loops", "Event loops in use now. Each can fill a core.")
	metricReceived    = describe("received_bytes_total", "Bytes received from clients. TLS overhead does not count.")
	metricSent        = describe("sent_bytes_total", "Bytes sent to clients.")
	metricOverflows   = describe("unread_disconnects_total", "Clients disconnected because they did not read their replies.")
	metricWrongTokens = describe("wrong_tokens_total", "Releases and renewals that look like guesses at a fencing token.")
	metricGuessers    = describe("guessing_disconnects_total", "Clients disconnected for guessing fencing tokens.")

	metricIdentityUsed     = describe("identity_used", "Keys, waiters or connections that an identity uses. Covers identities that have a quota, are near a limit or have hit one, at most the 50 nearest to a limit.", "identity", "of")
	metricIdentityLimit    = describe("identity_limit", "Current limit on an identity's keys, waiters or connections, from its quota and its fair share.", "identity", "of")
	metricIdentityRefusals = describe("identity_refusals_total", "Requests rejected because the identity had reached its limit.", "identity", "of")

	metricRole       = describe("role", "Role of this node in the cluster: 1 for the current role, 0 for the others. A stopped node has none.", "role")
	metricGeneration = describe("generation", "Highest generation in which this node was active or a standby.")
	metricPeerUp     = describe("peer_up", "Whether the peer is reachable from this node.", "peer")
	metricPeerSynced = describe("peer_synced", "Whether the peer is in sync, as far as this node knows.", "peer")
	metricPeerAgrees = describe("peer_agrees", "Whether a connected peer has the same secret, access rules and client-visible settings as this node.", "peer")
	metricLagEntries = describe("replication_lag_entries", "Log entries that a standby is behind. The active node reports all standbys, and a standby reports itself.", "peer")
	metricLagSeconds = describe("replication_lag_seconds", "Upper bound on the time that a standby is behind.", "peer")

	metricJournalWritable = describe("journal_writable", "0 while the journal cannot be written, so that a crash would lose this node's locks. 1 otherwise, even if the node keeps no journal.")
	metricDiskStalled     = describe("disk_stalled", "Whether this node takes no part in grants because its disk hangs or fails.")
	metricInDoubt         = describe("locks_in_doubt", "Whether this node may have lost locks that clients still hold. It stays 1 until those locks have expired, a peer brings them, or an operator runs recover.")
	metricDoubtWait       = describe("doubt_wait_seconds", "Time for which this node still grants nothing because it may have lost locks.")
	metricJournalBytes    = describe("journal_bytes", "Size of the journal's files.")

	metricReplication     = describe("replication_mode", "Replication mode in force: 1 for the current mode, 0 for the others.", "mode")
	metricSwitching       = describe("replication_switching", "Whether the replication mode in force differs from the configured one.")
	metricMajorityLost    = describe("quorum_majority_lost", "Whether this node of a quorum knows no active node and reaches too few voters to elect one.")
	metricVoters          = describe("quorum_voters", "Nodes that count for a majority. 0 without quorum replication.")
	metricReachableVoters = describe("quorum_reachable_voters", "Voters that this node reaches, including itself. 0 without quorum replication.")
	metricTerm            = describe("quorum_term", "Raft term, which grows with each election. 0 without quorum replication.")

	metricHandoffs       = describe("handoff_duration_seconds", "Duration of handoffs from this node, from when it stopped granting until it learned that the successor is active.")
	metricFailedHandoffs = describe("failed_handoffs_total", "Handoffs that failed.")
	metricPromotions     = describe("promotion_duration_seconds", "Time this node took to become active, since the offer in a handoff, or since the last message from the failed node in a failover.", "cause")
	metricUnreceived     = describe("failover_unreceived_entries", "Log entries lost in the last failover to this node: the failed node had announced them, but no standby had received them. Entries after its last heartbeat do not count.")
)

// descriptions lists all metrics.
var descriptions []*prometheus.Desc

func describe(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc("caddy_lock_"+name, help, labels, nil)
	descriptions = append(descriptions, d)
	return d
}
