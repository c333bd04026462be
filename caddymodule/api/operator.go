package api

import (
	"net/http"

	"github.com/caddylock/caddylock/replication/access"
)

// Operator describes the requesting operator and its rights.
type Operator struct {
	// Name is the operator's name in the access rules.
	Name string `json:"name"`
	// SeesAll reports whether the operator may see all keys. Only such operators are shown other
	// data that names clients.
	SeesAll bool           `json:"sees_all"`
	Allow   OperatorRights `json:"allow"`
	// Deny takes precedence over Allow.
	Deny OperatorRights `json:"deny"`
}

// OperatorRights lists the keys for each right. A trailing * marks a prefix. Allowing ForceRelease
// also allows Look, and denying Look also denies ForceRelease.
type OperatorRights struct {
	Look         []string `json:"look"`
	ForceRelease []string `json:"force_release"`
	Handoff      bool     `json:"handoff"`
}

// describeOperator returns nil for an administrator.
func (v *view) describeOperator() *Operator {
	o := v.operator
	if o == access.Administrator {
		return nil
	}
	all := &Operator{Name: o.Name, SeesAll: o.MayOnAllKeys(access.Look)}
	all.Allow.ForceRelease, all.Allow.Look = split(o.Grants, access.ForceRelease)
	all.Allow.Handoff = o.Handoff
	if v.readOnly {
		all.Allow.Look, all.Allow.ForceRelease = append(all.Allow.Look, all.Allow.ForceRelease...), []string{}
	}
	all.Deny.Look, all.Deny.ForceRelease = split(o.Denials, access.Look)
	return all
}

// split returns the keys of the grants that have a right, and the keys of the other grants.
func split(grants []access.Grant, right access.Right) (with, without []string) {
	with, without = []string{}, []string{}
	for _, grant := range grants {
		keys := grant.Key
		if grant.Prefix {
			keys += "*"
		}
		if grant.Right&right != 0 {
			with = append(with, keys)
		} else {
			without = append(without, keys)
		}
	}
	return with, without
}

// requireAllKeys denies action unless the operator may see all keys.
func (v *view) requireAllKeys(action string) error {
	if v.operator.MayOnAllKeys(access.Look) {
		return nil
	}
	return errorf(http.StatusForbidden, "operator '%s' may not %s: this requires 'allow look *'", v.operator.Name, action)
}
