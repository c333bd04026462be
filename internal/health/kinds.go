package health

import (
	"slices"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// Kind is a kind of problem. Programs and alerts match its code, so that must not change.
type Kind struct {
	Code     string
	Severity adminapi.Severity
	// advice is the usual one. A problem may have a more specific one.
	advice string
}

// Kinds returns all kinds, the worst first.
func Kinds() []*Kind { return slices.Clone(kinds) }

var kinds []*Kind

func define(severity adminapi.Severity, code, advice string) *Kind {
	kind := &Kind{code, severity, advice}
	kinds = append(kinds, kind)
	return kind
}

func critical(code, advice string) *Kind { return define(adminapi.Critical, code, advice) }
func warning(code, advice string) *Kind  { return define(adminapi.Warning, code, advice) }
func info(code, advice string) *Kind     { return define(adminapi.Info, code, advice) }

const (
	checkResources = "Check the resources that the locks protect, unless these reject old fencing tokens."
	renew          = "Renew it, with 'caddylock renew-certs' if init has issued it. If Caddy manages it, the log says why that fails."
	replaceToken   = "Give the client a new token, and remove this one from the access rules."
)

// A status lists its problems in this order, so a cause comes before its effects.
var (
	noMajority         = critical("no-majority", "Bring the other voters back. If they are gone for good, see 'caddylock recover --help'.")
	severalActive      = critical("several-active", "Give all nodes the same peers and replication, or stop all active nodes but one.")
	locksInDoubt       = critical("locks-in-doubt", "Start any node that is down, because it may have the locks. To accept the loss, see 'caddylock recover'.")
	diskStalled        = critical("disk-stalled", "Repair the disk, or free space on it. The node resumes by itself.")
	noActiveNode       = critical("no-active-node", "Start any node that is down. If all are running, the log of the first in the peers list says what it waits for.")
	certificateExpired = critical("certificate-expired", renew)
	clientsShutOut     = critical("clients-shut-out", "Repair its listener or certificate; its log has the error. Or bring a standby into sync, which then takes over.")
	twoHolders         = critical("two-holders", "The log event 'conflict' names the keys. "+checkResources)
	noStandby          = critical("no-standby", "Do not restart the active node. Bring another node back.")

	peerUnreachable     = warning("peer-unreachable", "Start it if it is down. If it runs, the logs of both nodes say why they do not connect.")
	noSpareVoter        = warning("no-spare-voter", "Do not restart a voter. Bring another node back.")
	journalFails        = warning("journal-fails", "Free space in Caddy's data directory, or repair it. The node retries by itself.")
	storageFails        = warning("storage-fails", "Repair Caddy's data directory before you restart this node.")
	decisionsLost       = warning("decisions-lost", checkResources+" With 'replication sync', one crash loses no answered request.")
	peerTrouble         = warning("peer-trouble", "See the status and the log of that node.")
	nodesDiffer         = warning("nodes-differ", "Give all nodes the same options, and reload them. There is no failback to a node with other access rules.")
	votersDiffer        = warning("voters-differ", "Give all nodes the same peers, and start them. A new node votes once it has caught up.")
	switchPending       = warning("switch-pending", "Give all nodes the same replication, and start them. The cluster then switches by itself.")
	sharedLocksBlocked  = warning("shared-locks-blocked", "Finish the upgrade.")
	copyWithheld        = warning("copy-withheld", "Upgrade it.")
	catchingUp          = warning("catching-up", "Wait before you restart another node. If it lasts, check that node's CPU, memory and network.")
	standbyBehind       = warning("standby-behind", "Check its CPU, disk and network.")
	repeatedFailovers   = warning("repeated-failovers", "Find the node that crashes or is cut off. Meanwhile, keep the role from it with 'caddylock drain'.")
	handoffsFail        = warning("handoffs-fail", "The log event 'handoff-failed' names the other node. Check that node's log.")
	caExpired           = warning("ca-expired", "Replace it and the certificates that it has issued, or stop trusting it if none is in use.")
	certificateUnusable = warning("certificate-unusable", "Give the node a current certificate for its name, and the matching key, before you restart it.")
	certificateExpiring = warning("certificate-expiring", renew)
	tokenExpired        = warning("token-expired", replaceToken)
	tokenExpiring       = warning("token-expiring", replaceToken)
	deadlock            = warning("deadlock", "Stop one of these clients to end it.")
	jobFailing          = warning("job-failing", "Read the job's own output. 'caddylock history KEY' shows where it ran.")
	jobOverdue          = warning("job-overdue", "Check the job's scheduler. 'caddylock history KEY' shows its last runs, and who held the key.")
	holdersDie          = warning("holders-die", "Holders crash or forget to release. The log event 'lease-expired' names them.")
	limitReached        = warning("limit-reached", "")
	nearLimit           = warning("near-limit", "Find the clients responsible before you raise the limit.")
	clientNearLimit     = warning("client-near-limit", "Look for unreleased locks with 'caddylock ls', or raise the quota in the access rules.")
	denialLoop          = warning("denial-loop", "See 'caddylock denials'. Change the access rules, or stop the client.")
	tokenGuessing       = warning("token-guessing", "See 'caddylock denials', and repair or stop that client.")

	versionsDiffer   = info("versions-differ", "Finish the upgrade, one node at a time.")
	longWait         = info("long-wait", "'caddylock ls --waiting' lists the keys and their holders. If a command stands by for a leader, give it --candidate.")
	poolIdle         = info("pool-idle", "That ends when enough holders finish. If one will not, see 'caddylock pools' and 'caddylock remove-waiter'.")
	requestsRejected = info("requests-rejected", "")
	requestsDenied   = info("requests-denied", "See 'caddylock denials'. If the denial was not intended, change the rules or the client.")
)
