package ops

import (
	"fmt"
	"net/mail"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
)

// checkEntry returns a formError if a change does not fit the purpose of its table. What the entry had before is not checked.
func (u tableUsage) checkEntry(p *purpose, c fsm.Change) error {
	key := string(c.Key)
	if c.Old == nil && (strings.ContainsAny(key, " \t") && !strings.Contains(key, `"`) ||
		p == forAliases && !domainName.MatchString(key) && checkRecipient(key, nil) != "") {
		return formError(fmt.Sprintf("“%.100s” does not look like an address or name that Postfix would ask for.", key))
	}
	if p.check == nil || p == forAliases && domainName.MatchString(key) { // such a key only says that the domain has aliases
		return nil
	}
	parts, had := []string{string(c.New)}, []string{string(c.Old)}
	if p.List {
		parts, had = recipientsOf(parts[0]), slices.Sorted(slices.Values(recipientsOf(had[0])))
	}
	for _, part := range parts {
		if _, old := slices.BinarySearch(had, part); old {
			continue
		}
		if wrong := p.check(part, u.parameters); wrong != "" {
			return formError(fmt.Sprintf("“%.100s” %s", part, wrong))
		}
	}
	return nil
}

func checkRecipient(text string, _ map[string]string) string {
	if strings.HasPrefix(text, "@") { // the same user in another domain
		text = "user" + text
	}
	if a, err := mail.ParseAddress(text); err == nil {
		domain := a.Address[strings.LastIndexByte(a.Address, '@')+1:]
		if domainName.MatchString(domain) || domain == "localhost" || strings.HasPrefix(domain, "[") {
			return ""
		}
	}
	return "is no mail address. Write it as name@example.com."
}

var localRecipient = regexp.MustCompile(`^\\?[\pL\pN_.+-]+$|^"?([|/]|:include:)`)

func checkLocalRecipient(text string, _ map[string]string) string {
	if localRecipient.MatchString(text) {
		return ""
	}
	return checkRecipient(text, nil)
}

var (
	// accessAction matches the actions of access(5) whose argument needs no further check.
	accessAction = regexp.MustCompile(`(?i)^((ok|dunno|reject|defer|defer_if_reject|defer_if_permit|discard|hold|info|warn)(\s|$)|` +
		`[45]\d\d\s+\S|prepend\s+[!-9;-~]+:|(permit|(permit|reject|defer|check|warn_if)_\w+)([\s,]|$))`)

	transportValue = regexp.MustCompile(`^((error|retry|discard):.*|([A-Za-z][\w-]*)?(:(unix:\S+|` +
		`((inet:)?(\[[\w.:-]+\]|[\pL\pN_.@-]+)(:\w+)?([\s,]+|$))*))?)$`)
)

func checkAction(value string, parameters map[string]string) string {
	word, rest := dict.NextWord(value)
	switch upper, rest := strings.ToUpper(word), strings.TrimSpace(rest); {
	case accessAction.MatchString(value), slices.Contains(dict.Words(parameters["smtpd_restriction_classes"]), word),
		(upper == "REDIRECT" || upper == "BCC") && checkRecipient(rest, nil) == "",
		upper == "FILTER" && checkTransport(rest, nil) == "":
		return ""
	case strings.Trim(value, "0123456789") == "":
		return "lets the mail in, as any number alone does. To refuse mail, write a text after the number."
	}
	return "is no action that Postfix knows. Write OK, REJECT, DEFER, HOLD, DISCARD, DUNNO, or REDIRECT with an address."
}

func checkTransport(value string, _ map[string]string) string {
	if strings.Contains(value, ":") && transportValue.MatchString(value) {
		return ""
	}
	return "is no transport. Write its name, a colon and the next host, as in smtp:[mail.example.com]:25."
}
