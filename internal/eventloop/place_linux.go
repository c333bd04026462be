package eventloop

import (
	"cmp"
	"slices"
)

// demand is what a socket has needed during an interval.
type demand struct {
	loop int
	work int64
	// fixed reports whether the socket must stay in the first loop.
	fixed bool
	// team is not 0 for a socket that should be in one loop with the others of its team.
	team uint32
}

// group is the sockets that place keeps together.
type group struct {
	members []*demand
	work    int64
}

// place assigns the demands to the first n loops, so that these have about equal work. It moves few
// sockets, and splits a team only if that has more work than a loop should get.
func place(demands []demand, n int) {
	loads := make([]int64, n)
	var total int64
	for i := range demands {
		d := &demands[i]
		if total += d.work; d.fixed || n == 1 {
			d.loop = 0
			loads[0] += d.work
		}
	}
	if n == 1 {
		return
	}
	limit := total / int64(n) * 11 / 10 // The margin keeps noise from moving sockets.
	var homeless []group
	for _, g := range groupsOf(demands, limit) {
		if home := g.members[0].loop; home < n && loads[home]+g.work/2 <= limit {
			g.settle(home, loads)
		} else {
			homeless = append(homeless, g)
		}
	}
	slices.SortStableFunc(homeless, func(a, b group) int { return cmp.Compare(b.work, a.work) })
	for _, g := range homeless {
		g.settle(slices.Index(loads, slices.Min(loads)), loads)
	}
}

func (g group) settle(loop int, loads []int64) {
	loads[loop] += g.work
	for _, d := range g.members {
		d.loop = loop
	}
}

// groupsOf returns the teams, each with at most limit work, and a group for each other socket that may
// move.
func groupsOf(demands []demand, limit int64) (groups []group) {
	byTeam := make(map[uint32]int)
	for i := range demands {
		d := &demands[i]
		if d.fixed {
			continue
		}
		at, known := byTeam[d.team]
		if d.team == 0 || !known || groups[at].work+d.work > limit {
			at, groups = len(groups), append(groups, group{})
			byTeam[d.team] = at
		}
		groups[at].members = append(groups[at].members, d)
		groups[at].work += d.work
	}
	return groups
}
