package wire

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
)

// seeds is the number of random messages per test. A failure names its seed.
const seeds = 20_000

// rounds returns n in a full run, and a twentieth of it otherwise.
func rounds(n uint64) uint64 { return effort.Of(n/20, n) }

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 1)) }

func anyOf[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// anyUint returns a number of random length that is not below lo.
func anyUint(r *rand.Rand, lo uint64) uint64 { return max(lo, r.Uint64()>>r.IntN(64)) }

// anyTime returns whole milliseconds of random magnitude, up to limit.
func anyTime(r *rand.Rand, limit time.Duration) time.Duration {
	d := time.Duration(r.Int64N(int64(limit))) >> r.IntN(63)
	return max(d.Truncate(time.Millisecond), time.Millisecond)
}

// anyKey returns a valid key, often with spaces.
func anyKey(r *rand.Rand) []byte {
	key := make([]byte, 1+r.IntN(anyOf(r, 2, 20, MaxKey)))
	for i := range key {
		key[i] = anyOf(r, byte(r.Uint32()), ' ', 'k')
		if bytes.IndexByte([]byte("\x00\r\n"), key[i]) >= 0 {
			key[i] = '#'
		}
	}
	return key
}

// anyWord returns a nonempty field without space, LF or CR.
func anyWord(r *rand.Rand) []byte { return bytes.ReplaceAll(anyKey(r), []byte(" "), []byte("_")) }

func anyClient(r *rand.Rand) []byte {
	id := make([]byte, MinClientID+r.IntN(MaxClientID-MinClientID+1))
	for i := range id {
		id[i] = anyOf(r, []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-")...)
	}
	return id
}

// anyAccessToken returns a valid access token or nil.
func anyAccessToken(r *rand.Rand) []byte {
	if r.IntN(2) == 0 {
		return nil
	}
	token := make([]byte, MinAccessToken+r.IntN(MaxAccessToken-MinAccessToken+1))
	for i := range token {
		token[i] = byte('!' + r.IntN('~'-'!'+1))
	}
	return token
}

// anyRequest returns a valid request whose unused fields are zero.
func anyRequest(r *rand.Rand) Request {
	q := Request{Op: anyOf(r, OpHello, OpGiveUp, OpAcquire, OpRelease, OpKeep, OpCancel, OpQuery, OpWho, OpPing), Tag: anyOf(r, 0, anyUint(r, 1))}
	switch q.Op {
	case OpHello:
		q.Client, q.N, q.AccessToken = anyClient(r), anyUint(r, 1), anyAccessToken(r)
	case OpGiveUp:
		q.N = anyUint(r, 1)
	case OpAcquire:
		q.Lease, q.Wait = anyTime(r, maxTime), anyOf(r, Try, Forever, anyTime(r, MaxWait))
		q.Limit = anyOf(r, 0, Unlimited, 2+r.Uint32N(MaxLimit-1)>>r.IntN(20))
	case OpRelease:
		q.Token = anyUint(r, 0)
	case OpKeep:
		q.Token, q.Lease = anyUint(r, 0), anyTime(r, maxTime)
	case OpCancel:
		q.Target = anyUint(r, 1)
	}
	if q.Op.hasKey() {
		q.Key = anyKey(r)
	}
	return q
}

// anyReply returns a valid reply whose unused fields are zero.
func anyReply(r *rand.Rand) Reply {
	p := Reply{Kind: anyOf(r, []Kind("HXATRKCQWPME")...), Tag: anyOf(r, 0, anyUint(r, 1))}
	switch p.Kind {
	case KindHello:
		p.Role, p.Active, p.Generation = anyOf(r, RoleActive, RoleStandby), anyWord(r), anyUint(r, 0)
	case KindGaveUp:
		p.N = anyUint(r, 0)
	case KindGranted, KindReleased, KindKept:
		p.Token, p.Key = anyUint(r, 0), anyKey(r)
	case KindTimeout:
		p.Key = anyKey(r)
	case KindCancelled:
		p.Target, p.Key = anyUint(r, 0), anyKey(r)
	case KindQueried:
		p.Token, p.Left, p.Waiters, p.Key = anyUint(r, 0), anyOf(r, 0, anyTime(r, maxTime)), int(anyUint(r, 0)>>1), anyKey(r)
	case KindWho:
		p.Token, p.Holders, p.Age = anyUint(r, 0), int(anyUint(r, 0)>>1), anyOf(r, 0, anyTime(r, maxTime))
		p.Name, p.Key = anyOf(r, nil, anyClient(r)), anyKey(r)
	case KindMoved, KindError:
		return anyAnswer(r, p)
	}
	return p
}

// anyAnswer fills in an M or E.
func anyAnswer(r *rand.Rand, p Reply) Reply {
	if p.Kind == KindMoved {
		p.Addr = anyWord(r)
	}
	switch notice := r.IntN(4) == 0; {
	case notice && p.Kind == KindMoved:
		p.Generation = anyUint(r, 0)
		return p
	case notice:
		p.Text = anyKey(r)
		return p
	}
	p.Op = Op(anyRequest(r).Op.Letter())
	if p.Kind == KindError {
		p.Code = anyOf(r, codes[:]...)
	}
	if p.Op == OpCancel {
		p.Target = anyUint(r, 0)
	}
	if p.Op.hasKey() {
		p.Key = anyKey(r)
	}
	return p
}

func TestRandomRequestsRoundTrip(t *testing.T) {
	t.Parallel()
	for seed := range rounds(seeds) {
		want := anyRequest(newRand(seed))
		line := request(want)
		var got Request
		err := ParseRequest([]byte(strings.TrimSuffix(line, "\n")), &got)
		if err != nil || !equal(got, want) {
			t.Fatalf("seed %d:%s written as %q, read as%s, %v", seed, show(want), clip(line), show(got), err)
		}
	}
}

func TestRandomRepliesRoundTrip(t *testing.T) {
	t.Parallel()
	for seed := range rounds(seeds) {
		want := anyReply(newRand(seed))
		line := reply(want)
		var got Reply
		err := ParseReply([]byte(strings.TrimSuffix(line, "\n")), &got)
		if err != nil || !equal(got, want) {
			t.Fatalf("seed %d:%s written as %q, read as%s, %v", seed, show(want), clip(line), show(got), err)
		}
	}
}

func TestRandomTimesRoundUp(t *testing.T) {
	t.Parallel()
	r := newRand(2)
	for range rounds(seeds) {
		d := time.Duration(r.Int64N(int64(maxTime))) >> r.IntN(63)
		got := parseTime(appendTime(nil, d))
		if got < d || got-d >= time.Millisecond || got != parseTime(appendTime(nil, got)) {
			t.Fatalf("%d written as %s, read as %d", d, appendTime(nil, d), got)
		}
	}
}
