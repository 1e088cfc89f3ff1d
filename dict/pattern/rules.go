package pattern

import (
	"bytes"
	"fmt"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/pattern/internal/memsize"
)

// Rules are the compiled rules of a table.
type Rules struct {
	outline
	typ         string
	table       table
	substitutes bool
	size        int64
}

// A table is the part of Rules that depends on their type.
type table interface {
	// match returns the first entry that matches key, or noEntry, and its result. Any goroutine may call it. It fails with
	// ErrOverBudget if it needs more than budget steps and budget is below maxSteps.
	match(key []byte, flags dict.Flags, budget int) (index int32, value []byte, err error)

	// bytes returns the memory that the table occupies, without the outline.
	bytes() int64
}

// A parser reads the lines of one type of table.
type parser interface {
	// parse adds one logical line to the outline, or reports to the diagnostics why it cannot. An error ends the reading.
	parse(line int, text string) error

	// build returns the table of all lines. entries are those of the finished outline.
	build(entries []entry) table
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
	r, _, err := compile(nil, typ, text, false)
	return r, err
}

// CompileLenient is Compile, but it skips the rules that Postfix skips and returns warnings. It still refuses rules
// that are valid in Postfix but not supported by this package. Then the error is both a dict.ErrUnsupported and a
// *dict.SourceError.
func CompileLenient(typ string, text []byte) (r *Rules, warnings []dict.Problem, err error) {
	return compile(nil, typ, text, true)
}

func compile(memory *budget.Reservation, typ string, text []byte, lenient bool) (*Rules, []dict.Problem, error) {
	parsed, warnings, err := parse(memory, typ, text, lenient)
	if err != nil {
		return nil, warnings, err
	}
	r := &Rules{
		outline: parsed.outline,
		typ:     typ,
		table:   parsed.parser.build(parsed.outline.entries),
	}
	if expr, ok := r.table.(*exprTable); ok {
		r.substitutes = expr.highestGroup > 0
	}
	r.size = memsize.Of[Rules]() + r.outline.bytes() + r.table.bytes()
	return r, warnings, nil
}

// A parsedText is a valid table that has no index yet.
type parsedText struct {
	outline outline
	parser  parser
}

// parse finds all problems of a text. Building the index cannot fail, so callers that only validate stop here.
func parse(memory *budget.Reservation, typ string, text []byte, lenient bool) (parsedText, []dict.Problem, error) {
	diagnostics := &dict.Diagnostics{Lenient: lenient}
	builder := &outlineBuilder{}
	var parsed parsedText
	switch typ {
	case dict.TypeCIDR:
		parsed.parser = &cidrParser{diagnostics: diagnostics, outline: builder}
	case dict.TypeRegexp, dict.TypePCRE:
		parsed.parser = &exprParser{diagnostics: diagnostics, outline: builder, pcre: typ == dict.TypePCRE}
	default:
		return parsed, nil, fmt.Errorf("%w: %q is not a type of pattern table", dict.ErrBadSource, typ)
	}
	readErr := eachRule(text, diagnostics, withinBudget(memory, typ, parsed.parser))
	if refusal := memory.Err(); refusal != nil {
		return parsed, nil, refusal
	}
	if readErr == nil {
		parsed.outline = builder.finish(diagnostics)
	}
	warnings, err := diagnostics.Result()
	if err != nil {
		return parsed, warnings, err
	}
	return parsed, warnings, readErr
}

// Len returns the number of rules, without IF and ENDIF.
func (r *Rules) Len() int { return r.rules }

// Substitutes reports whether a rule has $number in its result.
func (r *Rules) Substitutes() bool { return r.substitutes }

// Bytes estimates the heap memory that the compiled rules occupy, to within about a tenth. It leaves out the garbage of the
// compilation, and the working memory of lookups in progress.
func (r *Rules) Bytes() int64 { return r.size }

// Match looks up a key. The caller must not modify the value. Of the flags only dict.NoRegSub has an effect: rules with
// $number in their result are ignored. If the key takes too much work, the error is a *LimitError.
func (r *Rules) Match(key []byte, flags dict.Flags) (Match, error) {
	return r.MatchWithin(key, flags, maxSteps)
}

// MatchWithin is Match for a caller that must not be delayed. If the lookup needs more than budget steps, it returns
// ErrOverBudget, and the caller should repeat it with Match. Every other result is the one that Match would return.
//
// A step takes a few nanoseconds; see InlineBudget. Giving up allocates no memory.
func (r *Rules) MatchWithin(key []byte, flags dict.Flags, budget int) (Match, error) {
	budget = min(budget, maxSteps)
	if budget < maxSteps && len(key) > budget {
		return Match{}, ErrOverBudget // A single pass over the key cannot be interrupted.
	}
	if bytes.IndexByte(key, 0) >= 0 {
		return Match{}, nil // The proxymap protocol cannot carry such a key.
	}
	index, value, err := r.table.match(key, flags, budget)
	if err != nil || index == noEntry {
		return Match{}, err
	}
	rule := &r.entries[index]
	return Match{Found: true, Value: value, Line: int(rule.line), Rule: rule.text}, nil
}
