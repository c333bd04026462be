package api

import (
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication/access"
)

// describeOperator returns nil for an administrator.
func (v *view) describeOperator() *adminapi.Operator {
	o := v.operator
	if o == access.Administrator {
		return nil
	}
	info := &adminapi.Operator{Name: o.Name, SeesAll: o.MayOnAllKeys(access.Look)}
	info.Allow.ForceRelease, info.Allow.Look = splitByRight(o.Grants, access.ForceRelease)
	info.Allow.Handoff = o.Handoff
	if v.readOnly {
		info.Allow.Look, info.Allow.ForceRelease = append(info.Allow.Look, info.Allow.ForceRelease...), []string{}
	}
	info.Deny.Look, info.Deny.ForceRelease = splitByRight(o.Denials, access.Look)
	return info
}

// splitByRight returns the keys of the grants that have a right, and the keys of the other grants.
func splitByRight(grants []access.Grant, right access.Right) (with, without []string) {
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
