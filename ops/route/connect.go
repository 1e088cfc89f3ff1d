package route

import (
	"slices"
	"strings"

	"postraft/dict"
)

// starts reports whether smtpd(8) agrees to run with its restrictions.
func (t *trace) starts() bool {
	seen := map[string]bool{}
	if t.limitsRelay("smtpd_relay_restrictions", seen) || t.limitsRelay("smtpd_recipient_restrictions", seen) {
		return true
	}
	t.tell("smtpd_relay_restrictions", "This list or smtpd_recipient_restrictions must have a restriction such as "+
		"reject_unauth_destination. Else anybody could relay.")
	return false
}

// limitsRelay reports whether a list or class has a restriction that can stop relaying. seen has those that were visited.
func (t *trace) limitsRelay(parameter string, seen map[string]bool) bool {
	seen[parameter] = true
	words, classes := dict.Words(t.get(parameter)), dict.Words(t.get("smtpd_restriction_classes"))
	for i := 0; i < len(words); i++ {
		switch word := words[i]; strings.ToLower(word) {
		case "warn_if_reject":
			i++
		case "permit":
			return false
		case "reject_unauth_destination", "defer_unauth_destination", "reject", "defer", "defer_if_permit", "check_relay_domains":
			return true
		default:
			if slices.Contains(classes, word) && !seen[word] && t.limitsRelay(word, seen) {
				return true
			}
		}
	}
	return false
}

// connect passes over what may stop a client before the restrictions do.
func (s *session) connect() {
	if s.Screened && s.screenRefuses() {
		s.passOver("", "postscreen", "it tests the client before the SMTP server does")
		s.mayStop = s.client.IsValid()
	}
	const level = "smtpd_tls_security_level"
	if s.lists(level, "encrypt") || s.get(level) == "" && s.yes("smtpd_enforce_tls") {
		s.passOver(level, "mandatory TLS", "it refuses a client that does not use STARTTLS")
	}
}

// screenRefuses reports whether postscreen(8) may refuse the client because of its address.
func (s *session) screenRefuses() bool {
	if first, _ := dict.NextWord(s.get("postscreen_access_list")); first == "permit_mynetworks" && s.client.IsValid() {
		if in, _ := s.matchList("mynetworks", []key{{text: s.client.String(), whole: true}}, s.client); in {
			return false
		}
	}
	return slices.ContainsFunc([]string{"dnsbl", "denylist", "blacklist"}, func(test string) bool {
		return s.lists("postscreen_"+test+"_action", "enforce") || s.lists("postscreen_"+test+"_action", "drop")
	})
}
