package csvtable

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/dict"
)

// errNotRecipients is the error for joining values that do not form a list.
var errNotRecipients = errors.New("only recipients can be joined, not actions or transports")

// joinValues returns the value that several cells of a row make: a list of recipients, or an action followed by its text.
func joinValues(parts [][]byte) ([]byte, error) {
	isResult := func(part []byte) bool { return dict.IsActionOrTransport(string(part)) }
	switch {
	case len(parts) == 1:
		return parts[0], nil
	case isResult(parts[0]) && !bytes.Contains(parts[0], []byte(":")):
		return bytes.Join(parts, []byte(" ")), nil
	case slices.ContainsFunc(parts, isResult):
		return nil, errNotRecipients
	default:
		return bytes.Join(parts, []byte(", ")), nil
	}
}

// An entry is a row with a valid note and a parsed expiry, which is zero for a permanent value.
type entry struct {
	line    int
	key     []byte
	value   []byte
	note    string
	expires time.Time
}

// groups joins the entries of each key, for a file with one row for each member of a group. The zero value is empty.
type groups struct {
	entries []entry        // one for each key, in the order of the file
	indexes map[string]int // by key
	members map[member]bool
}

// A member is a folded value of the entry with an index.
type member struct {
	index int
	value string
}

// add copies an entry. After an error, the groups are unchanged.
func (g *groups) add(e entry) error {
	if g.indexes == nil {
		g.indexes = map[string]int{}
		g.members = map[member]bool{}
	}
	index, exists := g.indexes[string(e.key)]
	if !exists {
		index = len(g.entries)
		g.indexes[string(e.key)] = index
		g.members[newMember(index, e.value)] = true
		e.key = bytes.Clone(e.key)
		e.value = bytes.Clone(e.value)
		g.entries = append(g.entries, e)
		return nil
	}

	joined := g.entries[index]
	if !joined.expires.Equal(e.expires) {
		// A temporary value would hide the permanent members instead of adding to them.
		return fmt.Errorf("key %.60q has another expiry on line %d: the members of a group cannot expire separately", e.key, joined.line)
	}
	joined.note = joinNotes(joined.note, e.note)
	if err := dict.CheckNote(joined.note); err != nil {
		return fmt.Errorf("join the notes of key %.60q: %w", e.key, err)
	}
	added := newMember(index, e.value)
	if !g.members[added] {
		first, _, _ := bytes.Cut(joined.value, []byte(","))
		if dict.IsActionOrTransport(string(first)) || dict.IsActionOrTransport(string(e.value)) {
			return fmt.Errorf("key %.60q has a different value on line %d: %w", e.key, joined.line, errNotRecipients)
		}
		joined.value = fmt.Appendf(joined.value, ", %s", e.value)
		if err := dict.CheckEntry(joined.key, joined.value); err != nil {
			return fmt.Errorf("join the values of key %.60q: %w", e.key, err)
		}
	}
	g.members[added] = true
	g.entries[index] = joined
	return nil
}

func newMember(index int, value []byte) member {
	return member{index: index, value: string(dict.Fold(value))}
}

// joinNotes adds a note to those of a group, unless they contain it.
func joinNotes(notes, note string) string {
	const separator = "; "
	switch {
	case notes == "":
		return note
	case note == "" || strings.Contains(separator+notes+separator, separator+note+separator):
		return notes
	default:
		return notes + separator + note
	}
}
