package plan

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
)

// renames collects edits of the values of places, such as that of hash:/etc/postfix/virtual to proxy:raft:virtual. The offsets of all
// edits refer to the value as it is written, before any of them. They can thus be added in any order, but must not overlap.
type renames map[*observe.Place][]maincf.Replacement

// add gives the table of a mention another name.
func (r renames) add(place *observe.Place, m *maincf.Mention, name string) {
	r[place] = append(r[place], maincf.Replacement{From: m.From, To: m.To, Text: name})
}

// remove deletes the bytes from one offset up to another from the unexpanded value of a place.
func (r renames) remove(place *observe.Place, from, to int) {
	r[place] = append(r[place], maincf.Replacement{From: from, To: to})
}

// values returns the raw values of the places with the new names.
func (r renames) values() map[*observe.Place]string {
	values := map[*observe.Place]string{}
	for place, replacements := range r {
		slices.SortFunc(replacements, func(a, b maincf.Replacement) int { return cmp.Compare(a.From, b.From) })
		values[place] = strings.Trim(maincf.Replace(place.Raw, replacements), dict.Blanks)
	}
	return values
}
