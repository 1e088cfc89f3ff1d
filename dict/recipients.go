package dict

import (
	"regexp"
	"slices"
	"strings"
)

// bareAddress returns an address folded, and without quotes, blanks, comments and a dot after the domain. All ways to write one
// address have the same result.
func bareAddress(address string) string {
	if isPlainAddress(address) {
		return foldAddress(address)
	}
	return foldAddress(joinTexts(scanTokens(address)))
}

// foldAddress is bareAddress for an address in its internal form.
func foldAddress(address string) string {
	if strings.Contains(address, "@") {
		address = strings.TrimSuffix(address, ".")
	}
	if IsASCII([]byte(address)) {
		return strings.ToLower(address) // This does not allocate if there are no capitals.
	}
	return string(AppendFold(nil, []byte(address)))
}

// BareRecipients returns each address of a list folded, and without names, quotes, blanks and comments.
func BareRecipients(list string) (bare []string) {
	for _, r := range ParseRecipients(list) {
		bare = append(bare, foldAddress(r.Address))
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
	address = strings.Trim(text, aliasBlanks)
	if strings.HasPrefix(address, "<") && strings.HasSuffix(address, ">") {
		address = address[1 : len(address)-1]
	}
	hasControl := strings.ContainsFunc(address, func(r rune) bool { return r < ' ' })
	isDecorated := slices.ContainsFunc(scanTokens(address), func(t token) bool {
		return t.kind == commentToken || t.isOneOf(",;)<>")
	})
	if hasControl || isDecorated {
		return address, false
	}

	// An open quote or bracket would swallow the comma.
	recipients := ParseRecipients(address + ",next")
	return address, len(recipients) == 2 && recipients[0].Text == address && bareAddress(address) != ""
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
	all := ParseRecipients(list)
	var texts []string // of the recipients that are left
	var kept []byte
	separator := ""
	for i, r := range all {
		// Of the separators around a removed recipient, one with a comma stays: without it, an address before "<" is a name.
		if len(kept) > 0 && !strings.ContainsAny(separator, ",;") {
			separator = list[all[i-1].end:r.start]
		}
		text := r.Text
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
	if next != plain && !slices.Equal(BareRecipients(next), BareRecipients(plain)) { // a group has lost its end, or two neighbours have merged
		return plain
	}
	return next
}
