package deadlock

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// vertex is a wait, a hold, or a party, which leads from holds to the waits that they depend on.
type vertex struct {
	// key is set for a wait, and claim for a wait or a hold.
	key   string
	claim lockcore.Claim

	next, previous []*vertex
	// need is how many of next must be stuck for the vertex to be stuck. freed counts the others.
	need, freed int
	// walk is the number of the walk that has reached the vertex, or 0.
	walk int
}

func (v *vertex) stuck() bool { return len(v.next)-v.freed >= v.need }

// graph says who waits for whom. Its vertices are ordered, so that results do not depend on a map.
type graph struct {
	vertices []*vertex
	edges    int
}

func (g *graph) add(v vertex) *vertex {
	g.vertices = append(g.vertices, &v)
	return &v
}

func (g *graph) link(from, to *vertex) {
	from.next, to.previous = append(from.next, to), append(to.previous, from)
	g.edges++
}

// reduce frees every vertex that can go on once the ones before it have.
func (g *graph) reduce() {
	free := slices.DeleteFunc(slices.Clone(g.vertices), (*vertex).stuck)
	for i := 0; i < len(free); i++ {
		for _, v := range free[i].previous {
			wasStuck := v.stuck()
			if v.freed++; wasStuck && !v.stuck() {
				free = append(free, v)
			}
		}
	}
}

// circles returns circles that have no vertex in common. Every stuck vertex leads to another one, so
// each walk ends in a new circle or in an earlier walk.
func (g *graph) circles() (found []Circle) {
	g.reduce()
	for i, v := range g.vertices {
		if !v.stuck() {
			continue
		}
		var path []*vertex
		for ; v.walk == 0; v = v.next[slices.IndexFunc(v.next, (*vertex).stuck)] {
			v.walk, path = i+1, append(path, v)
		}
		if v.walk == i+1 {
			found = append(found, circleOf(path[slices.Index(path, v):]))
		}
	}
	return found
}

// circleOf starts with the smallest key, so that each search describes a circle alike.
func circleOf(path []*vertex) Circle {
	c, first := Circle{Lasted: time.Duration(lockcore.Never)}, 0
	for i, v := range path {
		if v.key == "" {
			continue
		}
		hold := path[(i+1)%len(path)].claim
		c.Waits = append(c.Waits, Wait{Key: v.key, Waiter: v.claim.Owner.Named(), Holder: hold.Owner.Named()})
		c.Lasted = min(c.Lasted, v.claim.Age, hold.Age)
		if v.key < c.Waits[first].Key {
			first = len(c.Waits) - 1
		}
	}
	c.Waits = slices.Concat(c.Waits[first:], c.Waits[:first])
	return c
}
