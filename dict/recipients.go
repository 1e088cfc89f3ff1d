package dict

import (
	"bytes"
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

// splitRecipients divides a list as Postfix's tok822_parse does: at commas, and between two words. Blanks and comments beside a
// special character such as "@" divide nothing. The words before "<" are a name, and so are those before the ":" of a group.
func splitRecipients(list string) (all []recipient) {
	item, named := 0, 0 // positions in all: after the last comma, and after the last comma or ">"
	afterWord, groupEnd, angleEnd := false, lastToken(list, ";"), lastToken(list, ">")
	for at, end := 0, 0; at < len(list); at = end {
		var token string
		switch token, end = tokenAt(list, at); {
		case token == " ":
		case token == "," || token == ";":
			item, named = len(all), len(all)
		case token == ":" && at < groupEnd:
			all, named = all[:item], item
		case list[at] == '(':
			if item < len(all) {
				all[len(all)-1].end = end
			}
		case token == "<" && at < angleEnd:
			for token != ">" {
				token, end = tokenAt(list, end)
			}
			r := recipient{at, end, at + 1, end - 1}
			if named < len(all) {
				r.start = all[named].start
			}
			all = append(all[:named], r)
			named = len(all)
		default:
			if named == len(all) || afterWord && !isOperator(token) {
				all = append(all, recipient{start: at, from: at})
			}
			all[len(all)-1].to, all[len(all)-1].end, afterWord = end, end, !isOperator(token)
		}
	}
	return all
}

// tokenAt returns the token that begins at a position, and its end. Each blank is the token " ".
func tokenAt(list string, at int) (token string, end int) {
	if strings.IndexByte(aliasBlanks, list[at]) >= 0 {
		return " ", at + 1
	}
	token, rest := cutToken(list[at:])
	return token, len(list) - len(rest)
}

// lastToken returns the last position of a special character outside of quotes and comments, or 0.
func lastToken(list, special string) (last int) {
	for at, limit := 0, strings.LastIndex(list, special); at <= limit; {
		token, end := tokenAt(list, at)
		if token == special {
			last = at
		}
		at = end
	}
	return last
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

// bareAddress returns an address folded, and without quotes, blanks, comments and a dot after the domain. All ways to write one
// address have the same result.
func bareAddress(address string) string {
	var bare []byte
	for at, end := 0, 0; at < len(address); at = end {
		var token string
		if token, end = tokenAt(address, at); token != " " && address[at] != '(' {
			word, _ := unescapeUntil(strings.TrimPrefix(token, `"`), `"`)
			bare = append(bare, word...)
		}
	}
	if slices.Contains(bare, '@') {
		bare = bytes.TrimSuffix(bare, []byte("."))
	}
	return string(AppendFold(nil, bare))
}

// BareRecipients returns each address of a list folded, and without names, quotes, blanks and comments.
func BareRecipients(list string) (bare []string) {
	for _, r := range splitRecipients(list) {
		bare = append(bare, bareAddress(list[r.from:r.to]))
	}
	return bare
}

// AddressWords returns the folded words of an address. A list without backslashes can name the address only if it has them all.
func AddressWords(address string) []string {
	return strings.FieldsFunc(bareAddress(address), func(r rune) bool { return strings.ContainsRune(aliasBlanks+aliasSpecials, r) })
}

// HasExtended reports whether a list has an address with an extension: user+anything@domain for user@domain.
func HasExtended(list, address string) bool {
	return strings.Contains(list, "+") && slices.ContainsFunc(BareRecipients(list), func(r string) bool {
		return strings.Contains(r, "+") && extension.ReplaceAllString(r, "") == bareAddress(address)
	})
}

var extension = regexp.MustCompile(`\+[^@]*`)

// OneRecipient returns the address in text, without angle brackets. ok is false unless text is exactly one address.
func OneRecipient(text string) (address string, ok bool) {
	if address = strings.Trim(text, aliasBlanks); strings.HasPrefix(address, "<") && strings.HasSuffix(address, ">") {
		address = address[1 : len(address)-1]
	}
	// An open quote or bracket would swallow the comma.
	return address, indexUnquoted(address+",", 0, recipientSeparators+"()<>") == len(address) && bareAddress(address) != "" &&
		slices.Equal(BareRecipients(address+",next"), []string{bareAddress(address), "next"}) &&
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
	bare := BareRecipients(list)
	if old = bareAddress(old); !slices.Contains(bare, old) {
		return list
	}
	if b := bareAddress(with); b != old && slices.Contains(bare, b) {
		with = ""
	}
	all := splitRecipients(list)
	var texts []string // of the recipients that are left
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
		texts = append(texts, text)
	}
	if len(kept) == 0 {
		return ""
	}
	next, plain := list[:all[0].start]+string(kept)+list[all[len(all)-1].end:], strings.Join(texts, ", ")
	if !slices.Equal(BareRecipients(next), BareRecipients(plain)) { // a group has lost its end, or two neighbours have merged
		return plain
	}
	return next
}
