package pattern

import (
	"bytes"
	"io"
	"iter"

	"postraft/dict"
	"postraft/dict/budget"
)

// The estimated memory of compiled rules, in bytes for each line and for each byte of the text.
const (
	cidrLineBytes = 128
	cidrTextBytes = 2
	exprLineBytes = 400
	exprTextBytes = 16

	// instructionBytes is the memory of one instruction of a regular expression.
	instructionBytes = 12
)

// Footprint estimates the memory of the compiled rules of a table from the number and the total size of its lines. It is 0 for a
// table of fixed keys.
//
// The estimate is somewhat above Rules.Bytes for ordinary rules, but can be far below it for large repeat counts. It needs no
// compilation, and is the same on every node.
func Footprint(typ string, lines int, textBytes int64) int64 {
	switch typ {
	case dict.TypeCIDR:
		return int64(lines)*cidrLineBytes + textBytes*cidrTextBytes
	case dict.TypeRegexp, dict.TypePCRE:
		return int64(lines)*exprLineBytes + textBytes*exprTextBytes
	default:
		return 0
	}
}

// CompileWithin is CompileLenient for the entries of a table, subject to a memory budget.
func CompileWithin(memory *budget.Reservation, typ string, entries iter.Seq2[[]byte, []byte]) (*Rules, error) {
	rules, _, err := compile(memory, typ, Text(entries), true)
	return rules, err
}

// readText reads the whole text of a table, and stops as soon as its compiled rules would be too large.
func readText(memory *budget.Reservation, r io.Reader, typ string) ([]byte, error) {
	return io.ReadAll(io.TeeReader(r, &footprintMeter{typ: typ, input: memory.NewInput()}))
}

// A footprintMeter is an io.Writer that reports the Footprint of a text to an Input.
type footprintMeter struct {
	typ   string
	input budget.Input
}

// Write implements io.Writer.
func (m *footprintMeter) Write(text []byte) (int, error) {
	size := Footprint(m.typ, bytes.Count(text, []byte{'\n'}), int64(len(text)))
	return len(text), m.input.Add(int(size))
}

// withinBudget returns a function that parses one line with p, and fails once the rules have outgrown the budget.
func withinBudget(memory *budget.Reservation, typ string, p parser) func(line int, text string) error {
	input := memory.NewInput()
	expressions, hasExpressions := p.(*exprParser)
	counted := 0
	return func(line int, text string) error {
		if err := p.parse(line, text); err != nil {
			return err
		}
		size := int(Footprint(typ, 1, int64(len(text))))
		if hasExpressions {
			size = max(size, (expressions.size-counted)*instructionBytes)
			counted = expressions.size
		}
		return input.Add(size)
	}
}
