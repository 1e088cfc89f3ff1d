package wire

// This file reads and writes attribute lists, which have the form {name NUL value NUL} NUL.

import (
	"bytes"
	"strconv"
)

// Announcement is the attribute list that a server sends first, since Postfix 3.6.
const Announcement = "protocol\x00proxymap_protocol\x00\x00"

// MaxList is the size in bytes of the longest list that a receiver should keep in memory. The longest lists of Postfix are a little
// longer than its header_size_limit, which is 102400 by default.
const MaxList = 1 << 20

// Cut splits received data after its first attribute list. If that list is incomplete, it returns nil and all the data.
func Cut(data []byte) (list, rest []byte) {
	rest = data
	for len(rest) > 0 && rest[0] != 0 {
		_, rest = cutField(rest) // the name
		_, rest = cutField(rest) // the value
	}
	if len(rest) == 0 {
		return nil, data
	}
	size := len(data) - len(rest) + 1
	return data[:size], data[size:]
}

// cutField splits data around its first NUL. Both results are nil if there is none.
func cutField(data []byte) (field, rest []byte) {
	end := bytes.IndexByte(data, 0)
	if end < 0 {
		return nil, nil
	}
	return data[:end], data[end+1:]
}

// A scanner reads the attributes of a complete list in order. It remembers a failure, so the caller needs only one check at the end.
type scanner struct {
	rest      []byte
	hasFailed bool
}

// isAt reports whether the next attribute has this name. It is false after a failure.
func (s *scanner) isAt(name string) bool {
	end := len(name)
	return !s.hasFailed && len(s.rest) > end && s.rest[end] == 0 && string(s.rest[:end]) == name
}

// text reads the next attribute, which must have this name.
func (s *scanner) text(name string) []byte {
	if !s.isAt(name) {
		s.hasFailed = true
		return nil
	}
	value, rest := cutField(s.rest[len(name)+1:])
	s.rest = rest
	return value
}

// number is text for a decimal number. Like Postfix, it ignores overflow beyond 32 bits.
func (s *scanner) number(name string) uint32 {
	digits := s.text(name)
	if len(digits) == 0 {
		s.hasFailed = true
	}
	var number uint32
	for _, digit := range digits {
		if digit < '0' || digit > '9' {
			s.hasFailed = true
			return 0
		}
		number = number*10 + uint32(digit-'0')
	}
	return number
}

func appendText(dst []byte, name string, value []byte) []byte {
	dst = append(dst, name...)
	dst = append(dst, 0)
	dst = append(dst, value...)
	return append(dst, 0)
}

func appendNumber(dst []byte, name string, value uint32) []byte {
	dst = append(dst, name...)
	dst = append(dst, 0)
	dst = strconv.AppendUint(dst, uint64(value), 10)
	return append(dst, 0)
}

func appendEnd(dst []byte) []byte {
	return append(dst, 0)
}
