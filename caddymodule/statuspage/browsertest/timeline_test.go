package browsertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/nodetest"
)

func TestEarlierDrawsEveryRecordOfABusyKey(t *testing.T) {
	const total, maxPresses = 700, 100
	for name, pause := range map[string]time.Duration{"in a burst": 0, "over some seconds": 12 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			cluster, node := startOneNode(t)
			job := nodetest.Dial(t, node.Addr)
			for i := range total {
				job.Send(fmt.Sprintf("A+note=run-%d 60 0 k", i))
				job.Release(job.ReceiveGrant("k"), "k")
				time.Sleep(pause)
			}

			p := open(t, startBrowser(t), cluster.urls[node]+"#key=k", desktop)
			p.await("#timeline .note", "Press Earlier")

			// The page draws an answer before the next task, so a timer then sees it.
			p.run(`window.seen = new Set();
				window.collect = () => document.querySelectorAll("#timeline .track .bar").forEach((bar) => seen.add(bar.title.match(/run-\d+/)[0]))`)
			p.editResponses("history", `const until = Date.parse(new URL(this.url).searchParams.get("until"));
				if (until && (!body.more || Date.parse(body.records.at(-1).until) < until - 1)) {
					setTimeout(() => { window.loadedUntil = until - 1; });
				}`)
			for presses := 0; presses < maxPresses && !p.isTrue(`collect(), seen.has("run-0")`); presses++ {
				p.click("button[name=backward]")
				p.awaitTrue(`location.hash.endsWith("-" + window.loadedUntil)`)
			}
			p.awaitTrue(fmt.Sprintf("seen.size === %d", total))
		})
	}
}
