package role

import (
	"net/mail"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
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
