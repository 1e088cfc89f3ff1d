package dict

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A Problem is an error or a warning about a line of source text.
type Problem struct {
	Line int
	Text string
}

func (p Problem) String() string { return fmt.Sprintf("line %d: %s", p.Line, p.Text) }

// MarshalText implements encoding.TextMarshaler.
func (p Problem) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// A SourceError lists the bad lines of a source text. It is an ErrBadSource. If Postfix would accept all of these lines, it
// is an ErrUnsupported too.
type SourceError struct {
	Problems    []Problem // the first ones, sorted by line
	Count       int       // number of all bad lines
	Skippable   bool      // Lenient would accept the text
	unsupported bool
}

func (e *SourceError) Error() string {
	var b strings.Builder
	for i, p := range e.Problems {
		if i > 0 {
			b.WriteString("; ")
		}
		b.WriteString(p.String())
	}
	if more := e.Count - len(e.Problems); more > 0 {
		fmt.Fprintf(&b, "; and %d more", more)
	}
	return b.String()
}

// IsAliasFile reports whether the text has lines in the format of aliases(5).
func (e *SourceError) IsAliasFile() bool {
	return slices.ContainsFunc(e.Problems, func(p Problem) bool { return p.Text == aliasLine })
}

func (e *SourceError) Is(target error) bool {
	return target == ErrBadSource || e.unsupported && target == ErrUnsupported
}

// How many errors and warnings of one text are reported. The others are only counted.
const (
	maxErrors   = 20
	maxWarnings = 1000
)

// Diagnostics collects the errors and warnings about one text.
type Diagnostics struct {
	Lenient bool // Warn adds warnings, not errors

	errors, warnings problems
	unsupported      int  // how many of the errors are ErrUnsupported
	refused          bool // Refuse was called
}

// problems holds the first maxWarnings problems, and the number of all.
type problems struct {
	first []Problem
	count int
}

func (p *problems) add(line int, text string) {
	p.count++
	if len(p.first) < maxWarnings {
		p.first = append(p.first, Problem{line, text})
	}
}

// Warn reports a line that Postfix would skip or warn about.
func (d *Diagnostics) Warn(line int, format string, args ...any) {
	list := &d.errors
	if d.Lenient {
		list = &d.warnings
	}
	list.add(line, fmt.Sprintf(format, args...))
}

// Note adds a warning about a line that is taken, even if not Lenient.
func (d *Diagnostics) Note(line int, text string) { d.warnings.add(line, text) }

// Refuse reports a line that is an error even if Lenient.
func (d *Diagnostics) Refuse(line int, err error) {
	d.errors.add(line, err.Error())
	d.refused = true
	if errors.Is(err, ErrUnsupported) {
		d.unsupported++
	}
}

// Result returns the warnings, and a *SourceError if there are errors.
func (d *Diagnostics) Result() (warnings []Problem, err error) {
	byLine := func(a, b Problem) int { return cmp.Compare(a.Line, b.Line) }
	warnings = d.warnings.first
	slices.SortStableFunc(warnings, byLine)
	if more := d.warnings.count - len(warnings); more > 0 {
		warnings = append(warnings, Problem{warnings[len(warnings)-1].Line, fmt.Sprintf("%d more warnings", more)})
	}
	if d.errors.count == 0 {
		return warnings, nil
	}
	bad := d.errors.first
	slices.SortStableFunc(bad, byLine)
	return warnings, &SourceError{bad[:min(maxErrors, len(bad))], d.errors.count, !d.refused, d.unsupported == d.errors.count}
}

// quoteShort quotes a key for an error message. A long key is cut.
func quoteShort(key []byte) string {
	const most = 80
	if len(key) > most {
		return strconv.Quote(string(key[:most])) + "..."
	}
	return strconv.Quote(string(key))
}
