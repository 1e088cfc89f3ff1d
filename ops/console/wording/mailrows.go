package wording

import (
	"fmt"
	"time"

	"postraft/ops/api"
	"postraft/ops/api/mailflow"
)

// This file builds the table that says who gains and who loses mail by a change. The input has one effect for each address. Addresses
// whose mail changes in the same way share a row. For example:
//
//	Mail for              Who gains and who loses it
//	anna@example.com      Gains until 8 Jan 2030: tom@example.com
//	jobs@example.com      Loses: anna@example.com
//	Also in old.example
//
// "Also in" names the domains of the twins, which package mailflow explains. A twin gets no row of its own.

// maxNamedDomains is how many domains with twins a row names.
const maxNamedDomains = 3

// A MailRow is one row of the table. It names only those who gain or lose mail, and no other recipients.
type MailRow struct {
	Addresses []string
	AlsoIn    string // the domains in which each of those has a twin; may be empty
	Lines     []MailLine
}

// A MailLine is one statement in the second column.
type MailLine struct {
	Label string // such as "Gains"; empty for a remark
	Text  string
}

// MailRows returns the rows of the table, in the order of the effects.
func MailRows(effects []api.Effect, expiries Expiries) []MailRow {
	var rows []MailRow
	positions := map[string]int{} // in rows, by what the addresses of a row have in common
	for _, address := range mailflow.Describe(effects) {
		row := MailRow{
			AlsoIn: mailflow.JoinNames(address.TwinDomains, maxNamedDomains, Number),
			Lines:  linesOf(address, expiries[address.Address]),
		}
		if len(row.Lines) == 0 {
			continue
		}
		common := fmt.Sprint(row)
		if _, exists := positions[common]; !exists {
			positions[common] = len(rows)
			rows = append(rows, row)
		}
		shared := &rows[positions[common]]
		shared.Addresses = append(shared.Addresses, mailflow.AddressName(address.Address))
	}
	return rows
}

// linesOf returns what changes for one address. It is empty if nothing does. expiry is when its temporary entries end.
func linesOf(address mailflow.Address, expiry time.Time) []MailLine {
	if address.Unknown {
		return []MailLine{{Text: "Not known: a table that you cannot read decides."}}
	}
	lines := append(periodLines(address, expiry, mailflow.Gain, "Gains"), periodLines(address, expiry, mailflow.Loss, "Loses")...)
	if len(lines) == 0 {
		return nil
	}
	if remark := remarkOn(address.Effect, expiry); remark != "" {
		lines = append(lines, MailLine{Text: remark})
	}
	return lines
}

// periodLines returns a line for those who gain or lose the mail permanently, one for those who do so until the expiry, and one for afterwards.
func periodLines(address mailflow.Address, expiry time.Time, direction mailflow.Direction, label string) []MailLine {
	var lines []MailLine
	found := address.RecipientsByPeriod(direction)
	for _, when := range []mailflow.Period{mailflow.Permanently, mailflow.UntilExpiry, mailflow.AfterExpiry} {
		if len(found[when]) > 0 {
			lines = append(lines, MailLine{Label: label + periodWords(when, expiry), Text: recipients(found[when])})
		}
	}
	return lines
}

// remarkOn says that an address is closed to strangers or to everybody, or returns "".
func remarkOn(effect api.Effect, expiry time.Time) string {
	now := effect.Now
	later := effect.AfterExpiry
	// A list that keeps some of its recipients was closed to strangers before, so that is no news.
	keepsNoRecipient := len(now.Recipients) == len(now.Gains)
	switch {
	case now.Internal && keepsNoRecipient:
		return "Strangers are refused."
	case len(now.Recipients) == 0:
		return "Nobody gets it."
	case later != nil && len(later.Recipients) == 0 && !later.Internal:
		return "Nobody gets it" + periodWords(mailflow.AfterExpiry, expiry) + "."
	default:
		return ""
	}
}
