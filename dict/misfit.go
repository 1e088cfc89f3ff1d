package dict

import (
	"bytes"
	"fmt"
	"iter"
	"net/netip"
	"regexp"
)

// Somebody may import the rules of a cidr, regexp or pcre table as a table of fixed keys by mistake. CheckNoRules notices that.

// expression matches the regular expression at the beginning of a rule, with its flags.
var expression = regexp.MustCompile(`^!?/(\\.|[^\\/])*/[A-Za-z]*\s`)

// isExpression reports whether an entry looks like a rule of a regexp or pcre table. Slashes alone are no sign: X.400 addresses
// have them, as in /c=us/o=example/. So there must be a character that is special in regular expressions.
func isExpression(key, value []byte) bool {
	return (key[0] == '/' || key[0] == '!') &&
		bytes.ContainsAny(expression.Find(fmt.Appendf(nil, "%s %s ", key, value)), `^$\*|[`)
}

// CheckNoRules returns an ErrBadSource if most of count entries look like the rules of a pattern table. Postfix would never
// find them in a table of fixed keys.
func CheckNoRules(entries iter.Seq2[[]byte, []byte], count int) error {
	networks, expressions, others := 0, 0, 0
	for key, value := range entries {
		switch {
		case bytes.IndexByte(key, '/') < 0:
			others++
		case isExpression(key, value):
			expressions++
		default:
			if _, err := netip.ParsePrefix(string(key)); err != nil {
				others++
				continue
			}
			networks++
		}
		if others >= (count+1)/2 {
			return nil
		}
	}
	types := TypeCIDR
	if expressions > networks {
		types = TypeRegexp + " or " + TypePCRE
	} else if networks == 0 {
		return nil
	}
	return &RulesError{Rules: networks + expressions, Entries: count, Types: types}
}

// A RulesError reports that the entries for a table of fixed keys look like the rules of a pattern table. It is an ErrBadSource.
type RulesError struct {
	Rules   int    // entries that look like rules
	Entries int    // all entries
	Types   string // the table types that the rules would suit, for display
}

// Error implements error.
func (e *RulesError) Error() string {
	return fmt.Sprintf("%d of %d entries look like rules for a table of type %s", e.Rules, e.Entries, e.Types)
}

// Is makes the error match ErrBadSource.
func (e *RulesError) Is(target error) bool {
	return target == ErrBadSource
}
