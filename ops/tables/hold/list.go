package hold

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"postraft/dict"
)

// This file has the stored form of the holds, which agents of other releases read and write too. The hold that ends last comes first:
//
//	fail2ban: jail recidive on mx1.example.com via mx1 until 2030-01-08T12:00:00Z; others until 2030-01-02T00:00:00Z note "ticket 4711"
//
// "others" is a hold without a jail. A hold whose value differs from that of the first also has: with "VALUE".

const (
	listPrefix = dict.BanNotePrefix

	quotedSyntax = `("(?:[^"\\]|\\.)*")`

	// The groups of holdSyntax are jail, host, node, end, value and remark.
	holdSyntax = `(?:jail (\S+) on (\S+)(?: via (\S+))?|others) until (\S+Z)(?: with ` + quotedSyntax + `)?(?: note ` + quotedSyntax + `)?`
)

var (
	firstHoldPattern = regexp.MustCompile(`^` + holdSyntax + `(?:; |$)`)

	// putActionPattern matches the note of a ban that a fail2ban action has stored with "postraft put".
	putActionPattern = regexp.MustCompile(`^fail2ban: jail (\S+) on (\S+)$`)
)

// storedHolds returns the holds on an item, including those that have expired. A temporary value without a list is a person's.
func storedHolds(item dict.Item) []Hold {
	if !item.IsTemporary() {
		return nil
	}
	only := Hold{Until: item.Expires, Value: item.Temporary.Value}
	if match := putActionPattern.FindStringSubmatch(item.Temporary.Note); match != nil {
		only.Jail = Jail{Name: match[1], Host: match[2]}
		return []Hold{only}
	}

	holds := parseList(item.Temporary)
	if holds == nil {
		only.Remark = item.Temporary.Note
		return []Hold{only}
	}
	// A person has set another expiry, and has thereby taken the value over from the jails.
	if !holds[0].Until.Equal(item.Expires) {
		return []Hold{only}
	}
	return holds
}

// parseList returns the holds that the note of a layer lists, or nil if the note is no such list.
func parseList(layer dict.Layer) []Hold {
	rest, isList := strings.CutPrefix(layer.Note, listPrefix)
	if !isList {
		return nil
	}
	var holds []Hold
	for rest != "" {
		match := firstHoldPattern.FindStringSubmatch(rest)
		if match == nil {
			return nil
		}
		h, ok := parseHold(match, layer.Value)
		if !ok {
			return nil
		}
		holds = append(holds, h)
		rest = rest[len(match[0]):]
	}
	return holds
}

// parseHold converts a match of holdSyntax. firstValue is the value of the first hold of the list.
func parseHold(match []string, firstValue []byte) (Hold, bool) {
	until, err := time.Parse(time.RFC3339, match[4])
	if err != nil {
		return Hold{}, false
	}
	return Hold{
		Jail:   Jail{Name: match[1], Host: match[2], Node: match[3]},
		Until:  until.Truncate(time.Second),
		Value:  []byte(unquoteOr(match[5], string(firstValue))),
		Remark: unquoteOr(match[6], ""),
	}, true
}

// unquoteOr returns the text inside quotes, or the fallback if there is none.
func unquoteOr(quoted, fallback string) string {
	text, err := strconv.Unquote(quoted)
	if err != nil || text == "" {
		return fallback
	}
	return text
}

// Format returns the note for one or more holds, of which the first ends last. It may be too long to be stored.
func Format(holds ...Hold) string {
	if !holds[0].hasJail() {
		return holds[0].Remark
	}
	texts := make([]string, len(holds))
	for i, h := range holds {
		text := "others"
		if h.hasJail() {
			text = "jail " + h.Jail.Name + " on " + h.Jail.Host
		}
		if h.Jail.Node != "" {
			text += " via " + h.Jail.Node
		}
		text += " until " + h.Until.UTC().Format(time.RFC3339)
		if !bytes.Equal(h.Value, holds[0].Value) {
			text += " with " + strconv.Quote(string(h.Value))
		}
		if h.Remark != "" {
			text += " note " + strconv.Quote(h.Remark)
		}
		texts[i] = text
	}
	return listPrefix + strings.Join(texts, "; ")
}

func fits(holds []Hold) bool {
	return len(Format(holds...)) <= dict.MaxNoteLen
}

// shorten gives up the least important detail of a list that does not fit. Remarks go first, so that no text can cost a jail its hold.
// Then the hold that ends first loses its value, its jail and its place. The ban never gets shorter by that.
func shorten(holds []Hold) []Hold {
	for i, h := range slices.Backward(holds) {
		if h.Remark != "" {
			excess := len(Format(holds...)) - dict.MaxNoteLen
			holds[i].Remark = abbreviate(h.Remark, excess)
			return holds
		}
	}
	last := &holds[len(holds)-1]
	switch {
	case !bytes.Equal(last.Value, holds[0].Value):
		last.Value = holds[0].Value
	case last.hasJail():
		last.Jail = Jail{}
	default:
		holds = holds[:len(holds)-1]
		holds[len(holds)-1].Jail = Jail{}
	}
	return holds
}

// abbreviate returns a text that is shorter by at least excess bytes and shows that it was cut, or "" if nothing would be left.
func abbreviate(text string, excess int) string {
	const ellipsis = "..."
	kept := len(text) - excess - len(ellipsis)
	if kept <= 0 {
		return ""
	}
	return strings.ToValidUTF8(text[:kept], "") + ellipsis
}
