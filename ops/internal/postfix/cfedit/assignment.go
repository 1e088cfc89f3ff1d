package cfedit

import (
	"slices"
	"strings"
)

// An assignment is "name = value": a logical line of main.cf, or the argument of -o in master.cf.
type assignment struct {
	name       string
	valueStart int    // the offset after "="
	value      []span // its fields
}

// parseAssignment splits fields at their first "=". Without one, the name is empty.
func (f *file) parseAssignment(fields logicalLine) assignment {
	for _, field := range fields {
		i := strings.IndexByte(f.at(field), '=')
		if i < 0 {
			continue
		}
		equals := field.from + i
		return assignment{
			name:       f.join(fields.within(span{to: equals})),
			valueStart: equals + 1,
			value:      fields.within(span{from: equals + 1, to: len(f.text)}),
		}
	}
	return assignment{}
}

// join returns fields with single blanks between them, as postconf(1) prints a value.
func (f *file) join(fields []span) string {
	return strings.Join(f.words(fields), " ")
}

// rewrite turns a list of fields, which follows the offset start, into the wanted words. A word that is in both lists keeps its place,
// and so does everything between the fields.
//
// Each call decides about the first field. It edits the later fields first, so that the offsets of its own remain valid.
func (f *file) rewrite(start int, fields []span, wanted []string) {
	if len(wanted) == 0 {
		f.removeFields(fields...)
		return
	}
	if len(fields) == 0 {
		f.insert(start, " "+strings.Join(wanted, " "))
		return
	}

	first := fields[0]
	switch {
	case len(fields) > len(wanted) && slices.Index(f.words(fields), wanted[0]) > 0:
		f.rewrite(first.to, fields[1:], wanted)
		f.removeFields(first)
	case len(fields) < len(wanted) && slices.Index(wanted, f.at(first)) > 0:
		f.rewrite(start, fields, wanted[1:])
		f.insert(first.from, wanted[0]+" ")
	default:
		f.rewrite(first.to, fields[1:], wanted[1:])
		f.replace(first, wanted[0])
	}
}
