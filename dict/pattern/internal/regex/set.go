package regex

import "math/bits"

// A set is a set of byte values, with one bit for each.
type set [4]uint64

func (s *set) add(b byte)      { s[b>>6] |= 1 << (b & 63) }
func (s *set) remove(b byte)   { s[b>>6] &^= 1 << (b & 63) }
func (s *set) has(b byte) bool { return s[b>>6]&(1<<(b&63)) != 0 }

func (s *set) addRange(from, to byte) {
	for b := int(from); b <= int(to); b++ {
		s.add(byte(b))
	}
}

func (s *set) addSet(o set) {
	for i := range s {
		s[i] |= o[i]
	}
}

func (s set) not() set {
	for i := range s {
		s[i] = ^s[i]
	}
	return s
}

func (s *set) len() int {
	n := 0
	for _, w := range s {
		n += bits.OnesCount64(w)
	}
	return n
}

// first returns the smallest byte of a set, 0 if the set is empty.
func (s *set) first() byte {
	for i, w := range s {
		if w != 0 {
			return byte(i*64 + bits.TrailingZeros64(w))
		}
	}
	return 0
}

// The letters of both cases lie in word 1 of a set, caseDistance bits apart.
const (
	upperCaseBits = (1<<26 - 1) << ('A' - 64)
	caseDistance  = 'a' - 'A'
)

func (s set) lower() set {
	s[1] = s[1]&^upperCaseBits | (s[1]&upperCaseBits)<<caseDistance
	return s
}

// fold adds the other case of each letter.
func (s set) fold() set {
	s = s.lower()
	s[1] |= (s[1] >> caseDistance) & upperCaseBits
	return s
}

// literal returns the only byte of s, in lower case. ok is false unless s holds one byte or both cases of one letter.
func (s set) literal() (b byte, ok bool) {
	s = s.lower()
	return s.first(), s.len() == 1
}

func (s *set) intersects(o set) bool {
	return s[0]&o[0]|s[1]&o[1]|s[2]&o[2]|s[3]&o[3] != 0
}

func anyByte() set { return set{}.not() }

func setOf(test func(b byte) bool) (s set) {
	for b := 0; b < 256; b++ {
		if test(byte(b)) {
			s.add(byte(b))
		}
	}
	return s
}

func lower(b byte) byte {
	if 'A' <= b && b <= 'Z' {
		return b + 'a' - 'A'
	}
	return b
}

func upper(b byte) byte {
	if 'a' <= b && b <= 'z' {
		return b - 'a' + 'A'
	}
	return b
}

func isUpper(b byte) bool  { return 'A' <= b && b <= 'Z' }
func isLower(b byte) bool  { return 'a' <= b && b <= 'z' }
func isDigit(b byte) bool  { return '0' <= b && b <= '9' }
func isAlpha(b byte) bool  { return isUpper(b) || isLower(b) }
func isAlnum(b byte) bool  { return isAlpha(b) || isDigit(b) }
func isWord(b byte) bool   { return isAlnum(b) || b == '_' }
func isSpace(b byte) bool  { return b == ' ' || '\t' <= b && b <= '\r' }
func isBlank(b byte) bool  { return b == ' ' || b == '\t' }
func isCntrl(b byte) bool  { return b < 0x20 || b == 0x7f }
func isPrint(b byte) bool  { return 0x20 <= b && b < 0x7f }
func isGraph(b byte) bool  { return 0x20 < b && b < 0x7f }
func isPunct(b byte) bool  { return isGraph(b) && !isAlnum(b) }
func isXDigit(b byte) bool { return isDigit(b) || 'a' <= b && b <= 'f' || 'A' <= b && b <= 'F' }

// class returns a named character class of the C locale. ok is false if POSIX does not have it.
func class(name string) (s set, ok bool) {
	tests := map[string]func(byte) bool{
		"alpha": isAlpha, "digit": isDigit, "alnum": isAlnum, "upper": isUpper, "lower": isLower, "space": isSpace,
		"blank": isBlank, "cntrl": isCntrl, "print": isPrint, "graph": isGraph, "punct": isPunct, "xdigit": isXDigit,
	}
	test, ok := tests[name]
	if ok {
		s = setOf(test)
	}
	return s, ok
}
