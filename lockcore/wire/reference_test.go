package wire

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The reference parser follows docs/reference/protocol.md literally, with regular expressions and big
// numbers. It is written independently of the real parser, so a bug goes unseen only if both have
// it.

var (
	refHead   = regexp.MustCompile(`(?s)^([HXARKCQPL])(?:#([^ +]*))?(?:\+[a-z0-9-]+(?:=[!-*,-~]*)?)*(?: (.*))?$`)
	refExtend = regexp.MustCompile(`^K[^ ]*\+extend[ +]`)
	refRaise  = regexp.MustCompile(`^K[^ ]*\+raise=([^ +]*)`)
	refRank   = regexp.MustCompile(`^K[^ ]*\+rank=([^ +]*)`)
	refFinal  = regexp.MustCompile(`^[RK][^ ]*\+final[ +]`)
	refManual = regexp.MustCompile(`^R[^ ]*\+manual[ +]`)
	refNumber = regexp.MustCompile(`^(?:0|[1-9][0-9]*)$`)
	refTime   = regexp.MustCompile(`^[0-9]+(?:\.[0-9]{1,3})?$`)
	refClient = regexp.MustCompile(`^[A-Za-z0-9._-]{16,64}$`)
	refAccess = regexp.MustCompile(`^[!-~]{24,256}$`)
)

// refFields is how many fields each op has, the key included.
var refFields = map[Op]int{
	OpHello: 2, OpGiveUp: 1, OpAcquire: 3, OpRelease: 2, OpKeep: 3, OpCancel: 2, OpQuery: 1, OpPing: 0, OpList: 2,
}

// refMalformed stands for any Malformed error.
const refMalformed Malformed = "malformed"

// refParse reads a line without its LF.
func refParse(line string) (r Request, err error) {
	line = strings.TrimSuffix(line, "\r")
	m := refHead.FindStringSubmatchIndex(line)
	if m == nil {
		return r, refMalformed
	}
	r.Op = Op(line[0])
	r.Extend = refExtend.MatchString(line)
	r.Manual = refManual.MatchString(line)
	r.Final = refFinal.MatchString(line)
	ok := true
	if m[4] >= 0 {
		r.Tag, ok = refPositive(line[m[4]:m[5]])
	}
	var fields []string
	if m[6] >= 0 {
		fields = strings.SplitN(line[m[6]:m[7]], " ", max(1, refFields[r.Op]))
	}
	if r.Op == OpHello && len(fields) == 2 {
		if n, access, more := strings.Cut(fields[1], " "); more {
			fields[1], r.AccessToken = n, []byte(access)
			ok = ok && refAccess.MatchString(access)
		}
	}
	if !ok || len(fields) != refFields[r.Op] {
		return r, refMalformed
	}

	if r.Op == OpList {
		return refMember(r, fields[0], fields[1])
	}
	r, err = refRead(r, fields)
	if rank := refRank.FindStringSubmatch(line); rank != nil && r.Op == OpWho {
		r.Token, r.Ranked = refUint(rank[1])
		if !r.Ranked {
			return r, refMalformed
		}
	}
	if raise := refRaise.FindStringSubmatch(line); raise != nil && err == nil && r.Op == OpKeep {
		r.Limit, ok = refLimit(raise[1])
		if !ok || r.Extend {
			return r, CodeBadLimit
		}
	}
	return r, err
}

func refRead(r Request, fields []string) (Request, error) {
	ok, lease, wait := true, "1", "1"
	switch r.Op {
	case OpHello:
		r.Client = []byte(fields[0])
		r.N, ok = refPositive(fields[1])
		ok = ok && refClient.MatchString(fields[0])
	case OpGiveUp:
		r.N, ok = refPositive(fields[0])
	case OpAcquire:
		lease, wait = fields[0], fields[1]
	case OpRelease:
		r.Token, ok = refUint(fields[0])
	case OpKeep:
		r.Token, ok = refUint(fields[0])
		lease = fields[1]
	case OpCancel:
		r.Target, ok = refPositive(fields[0])
	}
	if !ok || lease == "" || wait == "" {
		return r, refMalformed
	}
	if !r.Op.hasKey() {
		return r, nil
	}
	r.Key = []byte(fields[len(fields)-1])
	return refRefuse(r, lease, wait)
}

// refRefuse checks the reasons for a refusal in their order of precedence.
func refRefuse(r Request, lease, wait string) (Request, error) {
	key := string(r.Key)
	longest := "E#18446744073709551615 C too-many-waiters 18446744073709551615 " + key + "\r\n"
	switch {
	case len(longest) > MaxLine:
		return r, refMalformed
	case key == "" || len(key) > 1024 || strings.ContainsAny(key, "\x00\r"):
		return r, CodeBadKey
	}
	if r.Op == OpKeep && r.Token == 0 && lease == "who" {
		r.Op = OpWho
		return r, nil
	}
	if limit, ok := strings.CutPrefix(lease, "who/"); ok && r.Op == OpKeep && r.Token == 0 {
		r.Op = OpWho
		if r.Limit, ok = refLimit(limit); !ok {
			return r, CodeBadLimit
		}
		return r, nil
	}
	if r.Op == OpKeep && r.Token == 0 && lease == "ready" {
		r.Op = OpReady
		return r, nil
	}
	if r.Op == OpKeep && r.Token == 0 && lease == "can" {
		r.Op = OpCan
		return r, nil
	}
	limit := "1"
	if parts := strings.SplitN(lease, "/", 2); r.Op == OpAcquire && len(parts) == 2 {
		lease, limit = parts[0], parts[1]
	}
	var ok bool
	lo, hi := big.NewRat(1, 1000), big.NewRat(math.MaxInt64, 1e9)
	if r.Lease, ok = refSeconds(lease, lo, hi); !ok {
		return r, CodeBadLease
	}
	if r.Limit, ok = refLimit(limit); !ok {
		return r, CodeBadLimit
	}
	if r.Wait, ok = refWait(wait); !ok {
		return r, CodeBadWait
	}
	if r.Op != OpAcquire {
		r.Wait = 0
	}
	if r.Op != OpAcquire && r.Op != OpKeep {
		r.Lease = 0
	}
	return r, nil
}

// refMember reads a member of a pool. Its line gets no reply, so it cannot be refused.
func refMember(r Request, limit, key string) (Request, error) {
	r.Key, r.Excluded = []byte(key), limit == "0"
	ok := true
	if !r.Excluded {
		r.Limit, ok = refLimit(limit)
	}
	if !ok || key == "" || len(key) > 1024 || strings.ContainsAny(key, "\x00\r") {
		return r, refMalformed
	}
	return r, nil
}

func refLimit(s string) (uint32, bool) {
	switch s {
	case "*":
		return math.MaxUint32, true
	case "1":
		return 0, true
	}
	if n, ok := refPositive(s); ok && n <= 1e6 {
		return uint32(n), true
	}
	return 0, false
}

func refWait(s string) (time.Duration, bool) {
	switch s {
	case "try":
		return 0, true
	case "0":
		return math.MaxInt64, true
	}
	return refSeconds(s, big.NewRat(1, 1000), big.NewRat(1<<31, 1))
}

func refSeconds(s string, lo, hi *big.Rat) (time.Duration, bool) {
	if !refTime.MatchString(s) {
		return 0, false
	}
	v, _ := new(big.Rat).SetString(s)
	if v.Cmp(lo) < 0 || v.Cmp(hi) > 0 {
		return 0, false
	}
	nanos := v.Mul(v, big.NewRat(1e9, 1))
	return time.Duration(nanos.Num().Int64()), true
}

func refUint(s string) (uint64, bool) {
	v, err := strconv.ParseUint(s, 10, 64)
	return v, err == nil && refNumber.MatchString(s)
}

func refPositive(s string) (uint64, bool) {
	v, ok := refUint(s)
	return v, ok && v > 0
}

// compareWithReference describes how the two parsers disagree, or returns "".
func compareWithReference(line string) string {
	var got Request
	err := ParseRequest([]byte(line), &got)
	want, wantErr := refParse(line)
	if _, malformed := err.(Malformed); malformed && wantErr == refMalformed {
		return ""
	}
	if err != wantErr {
		return fmt.Sprintf("%s: got %v, want %v", clip(line), err, wantErr)
	}
	if err != nil { // The times of a refused request are undefined.
		got.Lease, got.Wait, want.Lease, want.Wait = 0, 0, 0, 0
	}
	if !equal(got, want) {
		return clip(line) + ": got" + show(got) + ", want" + show(want)
	}
	return ""
}
