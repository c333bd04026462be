package wire

import "encoding/binary"

// scanner reads the fields of a line from left to right. Its results alias the line.
type scanner struct {
	rest []byte
	// spaced reports whether the previous field ended in a space, so that another must follow.
	spaced bool
}

// scan returns a scanner for the line, without one trailing CR.
func scan(line []byte) scanner {
	if n := len(line); n > 0 && line[n-1] == '\r' {
		line = line[:n-1]
	}
	return scanner{rest: line}
}

// head skips the first letter and reads the tag, which is 0 if there is none. malformed is empty on
// success.
func (s *scanner) head() (tag uint64, malformed Malformed) {
	s.rest = s.rest[1:]
	switch {
	case len(s.rest) == 0:
		return 0, ""
	case s.rest[0] == ' ':
		s.rest, s.spaced = s.rest[1:], true
		return 0, ""
	case s.rest[0] != '#':
		return 0, wantOp
	}
	s.rest = s.rest[1:]
	tag, ok := s.number()
	if !ok || tag == 0 {
		return 0, wantTag
	}
	return tag, ""
}

// field reads up to the next space. ok reports whether the field is nonempty and ends in a space.
func (s *scanner) field() (field []byte, ok bool) {
	if !s.spaced {
		return nil, false
	}
	// Fields are so short that a loop is faster than bytes.IndexByte.
	for end, b := range s.rest {
		if b == ' ' {
			field, s.rest = s.rest[:end], s.rest[end+1:]
			return field, end > 0
		}
	}
	field, s.rest, s.spaced = s.rest, nil, false
	return field, false
}

// spacedNumber reads a number that follows a space.
func (s *scanner) spacedNumber() (v uint64, ok bool) {
	if !s.spaced {
		return 0, false
	}
	return s.number()
}

// lastNumber reads a number that ends the line.
func (s *scanner) lastNumber() (v uint64, ok bool) {
	v, ok = s.spacedNumber()
	return v, ok && !s.spaced
}

// maxDigits is the length of the greatest number, 2^64-1.
const maxDigits = 20

// number reads a 64-bit decimal without leading zeros, and the space after it, if any.
func (s *scanner) number() (v uint64, ok bool) {
	safe := s.rest[:min(len(s.rest), maxDigits-1)] // So few digits cannot overflow.
	i := 0
	// Read eight digits at a time. A token has 19, and reading them one by one would take a tenth
	// of the time of a release.
	for i+8 <= len(safe) {
		eight, ok := eightDigits(binary.LittleEndian.Uint64(safe[i : i+8]))
		if !ok {
			break
		}
		v = v*1e8 + eight
		i += 8
	}
	for ; i < len(safe) && isDigit(safe[i]); i++ {
		v = v*10 + uint64(safe[i]-'0')
	}

	if i == maxDigits-1 && i < len(s.rest) && isDigit(s.rest[i]) {
		digit := uint64(s.rest[i] - '0')
		if v > (1<<64-1-digit)/10 {
			return 0, false
		}
		v = v*10 + digit
		i++
	}
	if i == 0 || i > 1 && s.rest[0] == '0' {
		return 0, false
	}
	return v, s.endNumber(i)
}

// endNumber skips n digits and a following space. It reports false if any other byte follows.
func (s *scanner) endNumber(n int) bool {
	s.spaced = n < len(s.rest)
	if !s.spaced {
		s.rest = nil
		return true
	}
	if s.rest[n] != ' ' {
		return false
	}
	s.rest = s.rest[n+1:]
	return true
}

// eachByte repeats a byte eight times, when multiplied by it.
const eachByte = 0x0101010101010101

// eightDigits parses eight bytes, loaded in little-endian order. ok reports whether all are digits.
func eightDigits(text uint64) (v uint64, ok bool) {
	v = text - '0'*eachByte
	// The sum sets the high bit of bytes above '9', and the difference that bit of bytes below '0'.
	if (text+(0x80-'9'-1)*eachByte|v)&(0x80*eachByte) != 0 {
		return 0, false
	}
	// Each multiplication joins neighbours: into groups of two digits, then four, then eight.
	v = v * (1 + 10<<8) >> 8 & 0x00ff00ff00ff00ff
	v = v * (1 + 100<<16) >> 16 & 0x0000ffff0000ffff
	return v * (1 + 10000<<32) >> 32, true
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }
