package access

// FairShare returns an identity's fair share of a limit. ownAndFree is the amount that it uses plus the
// amount that is free. An identity may take more only while it uses less than seven times the free
// amount. One identity thus gets 7/8 of the limit, two get 7/15 each, and some is always left for
// the next.
func FairShare(ownAndFree int64) int64 { return (7*max(0, ownAndFree) + 7) / 8 }
