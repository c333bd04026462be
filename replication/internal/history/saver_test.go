package history_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/history"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/test/memdisk"
)

// onDisk is like onStage for a node that saves its history. The test starts the node.
func onDisk(t *testing.T, play func(s stage, disk *memdisk.Dir)) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h, disk := hosttest.NewHost(t), new(memdisk.Dir)
		h.Options.ClientTimeout, h.History = 24*time.Hour, disk
		play(stage{h, t}, disk)
	})
}

// playNight leaves records of several kinds, and ends within a step of the charts.
func (s stage) playNight() {
	ann, bob := s.client("ann"), s.client("bob")
	s.run(ann, time.Second, "K+final+outcome=3 %d 1 job")
	ann.Send("A 70 0 k\xff").Take()
	bob.Send("A#1 60 2 k\xff")
	pass(3 * time.Second)
	for range 8 { // The last ones only add to the count of a saved record.
		bob.Send("A 60 try k\xff").Take()
		pass(3 * time.Second)
	}
	pass(50 * time.Second)
}

// remembered returns the records, the rankings and the first point as text.
func (s stage) remembered() string {
	hour, day := s.Node.MostContended(10, nil)
	all := []any{hour, day, s.Node.Load()[0], s.Node.Coverage().KnownSince}
	for _, r := range s.records() {
		all = append(all, r, []byte(r.Key), r.Similar())
	}

	text, err := json.Marshal(all)
	if err != nil {
		s.t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "[]", "null")
}

func TestHistorySurvivesCrashesAndRestarts(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		s.Start()
		s.playNight()
		want := s.remembered()

		losePower := func() {
			s.Kill()
			disk.LosePower(func() bool { return false })
		}
		for i, stop := range []func(){s.Kill, s.MustStop, losePower} {
			stop()
			pass(time.Minute)
			s.Start()
			pass(5 * time.Second)

			if got := s.remembered(); got != want {
				s.t.Fatalf("start %d: got\n%s\nwant\n%s", i, got, want)
			}
			if p := s.Node.Coverage().Periods; len(p) != i+2 || p[i].Cut == (i == 1) || p[i+1].From.Sub(p[i].Until) < time.Minute {
				s.t.Errorf("start %d: got the periods %+v", i, p)
			}
		}
		if got := len(s.Node.Load()); got < 3 {
			s.t.Errorf("got %d points, want the unfinished steps too", got)
		}
	})
}

func TestStopSavesTheLastMoment(t *testing.T) {
	onDisk(t, func(s stage, _ *memdisk.Dir) {
		s.Start()
		ann := s.client("ann")
		ann.Send("A 60 0 k").Take()
		ann.Send(fmt.Sprintf("R+final+outcome=ok %d k", s.token("k"))).Take()

		s.MustStop()
		s.Start()
		s.expect("run k ann 0s")
	})
}

func TestChartsAndRankingsAgeWhileTheNodeIsDown(t *testing.T) {
	onDisk(t, func(s stage, _ *memdisk.Dir) {
		s.Start()
		s.playNight()
		for _, want := range []int{1, 0} {
			s.MustStop()
			pass(13 * time.Hour)
			s.Start()
			if hour, day := s.Node.MostContended(10, nil); len(hour) != 0 || len(day) != want || len(s.Node.Load()) != 2*want {
				s.t.Errorf("got %d keys of the hour, %d of the day and %d points, want 0, %d and %d", len(hour), len(day), len(s.Node.Load()), want, 2*want)
			}
		}
	})
}

func sample(t *testing.T) []byte {
	file, err := os.ReadFile("testdata/history-1")
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestVersion1StaysReadable(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		disk.Put("history", sample(s.t))
		pass(10 * time.Minute)
		s.Start()

		s.expect("run job ann 1s", "wait timed-out k\xff bob 2s, ann 2s held",
			"skipped k\xff bob 0s, ann 3s held", "skipped k\xff bob 0s, ann 6s held", "skipped k\xff bob 0s, ann 9s held",
			"skipped k\xff bob 0s, ann 12s held", "skipped k\xff bob 0s, ann 15s held", "expired k\xff ann 1m10s")
		records := s.records()
		hour, _ := s.Node.MostContended(10, nil)
		if records[0].Outcome != 3 || records[6].Similar() != 3 || hour[0].Total != 2*time.Second || s.Node.Load()[0].Waiting != 1 || len(s.Node.Coverage().Periods) != 2 {
			s.t.Errorf("got %s", s.remembered())
		}
	})
}

func TestDamageCostsOnlyWhatItHitsAndIsNoDoubt(t *testing.T) {
	t.Parallel()
	file := sample(t)
	for name, c := range map[string]struct {
		file            []byte
		records         int
		warned, thinned bool
	}{
		"a torn end":      {file[:len(file)-9], 8, false, false},
		"a changed digit": {bytes.Replace(file, []byte(`"outcome":3`), []byte(`"outcome":4`), 1), 7, true, true},
		"a later version": {bytes.Replace(file, []byte("history 1"), []byte("history 2"), 1), 0, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			onDisk(t, func(s stage, disk *memdisk.Dir) {
				disk.Put("history", c.file)
				s.Start()

				page := s.Node.History(replication.HistoryQuery{Limit: 99})
				if len(page.Records) != c.records || page.ThinnedUntil.IsZero() == c.thinned || s.Warned("history-unreadable") != c.warned || s.Node.Status().Doubt != nil {
					s.t.Errorf("got %+v and the warnings %q", page, s.Warnings())
				}
			})
		})
	}
}

func TestHangingDiskDelaysNoStartGrantOrStop(t *testing.T) {
	t.Parallel()
	for _, hangs := range []string{"read", "write", "sync", "rename"} {
		t.Run(hangs, func(t *testing.T) {
			onDisk(t, func(s stage, disk *memdisk.Dir) {
				thaw := make(chan struct{})
				disk.Before(func(op, _ string) {
					if op == hangs {
						<-thaw
					}
				})

				began := time.Now()
				s.Start()
				ann := s.client("ann")
				s.run(ann, 0, "R+final+outcome=ok %d job")
				s.expect("run job ann 0s")
				ann.HangUp()
				s.MustStop()
				if took := time.Since(began); took != 2*time.Second {
					s.t.Errorf("it took %s, want only the two seconds after the run", took)
				}

				thaw <- struct{}{} // The bubble fails here unless the disk has really hung.
				close(thaw)
			})
		})
	}
}

func TestSavingCatchesUpAfterAFullDiskOrADeletion(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		s.Start()
		for i, fault := range []func(){func() { disk.Fill(true) }, func() { _ = disk.Remove("history") }} {
			ann := s.client("ann")
			fault()
			s.run(ann, time.Minute/2, "R+final+outcome=ok %d job")
			disk.Fill(false)
			pass(time.Minute)

			s.Kill()
			s.Start()
			if got := len(s.records()); got != i+1 || !s.Warned("history-not-saved") {
				s.t.Errorf("got %d records and the warnings %q, want %d records", got, s.Warnings(), i+1)
			}
		}
	})
}

// nearlyFull is a disk with 1 MiB left.
type nearlyFull struct{ *memdisk.Dir }

func (nearlyFull) Free() (uint64, error) { return 1 << 20, nil }

func TestHistoryLeavesTheLastSpaceToTheJournal(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		s.History = nearlyFull{disk}
		s.Start()
		s.MustStop()
		if files := disk.Files(); len(files) != 0 || !s.Warned("history-not-saved") {
			s.t.Errorf("got the files %q and the warnings %q", files, s.Warnings())
		}
	})
}

func TestFileStaysSmallInAFloodAndKeepsTheIncident(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		s.Options.MaxHistory = 400 << 10
		s.Start()
		ann := s.client("ann")
		s.run(ann, 0, "R+final+outcome=1 %d job")

		for i := range 3000 { // They take 4 MiB.
			ann.Send(fmt.Sprintf("A 1 0 %01000d", i))
			if i%100 != 0 {
				continue
			}
			pass(time.Second)
			if size := len(disk.Files()["history"]); size > 2<<20 {
				s.t.Fatalf("the file has %d bytes", size)
			}
		}

		s.MustStop()
		s.Start()
		if records := s.records(); len(records) < 200 || records[0].Key != "job" {
			s.t.Errorf("got %d records, want a full history that begins with the failed run", len(records))
		}
	})
}

func TestIdleMomentThatWasSavedDoesNotBecomeAnOutage(t *testing.T) {
	onDisk(t, func(s stage, _ *memdisk.Dir) {
		s.Start()
		pass(1900 * time.Millisecond)
		past := s.Node.Parts().History
		past.NoteStatus(service.Status{Mode: service.Frozen})
		pass(200 * time.Millisecond) // The saver runs meanwhile.
		past.NoteStatus(service.Status{Mode: service.Deciding})
		pass(time.Minute)
		s.MustStop()
		s.Start()

		if idle := s.Node.Coverage().Idle; len(idle) > 0 {
			s.t.Errorf("got the idle times %+v, want none", idle)
		}
	})
}

func TestStartWithTheLowestLimitErasesTheRankingsToo(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		s.Start()
		s.playNight()
		s.MustStop()

		s.Options.MaxHistory = 1
		s.Start()
		pass(3 * time.Second)
		if file := disk.Files()["history"]; bytes.Contains([]byte(file), []byte(`"key"`)) {
			s.t.Errorf("got the file\n%s", file)
		}
	})
}

func TestLoweredLimitErasesTheFileAndNoPeerBringsTheRecordsBack(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		peer := newStage(s.t)
		peer.Node.Parts().History.SetAddress("peer")
		peer.playNight()
		s.Start()
		s.playNight()
		copyAndCount := func() int {
			own := s.Node.Parts().History
			own.Take(peer.Node.Parts().History.Answer(own.Question(), history.PageBytes))
			pass(3 * time.Second)
			return len(own.Records(history.Query{Others: func(string) bool { return true }, Events: []string{"run", "wait"}, Limit: 99}).Records)
		}
		if got := copyAndCount(); got != 4 {
			s.t.Fatalf("got %d records, want two of each node", got)
		}

		s.erase()
		got, file := copyAndCount(), disk.Files()["history"]
		if got > 0 || bytes.Contains([]byte(file), []byte(`"key"`)) {
			s.t.Errorf("got %d records and the file\n%s", got, file)
		}

		s.Kill()
		s.Start()
		s.records() // It waits for the file.
		if got := copyAndCount(); got > 0 {
			s.t.Errorf("got %d records after a restart", got)
		}
	})
}

// shrinking is a disk that can become nearly full.
type shrinking struct {
	*memdisk.Dir
	nearlyFull atomic.Bool
}

func (d *shrinking) Free() (uint64, error) {
	if d.nearlyFull.Load() {
		return 1 << 20, nil
	}
	return 1 << 40, nil
}

// erase takes the manual's steps, without a pause between them.
func (s stage) erase() {
	for _, limit := range []int{1, s.Options.MaxHistory} {
		s.Options.MaxHistory = limit
		s.Reload()
	}
}

func (s stage) expectErased(disk *memdisk.Dir) {
	s.t.Helper()
	s.expect()
	if _, day := s.Node.MostContended(10, nil); len(day) > 0 {
		s.t.Errorf("the rankings still name %q", day[0].Key)
	}
	for name, file := range disk.Files() {
		if bytes.Contains(file, []byte(`"key"`)) {
			s.t.Errorf("got the file %s:\n%s", name, file)
		}
	}
}

func TestErasureOnANearlyFullDiskOutlastsACrash(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		space := &shrinking{Dir: disk}
		s.History = space
		s.Start()
		s.playNight()
		space.nearlyFull.Store(true)
		pass(5 * time.Second) // A save fails, and the next attempt is a minute away.

		s.erase()
		pass(3 * time.Second)
		s.Kill()
		s.Start()
		s.expectErased(disk)
	})
}

func TestErasureIsRepeatedUntilTheFileCanBeRemoved(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		s.Start()
		s.playNight()
		disk.FailAll(syscall.EIO)
		s.erase()
		pass(5 * time.Second)

		disk.FailAll(nil)
		disk.Fill(true)
		pass(3 * time.Second)
		s.expectErased(disk)
	})
}

func TestErasureWhileTheFileLoadsLeavesNothing(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		s.Start()
		s.playNight()
		s.MustStop()

		thaw := make(chan struct{})
		disk.Before(func(string, string) { <-thaw })
		s.Start()
		s.erase()
		close(thaw)
		pass(3 * time.Second)
		s.expectErased(disk)
	})
}

func TestLoweredLimitShrinksTheFileAtOnce(t *testing.T) {
	onDisk(t, func(s stage, disk *memdisk.Dir) {
		s.Start()
		s.playNight()
		s.Options.MaxHistory = 2 << 10
		s.Reload()
		pass(3 * time.Second)
		if got, want := bytes.Count(disk.Files()["history"], []byte(`{"record":`)), len(s.records()); got != want || want == 0 || want > 4 {
			s.t.Errorf("the file has %d records, want the %d that fit", got, want)
		}
	})
}
