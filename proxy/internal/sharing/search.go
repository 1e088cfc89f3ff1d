package sharing

import (
	"bytes"

	"postraft/dict/mailaddr"
)

// maxAddress is the length of the longest valid address.
const maxAddress = 320

// A Search follows the keys of one client, to tell what each lookup is about. Postfix searches for an address with several keys:
//
//	ann@example.com   the subject is this key
//	ann               the subject is still ann@example.com
//	@example.com      likewise
//	example.com       the subject is this key, because an address can be listed although its domain is not
//
// Its zero value is ready for use.
type Search struct {
	address []byte // the last key that had both a user and a domain
}

// Subject returns the subject of the client's next key. The result is valid until the next call.
func (s *Search) Subject(key []byte) []byte {
	if user, _, hasAt := mailaddr.Cut(key); hasAt && len(user) > 0 {
		s.address = s.address[:0]
		if len(key) <= maxAddress {
			s.address = append(s.address, key...)
		}
		return key
	}
	user := mailaddr.LocalPart(s.address)
	if len(user) > 0 && (bytes.Equal(key, user) || bytes.Equal(key, s.address[len(user):])) {
		return s.address
	}
	return key
}

// IsRefusal reports whether a value of an access or transport table refuses mail. Such an answer is negative although its key was found,
// because a query can return it for any address that does not exist.
func IsRefusal(value []byte) bool {
	for _, action := range []string{"reject", "defer", "error:", "retry:"} {
		if len(value) >= len(action) && bytes.EqualFold(value[:len(action)], []byte(action)) {
			return true
		}
	}
	afterDigits := bytes.TrimLeft(value, "0123456789")
	hasReplyCode := len(value)-len(afterDigits) == 3 && (value[0] == '4' || value[0] == '5')
	return hasReplyCode && (len(afterDigits) == 0 || afterDigits[0] == ' ')
}
