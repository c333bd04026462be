package replication_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/replication/revocation"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/testnode"
)

// These tests run in synctest bubbles, which fail if a goroutine is left over.

const shopToken = "the-access-token-of-the-shop"

// shopRules gives the identity shop all keys under shop/, and no right to anybody else.
func shopRules(quota access.Quota) *access.Rules {
	policy := access.Policy{
		Clients: []access.Client{{
			Name: "shop", Tokens: []access.TokenHash{sha256.Sum256([]byte(shopToken))},
			Certificates: []access.Field{{Name: "subject.common_name", Value: "shop"}},
			Grants:       []access.Grant{{Right: access.Acquire, Key: "shop/", Prefix: true}},
		}},
		Quotas: []access.PatternQuota{{Pattern: access.Pattern{Name: "shop"}, Quota: quota}},
	}
	return policy.Rules()
}

// shopCertificate is a chain whose first certificate names the shop.
type shopCertificate []*x509.Certificate

func (shopCertificate) Has(f access.Field) bool         { return f.Value == "shop" }
func (shopCertificate) Expires() time.Time              { return time.Time{} }
func (c shopCertificate) Chains() [][]*x509.Certificate { return [][]*x509.Certificate{c} }

// runNode starts a node. At the end of the test, its connections must have left nothing behind.
func runNode(t *testing.T, node *replication.Node, change func(*replication.Settings)) *replication.Node {
	t.Helper()
	t.Cleanup(func() { poll.UntilNil(t, node.CheckIdle) }) // A peer may be dialing the stopped node.
	testnode.Run(t, node, change)
	return node
}

func callerAt(addr string) replication.Caller {
	return replication.Caller{Addr: netip.MustParseAddrPort(addr)}
}

func TestConnectAppliesRulesAndAuditsTheCallersAddress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		core, trail := observer.New(zap.InfoLevel)
		node := runNode(t, replication.NewNode(), func(s *replication.Settings) {
			s.Options.Access, s.Audit = shopRules(access.Quota{}), zap.New(core)
		})
		locks, err := client.New([]string{"in-process"},
			client.WithDialer(node.Dialer(callerAt("192.0.2.1:1"))), client.WithAccessToken(shopToken))
		if err != nil {
			t.Fatal(err)
		}
		defer locks.Close(t.Context())
		if _, err := locks.TryAcquire(t.Context(), "shop/token"); err != nil {
			t.Error(err)
		}
		if _, err := locks.TryAcquire(t.Context(), "payroll"); !errors.Is(err, client.ErrRefused) {
			t.Errorf("got %v for a key outside the rules, want ErrRefused", err)
		}
		certified := callerAt("[fe80::2%any text]:2")
		certified.Certificate = shopCertificate{}
		nodetest.NewCaller(t, node.Connect(certified)).Acquire("60", "shop/certificate")
		nodetest.NewCaller(t, node.Connect(replication.Caller{})).Expect("A 60 0 shop/nobody", "E A denied shop/nobody")
		time.Sleep(time.Second)

		var got []string
		for _, line := range trail.FilterFieldKey("client_addr").All() {
			f := line.ContextMap()
			got = append(got, fmt.Sprintf("%s %s %q %s", f["event"], f["key"], f["identity"], f["client_addr"]))
		}
		if want := []string{
			`granted shop/token "shop" 192.0.2.1:1`, `denied payroll "shop" 192.0.2.1:1`,
			`granted shop/certificate "shop" [fe80::2]:2`, `denied shop/nobody "" memory`,
		}; !slices.Equal(got, want) {
			t.Errorf("got the audit trail %q, want %q", got, want)
		}
	})
}

func TestConnectAppliesRevocationLists(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		certificate, lists := revokedCertificate(t)
		node := runNode(t, replication.NewNode(), nil)
		c := nodetest.NewCaller(t, node.Connect(replication.Caller{Certificate: certificate}))
		c.Acquire("60", "before")
		node.SetRevoked(lists)
		c.Expect("A 60 0 after", "E A cert-revoked after")
	})
}

// revokedCertificate returns a certificate and lists that revoke it.
func revokedCertificate(t *testing.T) (shopCertificate, *revocation.Lists) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	public, key, err := ed25519.GenerateKey(nil)
	check(err)
	sign := func(template, issuer *x509.Certificate) *x509.Certificate {
		template.NotAfter = time.Now().Add(time.Hour)
		der, err := x509.CreateCertificate(rand.Reader, template, issuer, public, key)
		check(err)
		certificate, err := x509.ParseCertificate(der)
		check(err)
		return certificate
	}
	ca := &x509.Certificate{
		Subject: pkix.Name{CommonName: "CA"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	ca = sign(ca, ca)
	leaf := sign(new(x509.Certificate), ca)
	der, err := x509.CreateRevocationList(rand.Reader, &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour),
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: leaf.SerialNumber, RevocationTime: time.Now()}},
	}, ca, key)
	check(err)
	file, err := revocation.Parse("list", der)
	check(err)
	trusted := x509.NewCertPool()
	trusted.AddCert(ca)
	lists, err := revocation.New([]*revocation.File{file}, []*x509.CertPool{trusted})
	check(err)
	return shopCertificate{leaf, ca}, lists
}

func TestConnectAppliesTheQuotasOfAnIdentity(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := runNode(t, replication.NewNode(), func(s *replication.Settings) {
			s.Options.Access = shopRules(access.Quota{MaxConnections: 1, MaxKeys: 1})
		})
		shop := replication.Caller{Certificate: shopCertificate{}}
		first := nodetest.NewCaller(t, node.Connect(shop))
		first.Acquire("60", "shop/1")
		first.Expect("A 60 0 shop/2", "E A too-many-keys shop/2")
		nodetest.NewCaller(t, node.Connect(shop)).Expect("A 60 0 shop/3", "E A too-many-conns shop/3")
	})
}

func TestConnectFloodEvictsOnlyItsOwnNetwork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := runNode(t, replication.NewNode(), func(s *replication.Settings) {
			s.Options.Access, s.Options.MaxConnections = shopRules(access.Quota{}), 10
		})
		slow := nodetest.NewCaller(t, node.Connect(callerAt("192.0.2.1:1")))
		for i := range 2 * session.MinEvictable {
			synctest.Wait()
			nodetest.NewCaller(t, node.Connect(callerAt(fmt.Sprintf("[2001:db8::%x]:1", i))))
		}
		time.Sleep(2 * time.Second) // The summary is cached.
		if s := node.ConnSummary(); s.Network != "2001:db8::/64" || s.FromNetwork != session.MinEvictable-1 {
			t.Errorf("got %+v, want %d connections from the flood's network", s, session.MinEvictable-1)
		}
		slow.Expect("P", "P")
	})
}

func TestConnectToFullOrStoppedNodeIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := runNode(t, replication.NewNode(), func(s *replication.Settings) { s.Options.MaxConnections = 1 })
		expectRefusal := func(want error) {
			conn := node.Connect(replication.Caller{})
			nodetest.NewCaller(t, conn).Expect("A 60 0 k", "E A not-ready k")
			if err := conn.Wait(); !errors.Is(err, want) {
				t.Errorf("Wait returned %v, want %v", err, want)
			}
		}
		open := nodetest.NewCaller(t, node.Connect(replication.Caller{}))
		open.Expect("P", "P")
		expectRefusal(replication.ErrTooManyConnections)
		if err := node.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		open.ReadToEnd()
		expectRefusal(replication.ErrStopped)
	})
}

// A full node has its own path for peers, because it still accepts them from the network.
func TestConnectAcceptsNoPeer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := runNode(t, replication.NewNode(), func(s *replication.Settings) { s.Options.MaxConnections = 1 })
		t.Cleanup(synctest.Wait) // Shutdown does not wait for a connection that it has rejected.
		for _, state := range []string{"empty", "full"} {
			conn := node.Connect(replication.Caller{})
			c := nodetest.NewCaller(t, conn)
			c.Send(wire.PeerPrefix)
			if got := c.ReadToEnd(); len(got) != 1 || !strings.Contains(got[0], "is for clients") || conn.Wait() == nil {
				t.Errorf("%s node: got %q and the error %v, want a rejection", state, got, conn.Wait())
			}
			nodetest.NewCaller(t, node.Connect(replication.Caller{})).Expect("P", "P")
		}
	})
}

func TestConnectAppliesPipelinedRequestsAfterClose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys = 3000
		node := runNode(t, replication.NewNode(), nil)
		conn := node.Connect(replication.Caller{})
		c := nodetest.NewCaller(t, conn)
		for i := range keys {
			c.Send(fmt.Sprint("A 60 0 key/", i))
		}
		var releases []string
		for i := range keys {
			releases = append(releases, fmt.Sprint("R ", nodetest.TokenOf(t, c.Receive()), " key/", i))
		}
		c.Send(releases...)
		c.HangUp()
		if err := conn.Wait(); err != nil || node.Stats().Held != 0 {
			t.Errorf("got %d held keys and the error %v, want neither", node.Stats().Held, err)
		}
	})
}

// slowDisk lets the other goroutines run before each sync, so that an early reply would arrive
// first. It cannot sleep, because a goroutine that waits for a mutex stops the bubble's clock.
type slowDisk struct{ *memdisk.Dir }

func (d slowDisk) Open(name string) (journal.File, error) {
	file, err := d.Dir.Open(name)
	return slowFile{file}, err
}

// hasSynced reports whether the key would be on the disk after a loss of power.
func (d slowDisk) hasSynced(key string) bool {
	image := d.Fork()
	image.LosePower(func() bool { return false })
	for _, file := range image.Files() {
		if strings.Contains(string(file), key) {
			return true
		}
	}
	return false
}

type slowFile struct{ journal.File }

func (f slowFile) Sync() error {
	for range 1000 {
		runtime.Gosched()
	}
	return f.File.Sync()
}

func TestConnectRepliesOnlyWhenTheGrantIsOnDisk(t *testing.T) {
	t.Parallel()
	for name, peers := range map[string][]string{"single node": {"a:1"}, "quorum": {"a:1", "b:1", "c:1"}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node, disks := runDurableNodes(t, peers)
				c := nodetest.NewCaller(t, node.Connect(replication.Caller{}))
				for i := range 10 {
					key, synced := fmt.Sprint("durable/", i), 0
					c.Acquire("60", key)
					for _, disk := range disks {
						if disk.hasSynced(key) {
							synced++
						}
					}
					if synced <= len(disks)/2 {
						t.Errorf("%s was granted while it was on %d of %d disks", key, synced, len(disks))
					}
				}
			})
		})
	}
}

// runDurableNodes starts a single node that syncs its journal, or a quorum. It returns the first
// node once that is active, and the disks of all.
func runDurableNodes(t *testing.T, peers []string) (first *replication.Node, disks []slowDisk) {
	nodes := make(map[string]*replication.Node)
	for _, addr := range peers {
		nodes[addr] = replication.NewNode()
	}
	dial := func(_ context.Context, addr string) (net.Conn, error) {
		near, far := session.NewPipe(new(net.TCPAddr), new(net.TCPAddr))
		go func() {
			defer far.Close()
			_ = nodes[addr].Serve(far)
		}()
		return near, nil
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // The last dials reach stopped nodes.
	for _, addr := range peers {
		disk := slowDisk{new(memdisk.Dir)}
		disks = append(disks, disk)
		runNode(t, nodes[addr], func(s *replication.Settings) {
			s.Cluster = replication.Cluster{Advertise: addr, Peers: peers, Secrets: []string{"the secret of the peers"}, Dial: dial}
			s.Options.Journal, s.Options.Quorum = replication.JournalFsync, len(peers) > 1
			s.Journal = disk
		})
	}
	time.Sleep(20 * time.Second)
	first = nodes[peers[0]]
	if inQuorum := first.Status().Quorum != nil; inQuorum != (len(peers) > 1) {
		t.Fatalf("the first of %d nodes is in a quorum: %t", len(peers), inQuorum)
	}
	return first, disks
}
