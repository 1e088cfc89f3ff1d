package tables

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"postraft/dict"
)

// Several jails can ban one key, but a key has only one temporary value. Its note therefore lists who holds the ban until when:
//
//	fail2ban: jail recidive on mx1.example.com via mx1 until 2030-01-08T12:00:00Z; others until 2030-01-02T00:00:00Z note "ticket 4711"
//
// Invariant: the temporary value and its expiry are those of the hold that ends last, which is listed first. A temporary value whose
// note is no such list was written by somebody else, and is one hold without a jail.

const holdsPrefix = "fail2ban: "

const quotedPattern = `("(?:[^"\\]|\\.)*")`

var (
	// holdPattern matches the first hold of a list. Its groups are jail, host, node, end, value and note.
	holdPattern = regexp.MustCompile(`^(?:jail (\S+) on (\S+)(?: via (\S+))?|others) until (\S+Z)` +
		`(?: with ` + quotedPattern + `)?(?: note ` + quotedPattern + `)?(?:; |$)`)

	// earlierActionPattern matches the note of the action that earlier releases have shipped, which used "postraft put".
	earlierActionPattern = regexp.MustCompile(`^fail2ban: jail (\S+) on (\S+)$`)
)

// A hold is one reason for a temporary value.
type hold struct {
	jail  Jail // zero if no Unban can lift the hold
	until time.Time
	value []byte
	note  string
}

func (h hold) hasJail() bool {
	return h.jail != Jail{}
}

// holdsOf returns the holds on an item that last beyond now.
func holdsOf(item dict.Item, now time.Time) []hold {
	if !item.At(now).IsTemporary() {
		return nil
	}
	only := hold{until: item.Expires, value: item.Temporary.Value}
	if match := earlierActionPattern.FindStringSubmatch(item.Temporary.Note); match != nil {
		only.jail = Jail{Name: match[1], Host: match[2]}
		return []hold{only}
	}

	holds := parseHolds(item.Temporary)
	if holds == nil {
		only.note = item.Temporary.Note
		return []hold{only}
	}
	// A put has set another expiry and inherited the list, which no longer applies.
	if !holds[0].until.Equal(item.Expires) {
		return []hold{only}
	}
	return slices.DeleteFunc(holds, func(h hold) bool { return !h.until.After(now) })
}

// parseHolds returns the holds that the note of a layer lists, or nil if the note is no such list.
func parseHolds(layer dict.Layer) []hold {
	rest, isList := strings.CutPrefix(layer.Note, holdsPrefix)
	if !isList {
		return nil
	}
	var holds []hold
	for rest != "" {
		match := holdPattern.FindStringSubmatch(rest)
		if match == nil {
			return nil
		}
		rest = rest[len(match[0]):]
		until, err := time.Parse(time.RFC3339, match[4])
		if err != nil {
			return nil
		}
		holds = append(holds, hold{
			jail:  Jail{Name: match[1], Host: match[2], Node: match[3]},
			until: until.Truncate(time.Second),
			value: []byte(unquoteOr(match[5], string(layer.Value))),
			note:  unquoteOr(match[6], ""),
		})
	}
	return holds
}

// unquoteOr returns the text inside quotes, or the fallback if there is none.
func unquoteOr(quoted, fallback string) string {
	text, err := strconv.Unquote(quoted)
	if err != nil || text == "" {
		return fallback
	}
	return text
}

// withHolds returns an item whose temporary value has exactly these holds. The value keeps its rank.
func withHolds(item dict.Item, holds []hold) dict.Item {
	if len(holds) == 0 {
		return item.WithoutTemporary()
	}
	slices.SortStableFunc(holds, func(a, b hold) int { return b.until.Compare(a.until) })

	// Nothing lifts a hold without a jail, so those that end before it can never matter.
	if i := slices.IndexFunc(holds, func(h hold) bool { return !h.hasJail() }); i >= 0 {
		holds = holds[:i+1]
	}
	for len(formatHolds(holds)) > dict.MaxNoteLen {
		holds = shortenHolds(holds)
	}
	item.Temporary.Value = holds[0].value
	item.Temporary.Note = formatHolds(holds)
	item.Expires = holds[0].until
	return item
}

// shortenHolds forgets one detail of the hold that ends first, or merges it into the next. The ban never gets shorter by that.
func shortenHolds(holds []hold) []hold {
	last := &holds[len(holds)-1]
	switch {
	case last.note != "":
		last.note = ""
	case !bytes.Equal(last.value, holds[0].value):
		last.value = holds[0].value
	case last.hasJail():
		last.jail = Jail{}
	default:
		holds = holds[:len(holds)-1]
		holds[len(holds)-1].jail = Jail{}
	}
	return holds
}

// formatHolds returns the note for some holds, of which the first ends last.
func formatHolds(holds []hold) string {
	if !holds[0].hasJail() {
		return holds[0].note
	}
	texts := make([]string, len(holds))
	for i, h := range holds {
		text := "others"
		if h.hasJail() {
			text = "jail " + h.jail.Name + " on " + h.jail.Host
		}
		if h.jail.Node != "" {
			text += " via " + h.jail.Node
		}
		text += " until " + h.until.UTC().Format(time.RFC3339)
		if !bytes.Equal(h.value, holds[0].value) {
			text += " with " + strconv.Quote(string(h.value))
		}
		if h.note != "" {
			text += " note " + strconv.Quote(h.note)
		}
		texts[i] = text
	}
	return holdsPrefix + strings.Join(texts, "; ")
}
