package adminapi

import "time"

// Anonymous stands for clients without an identity in access queries and quotas.
const Anonymous = "anonymous"

// AccessQuery asks whether the access rules allow an operation.
type AccessQuery struct {
	// Identity is the client's name in the access rules. It is [Anonymous] or empty for an
	// anonymous client.
	Identity string
	// Op is "acquire", "keep", "release" or "query".
	Op  string
	Key string
	// Holder is the identity that holds the lock to renew or release. Nil means the client itself.
	Holder *string
	// Limit is the limit of holders of an acquire: a number, "*" for a shared lock, or empty for an
	// exclusive one.
	Limit string
}

// AccessDecision is the answer to an [AccessQuery].
type AccessDecision struct {
	// Identity is empty for an anonymous client.
	Identity string `json:"identity"`
	Op       string `json:"op"`
	Key
	// Holder is the identity that holds the lock. Nil means the client itself.
	Holder *string `json:"holder,omitempty"`
	// Limit is the limit of an acquire that is not exclusive: a number or "*".
	Limit   string `json:"limit,omitempty"`
	Allowed bool   `json:"allowed"`
	// Rule is the deciding rule, such as "allow acquire deploy/*". It is empty if no rule matches.
	Rule string `json:"rule"`
	// RuleOf is the client whose block contains the rule. It is empty for a global rule.
	RuleOf string `json:"rule_of"`
	// Because is the reason as a sentence.
	Because string `json:"because"`
	// Quota is nil if the client has none.
	Quota *Quota `json:"quota,omitempty"`
}

// Quota limits a client's concurrent usage. A zero field sets no limit.
type Quota struct {
	MaxKeys        int     `json:"max_keys,omitempty"`
	MaxWaiters     int     `json:"max_waiters,omitempty"`
	MaxConnections int     `json:"max_connections,omitempty"`
	MaxLease       Seconds `json:"max_lease,omitempty"`
}

// Denials lists each client's most recently denied requests, newest first.
type Denials struct {
	Source
	Denials []Denial `json:"denials"`
}

// Denial is a denied request together with its repetitions.
type Denial struct {
	// Reason is "no-right", "unknown-access-token", "ended-access-token", "revoked-certificate",
	// "lock-of-another-identity", "wrong-token", "wrong-limit" or "quota".
	Reason string `json:"reason"`
	// Limit is the quota that was reached: "max_keys", "max_waiters", "max_waiters_per_key" or
	// "max_lease".
	Limit string `json:"limit,omitempty"`
	// Rule is the rule behind "wrong-limit", such as "limit 5 pools/*".
	Rule string `json:"rule,omitempty"`
	// Op is "acquire", "release", "keep", "query", "cancel" or "hello". A hello has no key.
	Op string `json:"op"`
	Key
	// Owner is the sender of the latest repetition.
	Owner
	Count int       `json:"count"`
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}
