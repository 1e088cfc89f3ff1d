package pattern

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/dict"
)

// MaxTime is the time limit for matching one key. It is measured as elapsed time, so a busy machine gets less done in
// it.
const MaxTime = 25 * time.Millisecond

// Rules are the compiled rules of a table.
type Rules struct {
	typ   string
	rules int // number of rules, without IF and ENDIF
	cidr  []cidrRule
	expr  *exprTable
	pool  sync.Pool // of *scratch
}

// A Match is the result of a lookup.
type Match struct {
	Found bool
	Value []byte
	Line  int    // of the rule that matched
	Rule  string // text of that rule
}

// Compile compiles the text of a table. It refuses the text if Postfix would skip a rule or warn about one. The error
// is a *dict.SourceError that lists the lines.
func Compile(typ string, text []byte) (*Rules, error) {
	r, _, err := compile(typ, text, false)
	return r, err
}

// CompileLenient is Compile, but it skips the rules that Postfix skips and returns warnings. It still refuses rules
// that are valid in Postfix but not supported by this package. Then the error is both a dict.ErrUnsupported and a
// *dict.SourceError.
func CompileLenient(typ string, text []byte) (r *Rules, warnings []dict.Problem, err error) {
	return compile(typ, text, true)
}

func compile(typ string, text []byte, lenient bool) (*Rules, []dict.Problem, error) {
	found := &dict.Diagnostics{Lenient: lenient}
	r := &Rules{typ: typ}
	var err error
	switch typ {
	case dict.TypeCIDR:
		b := &cidrBuilder{diagnostics: found}
		if err = eachRule(text, found, b.rule); err == nil {
			r.cidr, r.rules = b.finish()
		}
	case dict.TypeRegexp, dict.TypePCRE:
		b := &exprBuilder{diagnostics: found, pcre: typ == dict.TypePCRE}
		if err = eachRule(text, found, b.rule); err == nil {
			r.expr, r.rules = b.finish()
		}
		r.pool.New = func() any { return &scratch{} }
	default:
		err = fmt.Errorf("%w: %q is not a type of pattern table", dict.ErrBadSource, typ)
	}
	warnings, bad := found.Result()
	if bad != nil {
		err = bad
	}
	if err != nil {
		return nil, warnings, err
	}
	return r, warnings, nil
}

// Len returns the number of rules, without IF and ENDIF.
func (r *Rules) Len() int { return r.rules }

// Substitutes reports whether a rule has $number in its result.
func (r *Rules) Substitutes() bool {
	return r.expr != nil && slices.ContainsFunc(r.expr.rules, func(rule exprRule) bool { return rule.result.highestGroup > 0 })
}

// Match looks up a key. The caller must not modify the value. Of the flags only dict.NoRegSub has an effect: rules with
// $number in their result are ignored.
func (r *Rules) Match(key []byte, flags dict.Flags) (Match, error) {
	if bytes.IndexByte(key, 0) >= 0 {
		return Match{}, nil // the proxymap protocol cannot carry such a key
	}
	if r.typ == dict.TypeCIDR {
		return matchAddress(r.cidr, key), nil
	}
	s := r.pool.Get().(*scratch)
	defer r.pool.Put(s)
	return r.expr.match(s, key, flags&dict.NoRegSub != 0)
}
