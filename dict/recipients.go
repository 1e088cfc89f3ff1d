package dict

import (
	"regexp"
	"slices"
	"strings"
)

const recipientSeparators = aliasBlanks + ",;"

// A recipient is a part of a list of addresses. All fields are positions in the list.
type recipient struct {
	start, end int // with the name, the angle brackets and comments
	from, to   int // of the address alone
}

// splitRecipients divides a list as Postfix's tok822_parse does: at commas and blanks, but the words before "<" are a name.
func splitRecipients(list string) (all []recipient) {
	named := 0    // the recipients from this position on become a name if "<" follows
	open := false // no comma has followed the last recipient
	for at := 0; at < len(list); {
		end := at + 1
		switch c := list[at]; {
		case c == ',' || c == ';':
			named, open = len(all), false
		case strings.IndexByte(aliasBlanks, c) >= 0:
		case c == '(':
			comment, _ := cutToken(list[at:])
			if end = at + len(comment); open {
				all[len(all)-1].end = end
			}
		case c == '<':
			to := indexUnquoted(list, at, ">")
			end = min(to+1, len(list))
			r := recipient{at, end, at + 1, to}
			if named < len(all) {
				r.start = all[named].start
			}
			all = append(all[:named], r)
			named, open = len(all), true
		default:
			end = indexUnquoted(list, at, recipientSeparators+"(<")
			all, open = append(all, recipient{at, end, at, end}), true
		}
		at = end
	}
	return all
}

// indexUnquoted returns the first position from at on that has one of stops outside of quotes, or the length of s.
func indexUnquoted(s string, at int, stops string) int {
	for quoted := false; at < len(s); at++ {
		switch {
		case s[at] == '\\':
			at++
		case s[at] == '"':
			quoted = !quoted
		case !quoted && strings.IndexByte(stops, s[at]) >= 0:
			return at
		}
	}
	return len(s)
}

// BareAddress returns an address folded and without quotes. All ways to write one address have the same result.
func BareAddress(address string) string {
	var bare []byte
	for rest := strings.Trim(address, aliasBlanks); rest != ""; rest = strings.TrimPrefix(rest, `"`) {
		var word string
		word, rest = unescapeUntil(rest, `"`)
		bare = append(bare, word...)
	}
	return string(AppendFold(nil, bare))
}

// OneRecipient returns the address in text, without angle brackets. ok is false unless text is exactly one address.
func OneRecipient(text string) (address string, ok bool) {
	if address = strings.Trim(text, aliasBlanks); strings.HasPrefix(address, "<") && strings.HasSuffix(address, ">") {
		address = address[1 : len(address)-1]
	}
	// An open quote would swallow the comma.
	return address, indexUnquoted(address+",", 0, recipientSeparators+"()<>") == len(address) && BareAddress(address) != "" &&
		!strings.ContainsFunc(address, func(r rune) bool { return r < ' ' })
}

// actionOrTransport matches the beginning of an action of access(5), of a list of restrictions, and of a value of transport(5).
var actionOrTransport = regexp.MustCompile(`(?i)^\s*(` +
	`(ok|dunno|reject|defer|permit|bcc|discard|filter|hold|prepend|redirect|info|warn|\d{3})(\s+[^\s,]|\s*$)|` +
	`(permit|reject|check|defer_if|warn_if)_\w+([\s,]|$)|[\w.-]*:)`)

// IsActionOrTransport reports whether a value is an access action or a transport, and so no list of recipients. A value of just
// "info" is taken for the common name of a mailbox.
func IsActionOrTransport(value string) bool {
	return actionOrTransport.MatchString(value) && value != "info" && !strings.HasPrefix(strings.ToLower(value), ":include:")
}

// ReplaceRecipient puts the address with in the place of old in a list. It removes old if with is empty or in the list already.
// The rest of the list stays as it is written. The result is empty if nobody is left.
func ReplaceRecipient(list, old, with string) string {
	all := splitRecipients(list)
	bare := make([]string, len(all))
	for i, r := range all {
		bare[i] = BareAddress(list[r.from:r.to])
	}
	if old = BareAddress(old); !slices.Contains(bare, old) {
		return list
	}
	if b := BareAddress(with); b != old && slices.Contains(bare, b) {
		with = ""
	}
	var kept []byte
	separator := ""
	for i, r := range all {
		// Of the separators around a removed recipient, one with a comma stays: without it, an address before "<" is a name.
		if len(kept) > 0 && !strings.ContainsAny(separator, ",;") {
			separator = list[all[i-1].end:r.start]
		}
		text := list[r.start:r.end]
		if bare[i] == old {
			if with == "" {
				continue
			}
			text, with = list[r.start:r.from]+with+list[r.to:r.end], ""
		}
		kept, separator = append(append(kept, separator...), text...), ""
	}
	if len(kept) == 0 {
		return ""
	}
	return list[:all[0].start] + string(kept) + list[all[len(all)-1].end:]
}
