package health

import (
	"slices"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// Kind is a kind of problem. Programs and alerts match its code, so that must not change.
type Kind struct {
	Code     string
	Severity adminapi.Severity
	// meaning says in the manual when the problem is reported.
	meaning string
	// advice is the usual one. A problem may have a more specific one.
	advice string
}

// Kinds returns all kinds, the worst first.
func Kinds() []*Kind { return slices.Clone(kinds) }

var kinds []*Kind

func define(severity adminapi.Severity, code, meaning, advice string) *Kind {
	kind := &Kind{code, severity, meaning, advice}
	kinds = append(kinds, kind)
	return kind
}

func critical(code, meaning, advice string) *Kind {
	return define(adminapi.Critical, code, meaning, advice)
}
func warning(code, meaning, advice string) *Kind {
	return define(adminapi.Warning, code, meaning, advice)
}
func info(code, meaning, advice string) *Kind { return define(adminapi.Info, code, meaning, advice) }

const (
	checkResources = "Check the resources that the locks protect, unless these reject old fencing tokens."
	renew          = "Renew it, with 'caddylock renew-certs' if init has issued it. If Caddy manages it, the log says why that fails."
	repairAudit    = "Free space for the audit log, or reload with another one. The node resumes by itself."
	adviceOfLimit  = "Follow the advice in the status, which depends on the limit."
	replaceToken   = "Give the client a new token, and remove this one from the access rules."
)

// A status lists its problems in this order, so a cause comes before its effects. Each kind has its
// code, its meaning and its advice. "go generate" copies them into the manual.
var (
	noMajority = critical("no-majority",
		"The node reaches too few voters, or its quorum is not formed yet.",
		"Bring the other voters back. If they are gone for good, see 'caddylock recover --help'.")
	severalActive = critical("several-active",
		"The node sees two active nodes.",
		"Give all nodes the same peers and replication, or stop all active nodes but one.")
	locksInDoubt = critical("locks-in-doubt",
		"The node may have forgotten locks.",
		"Start any node that is down, because it may have the locks. If it is gone for good, remove it from peers. To accept the loss, see 'caddylock recover'.")
	dataReplaced = critical("data-replaced",
		"Other data was mounted or unpacked over the data directory of a running node.",
		"Restart the node to use that data, once all nodes have theirs. If that was a mistake, unmount or remove the data, and the node resumes by itself.")
	diskStalled = critical("disk-stalled",
		"A node takes no part in grants because of its disk.",
		"Repair the disk, or free space on it. The node resumes by itself.")
	auditStalled = critical("audit-stalled",
		"The active node cannot write its audit trail, and the buffer is full.",
		repairAudit+" Meanwhile, 'caddylock handoff --for 1h' lets another node serve.")
	noActiveNode = critical("no-active-node",
		"The node knows no active node, or does not run.",
		"Start any node that is down. If a handshake fails, correct the secret or certificate. If peers lacks a running node of this cluster, list it. Otherwise the log of the first node in peers says what it waits for. Do not recover while a peer may serve the same clients.")
	notServing = critical("not-serving",
		"A node has served no requests for ten seconds, and no other problem says why.",
		"Read that node's log, and check its disk and its links to the peers. If that does not help, restart it.")
	connectionsFull = critical("connections-full",
		"A node rejects new clients at 'max_connections'.",
		"Stop the client that has too many, or raise max_connections and the open file limit.")
	certificateExpired = critical("certificate-expired",
		"A node's certificate, or its issuer's, has expired. If clients get that certificate, the node hands off.",
		renew)
	clientsShutOut = critical("clients-shut-out",
		"Clients cannot connect to the active node, and no standby can take over.",
		"Repair its listener or certificate; its log has the error. Or bring a standby into sync, which then takes over.")
	twoHolders = critical("two-holders",
		"Two nodes had granted the same keys, and met in the last 15 minutes.",
		"The log event 'conflict' names the keys. "+checkResources)
	noStandby = critical("no-standby",
		"No standby is in sync.",
		"Do not restart the active node. Bring another node back.")

	peerUnreachable = warning("peer-unreachable",
		"The node has no link to a peer, or gets no heartbeats.",
		"Start it if it is down. If it runs, the logs of both nodes say why they do not connect.")
	noSpareVoter = warning("no-spare-voter",
		"One more failure would cost the majority.",
		"Do not restart a voter. Bring another node back.")
	journalFails = warning("journal-fails",
		"The journal cannot be written, so a crash would lose locks.",
		"Free space in Caddy's data directory, or repair it. The node retries by itself.")
	diskSlow = warning("disk-slow",
		"A flush takes longer than failure_timeout. The node stays active, because the next standby's disk is not much faster.",
		"Reduce the load on the disk, or move the data directory to a faster one.")
	storageFails = warning("storage-fails",
		"Caddy's storage cannot be written.",
		"Repair Caddy's data directory before you restart this node.")
	auditFails = warning("audit-fails",
		"A node cannot write its audit trail, and buffers the lines.",
		repairAudit)
	decisionsLost = warning("decisions-lost",
		"A failover in the last 30 minutes lost changes.",
		checkResources+" With 'replication sync', one crash loses no answered request.")
	peerTrouble = warning("peer-trouble",
		"A reachable node has a fault, such as another 'peers' list or too little memory.",
		"See the status and the log of that node.")
	nodesDiffer = warning("nodes-differ",
		"A peer has other options or another secret.",
		"Give all nodes the same options, and reload them.")
	votersDiffer = warning("voters-differ",
		"The voters are not the nodes in 'peers'.",
		"Give all nodes the same peers, and start them. A new node votes once it has caught up.")
	switchPending = warning("switch-pending",
		"The configured 'replication' is not in force.",
		"Give all nodes the same replication, and start them. The cluster then switches by itself.")
	catchingUp = warning("catching-up",
		"A standby has no full copy yet.",
		"Wait before you restart another node. If it lasts, check that node's CPU, memory and network.")
	standbyBehind = warning("standby-behind",
		"A standby is over five seconds behind.",
		"Check its CPU, disk and network.")
	repeatedFailovers = warning("repeated-failovers",
		"The node took over three times in 30 minutes.",
		"Find the node that crashes or is cut off. Meanwhile, keep the role from it with 'caddylock drain'.")
	handoffsFail = warning("handoffs-fail",
		"Four handoffs failed in 30 minutes.",
		"The log event 'handoff-failed' names the other node. Check that node's log.")
	caExpired = warning("ca-expired",
		"A CA of client certificates has expired.",
		"Replace it and the certificates that it has issued, or stop trusting it if none is in use.")
	certificateUnusable = warning("certificate-unusable",
		"A certificate's files are gone, or have a wrong key, name or date. The node keeps the previous certificate until it restarts.",
		"Give the node a current certificate for its name, and the matching key, before you restart it.")
	certificateExpiring = warning("certificate-expiring",
		"A certificate or CA is in the last tenth of its life, and has under 30 days left.",
		renew)
	tokenExpired = warning("token-expired",
		"An access token has passed its 'until'.",
		replaceToken)
	tokenExpiring = warning("token-expiring",
		"An access token ends within two weeks.",
		replaceToken)
	deadlock = warning("deadlock",
		"Clients wait for each other.",
		"Stop one of these clients to end it.")
	jobFailing = warning("job-failing",
		"The last run of a monitored job failed, or was killed.",
		"Read the job's own output. 'caddylock history KEY' shows where it ran.")
	jobOverdue = warning("job-overdue",
		"A monitored job has not started within its interval.",
		"Check the job's scheduler, rights and other keys. 'caddylock history KEY' shows its last runs, and who held the key.")
	holdersDie = warning("holders-die",
		"Over ten leases expired in 15 minutes while others waited.",
		"Holders crash or forget to release. The log event 'lease-expired' names them.")
	limitReached = warning("limit-reached",
		"A limit rejected something in the last five minutes.",
		adviceOfLimit)
	nearLimit = warning("near-limit",
		"80% of the node's keys, waiters or connections are in use.",
		"Find the clients responsible before you raise the limit.")
	clientNearLimit = warning("client-near-limit",
		"An identity uses 80% of its quota or fair share.",
		"Look for unreleased locks with 'caddylock ls', or raise the quota in the access rules.")
	denialLoop = warning("denial-loop",
		"A client has repeated a denied request 100 times, and goes on.",
		"Correct the reason that 'caddylock denials' shows to an operator, or stop the client.")
	tokenGuessing = warning("token-guessing",
		"A client was disconnected in the last hour for guessing fencing tokens.",
		"Repair or stop that client, which 'caddylock denials' shows to an operator.")

	versionsDiffer = info("versions-differ",
		"The nodes run different versions.",
		"Finish the upgrade, one node at a time.")
	longWait = info("long-wait",
		"A client has waited for over ten minutes, and is no candidate of an election.",
		"'caddylock ls --waiting' lists the keys and their holders. If a command stands by for a leader, give it --candidate.")
	poolIdle = info("pool-idle",
		"For five seconds, free members of a pool could have served one of its first 100 waiters, but an earlier waiter needs more.",
		"That ends when enough holders finish. If one will not, see 'caddylock pools' and 'caddylock remove-waiter'.")
	requestsRejected = info("requests-rejected",
		"A limit rejected something earlier in the past hour, or a key or lease was too long.",
		adviceOfLimit)
	requestsDenied = info("requests-denied",
		"The access rules denied a request in the last 15 minutes.",
		"An operator can see it with 'caddylock denials'. If the denial was not intended, change the rules or the client.")
)
