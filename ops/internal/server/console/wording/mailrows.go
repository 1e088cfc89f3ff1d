package wording

import (
	"fmt"
	"strings"

	"postraft/ops/api"
)

// maxNamedDomains is how many alias domains a row names.
const maxNamedDomains = 3

// A MailRow has the addresses whose mail changes in the same way. It names only those who gain or lose mail, and no other recipients.
type MailRow struct {
	Addresses []string
	AlsoIn    string // the domains in which each of those has a twin; may be empty
	Lines     []MailLine
}

// A MailLine is one statement of a row.
type MailLine struct {
	Label string // such as "Gains"; empty for a remark
	Text  string
}

// TwinDomains names the domains in which an address has twins with the same effect, by that address.
func TwinDomains(effects []api.Effect) map[string]string {
	domains := map[string][]string{}
	for _, effect := range effects {
		if effect.SameAs != "" {
			domain := effect.Address[strings.LastIndexByte(effect.Address, '@')+1:]
			domains[effect.SameAs] = append(domains[effect.SameAs], domain)
		}
	}
	named := map[string]string{}
	for address, all := range domains {
		named[address] = firstOf(all, maxNamedDomains)
	}
	return named
}

// MailRows returns the rows of the table of who gains and who loses mail.
func MailRows(effects []api.Effect) []MailRow {
	twinDomains := TwinDomains(effects)
	var rows []MailRow
	positions := map[string]int{} // in rows, by what the addresses of a row have in common
	for _, effect := range effects {
		row := MailRow{AlsoIn: twinDomains[effect.Address], Lines: linesOf(effect)}
		if effect.SameAs != "" || len(row.Lines) == 0 {
			continue
		}
		common := fmt.Sprint(row)
		if _, exists := positions[common]; !exists {
			positions[common] = len(rows)
			rows = append(rows, row)
		}
		shared := &rows[positions[common]]
		shared.Addresses = append(shared.Addresses, addressee(effect))
	}
	return rows
}

// linesOf returns what changes for one address. It is empty if nothing does.
func linesOf(effect api.Effect) []MailLine {
	if effect.Unknown {
		return []MailLine{{Text: "Not known: a table that you cannot read decides."}}
	}
	lines := append(sideLines(effect, gainers, "Gains"), sideLines(effect, losers, "Loses")...)
	switch later := effect.AfterExpiry; {
	case len(lines) == 0:
		return nil
	case effect.Now.Internal && len(effect.Now.Recipients) == len(effect.Now.Gains): // Otherwise that is no news.
		return append(lines, MailLine{Text: "Strangers are refused."})
	case len(effect.Now.Recipients) == 0:
		return append(lines, MailLine{Text: "Nobody gets it."})
	case later != nil && len(later.Recipients) == 0 && !later.Internal:
		return append(lines, MailLine{Text: "After the expiry, nobody gets it."})
	default:
		return lines
	}
}

func sideLines(effect api.Effect, of side, label string) []MailLine {
	var lines []MailLine
	found := byPeriod(effect, of)
	for _, when := range []period{permanently, untilExpiry, afterExpiry} {
		if len(found[when]) > 0 {
			lines = append(lines, MailLine{Label: label + string(when), Text: recipients(found[when])})
		}
	}
	return lines
}
