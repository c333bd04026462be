package lockcore

// share is a shared holder. The holders of one key form a treap: a search tree by token that is also
// a heap by random priority, which keeps its depth at O(log n). Each node summarises its subtree, so
// that no request has to visit all holders. A nil share is the empty tree.
type share struct {
	slot *lock
	// token and end repeat the slot's token and the end of its lease.
	token    uint64
	end      Instant
	limit    Limit
	priority uint32

	left, right *share
	summary
}

// summary has the number of holders in a tree, their smallest limit and their latest end.
type summary struct {
	size      uint32
	strictest Limit
	latest    Instant
}

func (s *share) summarise() summary {
	sum := summary{1, s.limit, s.end}
	for _, child := range [...]*share{s.left, s.right} {
		if child != nil {
			sum = summary{sum.size + child.size, min(sum.strictest, child.strictest), max(sum.latest, child.latest)}
		}
	}
	return sum
}

// link sets the children of s, and returns s.
func (s *share) link(left, right *share) *share {
	s.left, s.right = left, right
	s.summary = s.summarise()
	return s
}

// split divides the tree into the tokens up to token, and those above it.
func (s *share) split(token uint64) (low, high *share) {
	if s == nil {
		return nil, nil
	}
	if s.token <= token {
		low, high = s.right.split(token)
		return s.link(s.left, low), high
	}
	low, high = s.left.split(token)
	return low, s.link(high, s.right)
}

// concat undoes split.
func concat(low, high *share) *share {
	switch {
	case low == nil:
		return high
	case high == nil:
		return low
	case low.priority > high.priority:
		return low.link(low.left, concat(low.right, high))
	default:
		return high.link(concat(low, high.left), high.right)
	}
}

// with adds a holder and returns the new root.
func (s *share) with(added *share) *share {
	low, high := s.split(added.token)
	return concat(concat(low, added.link(nil, nil)), high)
}

// without removes a token's holder. It returns the new root and the holder.
func (s *share) without(token uint64) (root, removed *share) {
	low, high := s.split(token)
	low, removed = low.split(token - 1)
	return concat(low, high), removed
}

// after returns the holder with the smallest token above token, or nil.
func (s *share) after(token uint64) (next *share) {
	for s != nil {
		if s.token > token {
			next, s = s, s.left
		} else {
			s = s.right
		}
	}
	return next
}

// find returns the holder with the token, or nil.
func (s *share) find(token uint64) *share {
	if next := s.after(token - 1); next != nil && next.token == token {
		return next
	}
	return nil
}

// countUpTo returns how many holders have a token up to token.
func (s *share) countUpTo(token uint64) (count int) {
	for s != nil {
		if s.token > token {
			s = s.left
			continue
		}
		count++
		if s.left != nil {
			count += int(s.left.size)
		}
		s = s.right
	}
	return count
}

// visitSlots calls visit for each holder in the order of the tokens. It stops and returns false when visit does.
func (s *share) visitSlots(visit func(slot *lock) bool) bool {
	return s == nil || s.left.visitSlots(visit) && visit(s.slot) && s.right.visitSlots(visit)
}

// newest returns the holder with the greatest token. The tree must not be empty.
func (s *share) newest() *share {
	for s.right != nil {
		s = s.right
	}
	return s
}
