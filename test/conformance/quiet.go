//go:build unix

package conformance

import (
	"fmt"
	"strings"
)

// disturbingVerbs are the steps after which a connection may end.
var disturbingVerbs = strings.Fields("close exit signal handoff stop crash cut reset freeze inject on")

// endQuiet counts the connections at the end of a scenario's quiet part, which lasts until the first
// step that disturbs. A client that reconnects in silence still gives the right answers, so no other
// check would notice it. Later calls do nothing.
func (p *play) endQuiet() error {
	if p.disturbed {
		return nil
	}
	p.disturbed = true

	open, ended := p.network.Used()
	if ended > 0 {
		return fmt.Errorf("%d connections have ended without a fault", ended)
	}
	const perNode = 2
	most := perNode * len(p.nodes) * len(p.drivers)
	if open > most {
		return fmt.Errorf("%d connections are open, want at most %d", open, most)
	}
	return nil
}
