package pattern

import (
	"errors"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern/internal/memsize"
)

// noEntry stands in place of the index of an entry.
const noEntry = -1

// An entry is a rule or an IF. Entries are numbered from 0 in the order of the text.
type entry struct {
	text   string // the logical line
	line   int32
	parent int32 // the innermost IF around the entry, or noEntry
	end    int32 // the entry after this one and, for an IF, after its block
	isIf   bool
}

// An outline is the structure of a table, which is the same for all types.
type outline struct {
	entries []entry
	rules   int // number of entries that are not IFs
}

func (o *outline) bytes() int64 {
	size := memsize.Slice(o.entries)
	for i := range o.entries {
		size += memsize.String(o.entries[i].text)
	}
	return size
}

// An outlineBuilder collects the entries of a table and pairs each IF with its ENDIF.
type outlineBuilder struct {
	outline
	openIfs []int32 // the IFs that have no ENDIF so far
}

func (b *outlineBuilder) add(line int, text string, isIf bool) {
	index := int32(len(b.entries))
	e := entry{
		text:   text,
		line:   int32(line),
		parent: noEntry,
		end:    index + 1,
		isIf:   isIf,
	}
	if len(b.openIfs) > 0 {
		e.parent = b.openIfs[len(b.openIfs)-1]
	}
	b.entries = append(b.entries, e)
	if isIf {
		b.openIfs = append(b.openIfs, index)
	} else {
		b.rules++
	}
}

func (b *outlineBuilder) endIf() error {
	last := len(b.openIfs) - 1
	if last < 0 {
		return errors.New("ENDIF without IF")
	}
	b.entries[b.openIfs[last]].end = int32(len(b.entries))
	b.openIfs = b.openIfs[:last]
	return nil
}

// finish returns the outline. As in Postfix, a block without an ENDIF extends to the end of the table.
func (b *outlineBuilder) finish(diagnostics *dict.Diagnostics) outline {
	for _, i := range b.openIfs {
		diagnostics.Warn(int(b.entries[i].line), "IF has no matching ENDIF")
		b.entries[i].end = int32(len(b.entries))
	}
	return outline{entries: slices.Clone(b.entries), rules: b.rules}
}
