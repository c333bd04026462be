package sim

import (
	"reflect"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/past"
	"github.com/caddylock/caddylock/replication"
)

// This file runs the copying of the history, and checks the copies. A page takes no time and draws no random
// number, so that it shifts no other event of a seed.

// pageBytes fits a few records, so that faults strike in the middle of a copy.
const pageBytes = 4 << 10

// maxPages is far more than the history of any seed needs.
const maxPages = 50_000

// historySources returns the peers that could answer the process now.
func (p *process) historySources() (peers []*process) {
	canRun := func(q *process) bool { return q != nil && !q.dead && !q.host.paused && len(q.blocked) == 0 }
	if !canRun(p) || p.transport == nil {
		return nil
	}
	w := p.host.w
	for _, s := range p.transport.slots {
		peer := w.hostAt(s.addr)
		if s.end != nil && canRun(peer.proc) && !peer.standalone && !w.partitioned(&p.host.machine, &peer.machine) {
			peers = append(peers, peer.proc)
		}
	}
	return peers
}

// copyPage fetches one page of a peer's history, and reports whether the peer has more.
func (p *process) copyPage(peer *process) (more bool) {
	own, other := p.node.Parts().History, peer.node.Parts().History
	more, isPage := own.Take(other.Answer(own.BriefQuestion(), pageBytes))
	if !isPage {
		more, _ = own.Take(other.Answer(own.Question(), pageBytes))
	}
	return more
}

// copyHistory fetches one page from each peer.
func (p *process) copyHistory() {
	for _, peer := range p.historySources() {
		if p.copyPage(peer) {
			p.host.w.count(sometimesHistoryPaged)
		}
	}
}

// checkCopies lets each node finish copying. It must then have each record of its peers once, and unchanged.
func (w *world) checkCopies() {
	for _, h := range w.hosts {
		for _, peer := range h.proc.historySources() {
			for pages := 0; h.proc.copyPage(peer); pages++ {
				if pages == maxPages {
					w.fail("true-history", "%s never finishes its copy from %s", h.name, peer.host.name)
					return
				}
			}

			copies := h.proc.recordsByName()
			for name, originals := range peer.recordsByName() {
				if got := copies[name]; len(got) != 1 || !reflect.DeepEqual(got[0], originals[0]) {
					w.fail("true-history", "%s has %+v, and its peer %s has %+v", h.name, got, peer.host.name, originals)
					return
				}
			}
		}
	}
}

type recordName struct {
	id                 uint64
	event, key, client string
}

// recordsByName returns all records but the doubts, which each node dates itself. It leaves out what can change
// after a record was copied.
func (p *process) recordsByName() map[recordName][]adminapi.Record {
	all := make(map[recordName][]adminapi.Record)
	for _, r := range p.node.History(replication.HistoryQuery{Limit: 1 << 30, Others: func(string) bool { return true }}).Records {
		record := past.RecordOf(r, func([]byte) bool { return true })
		record.Similar, record.Unconfirmed = 0, false
		if record.Event != "doubt" {
			name := recordName{record.ID, record.Event + record.Outcome, r.Key, r.Who.Client}
			all[name] = append(all[name], record)
		}
	}
	return all
}
