package plan

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
)

// A fallback copy must answer "not found" for a domain that it lacks, because Postfix also looks up the domain of each sender. A domain
// that was added since the last sync therefore looks like a foreign one, whereas Postfix without the copy would defer its mail. This file
// tells the operator if that mail is rejected permanently, which only the restrictions of smtpd(8) can prevent.
// A stale table with a source lacks new domains too. Address verification can reject a new alias in the same way.

// newDomainNotes returns a note for each list of restrictions that rejects mail for a domain that was added since the last sync.
func (p *Plan) newDomainNotes() []string {
	if !p.syncsDomains() || strings.HasPrefix(p.expanded("relay_domains_reject_code"), "4") {
		return nil
	}
	var notes []string
	for _, param := range []string{"smtpd_relay_restrictions", "smtpd_recipient_restrictions"} {
		if slices.Contains(dict.Words(p.expanded(param)), "reject_unauth_destination") {
			notes = append(notes, fmt.Sprintf("while the database is down, mail for a domain that postraft has not seen yet is "+
				"rejected permanently; to defer it, replace reject_unauth_destination with defer_unauth_destination in %s", param))
		}
	}
	return notes
}

// verificationNotes returns a note if the next server, and no table, rejects the recipients that a copy lacks.
func (p *Plan) verificationNotes() []string {
	verifies := slices.Contains(dict.Words(p.expanded("smtpd_recipient_restrictions")), "reject_unverified_recipient")
	if !verifies || !strings.HasPrefix(p.expanded("unverified_recipient_reject_code"), "5") {
		return nil
	}
	return []string{"while a fallback copy answers, address verification can reject an alias that was added since its last sync; " +
		"to defer its mail, set unverified_recipient_reject_code = 450"}
}

// syncsDomains reports whether a table with a fallback copy or a new source decides which domains Postfix accepts mail for.
func (p *Plan) syncsDomains() bool {
	for _, param := range []string{"mydestination", "relay_domains", "virtual_alias_domains", "virtual_mailbox_domains"} {
		for _, word := range dict.Words(p.expanded(param)) {
			if t := findTable(p.Tables, dict.TrimProxy(word)); t != nil && (t.Fallback != nil || t.NeedsSource()) {
				return true
			}
		}
	}
	return false
}

// expanded returns the value of a parameter in the baseline, as far as it can be expanded.
func (p *Plan) expanded(param string) string {
	value, _ := p.Settings.Expand("${" + param + "}")
	return value
}
