package role

import (
	"net/mail"
	"regexp"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

var (
	// localDestination matches what aliases(5) allows besides addresses: a local name, a command,
	// a file or an :include: list.
	localDestination = regexp.MustCompile(`^\\?[\pL\pN_.+-]+$|^"?([|/]|:include:)`)

	// transportResult matches "transport:nexthop" as described in transport(5).
	transportResult = regexp.MustCompile(`^(` +
		`(error|retry|discard):.*` + // with any text
		`|([A-Za-z][\w-]*)?:(unix:\S+|((inet:)?(\[[\w.:-]+\]|[\pL\pN_.@-]+)(:\w+)?([\s,]+|$))*)` + // a socket or hosts
		`)$`)
)

// IsAddress reports whether text is one mail address. It also accepts "@domain", which stands for the
// same user in that domain.
func IsAddress(text string) bool {
	if strings.HasPrefix(text, "@") {
		text = "user" + text
	}
	parsed, err := mail.ParseAddress(text)
	if err != nil {
		return false
	}
	domain := mailaddr.Domain(parsed.Address)
	isAddressLiteral := strings.HasPrefix(domain, "[")
	return mailaddr.IsDomain(domain) || domain == "localhost" || isAddressLiteral
}

// IsLocalRecipient reports whether text is one valid destination in aliases(5).
func IsLocalRecipient(text string) bool {
	return localDestination.MatchString(text) || IsAddress(text)
}

// IsTransport reports whether value is a valid result in a transport(5) table.
func IsTransport(value string) bool {
	return transportResult.MatchString(value)
}

// SplitRecipients returns the members of a list as they are written, for a value or for a form with one member per line.
// Joined with commas, they mean the same to Postfix as the value. A line without any address is returned whole, so that
// nothing that a person has typed vanishes.
func SplitRecipients(list string) []string {
	var members []string
	for line := range strings.Lines(list) {
		recipients := dict.ParseRecipients(line)
		for _, recipient := range recipients {
			members = append(members, strings.TrimSpace(recipient.Text))
		}
		rest := strings.Trim(line, dict.Separators+";")
		if len(recipients) == 0 && rest != "" {
			members = append(members, rest)
		}
	}
	return members
}
