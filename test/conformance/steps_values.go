//go:build unix

package conformance

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

func (p *play) set(s step) error {
	args, err := p.args(s, 2, 3)
	if err != nil {
		return err
	}
	times, err := strconv.ParseUint(append(args, "1")[2], 10, 16)
	p.vars = p.vars.With(args[0], strings.Repeat(args[1], int(times)))
	return err
}

func (p *play) assert(s step) error {
	if len(s.Args) != 3 || s.Args[1] != "<" && s.Args[1] != "is" {
		return errors.New(`write "assert A < B" or "assert A is PATTERN"`)
	}
	if s.Args[1] == "is" {
		value, err := p.vars.Expand(s.Args[0])
		return cmp.Or(err, p.match(s.Args[0], s.Args[2], value))
	}
	a, b, err := p.integers(s.Args[0], s.Args[2])
	if err == nil && a >= b {
		return fmt.Errorf("%d is not less than %d", a, b)
	}
	return err
}

func (p *play) integers(first, second string) (a, b uint64, _ error) {
	a, errA := strconv.ParseUint(p.vars.Show(first), 10, 64)
	b, errB := strconv.ParseUint(p.vars.Show(second), 10, 64)
	return a, b, cmp.Or(errA, errB)
}

func (p *play) repeat(s step) error {
	times, rest := cutCount(s.Args)
	inner, err := s.With(rest)
	if times == 0 || err != nil {
		return errors.New(`write "repeat COUNT STEP"`)
	}
	for i := 1; i <= times; i++ {
		p.vars = p.vars.With("i", strconv.Itoa(i))
		if err := p.do(inner); err != nil {
			return fmt.Errorf("with $i = %d: %w", i, err)
		}
	}
	return nil
}

// cutCount removes a leading positive number from words. It returns 0 if there is none.
func cutCount(words []string) (count int, rest []string) {
	if len(words) > 0 {
		if count, err := strconv.Atoi(words[0]); err == nil && count > 0 {
			return count, words[1:]
		}
	}
	return 0, words
}

func (p *play) sleep(s step) error {
	d, err := time.ParseDuration(p.vars.Show(s.Args...))
	time.Sleep(d)
	return err
}

func (p *play) now(s step) error {
	if len(s.Args) != 1 {
		return errors.New(`write "now $NAME"`)
	}
	p.vars = p.vars.With(s.Args[0], p.log.millis(time.Now()))
	return nil
}

func (p *play) gap(s step) error {
	if len(s.Args) != 2 || len(s.Want) != 1 {
		return errors.New(`write "gap $FROM $TO -> RANGE"`)
	}
	from, to, err := p.integers(s.Args[0], s.Args[1])
	return cmp.Or(err, p.match("the gap", s.Want[0], fmt.Sprint(int64(to)-int64(from))))
}
