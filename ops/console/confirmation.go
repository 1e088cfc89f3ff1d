package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/people"
	"postraft/ops/postfix/catalog"
	"postraft/ops/tables"
)

// After a change, every form redirects to a page with the parameter "done". This file builds the confirmation at the top of that page,
// which says what now happens to mail. It takes the change from the history, so a crafted link cannot make one up.

// A confirmation describes the change that the caller has just made.
type confirmation struct {
	*changeView

	// Lead says in one or two short sentences what happens to mail now. It is empty if that is not known, or has not changed.
	Lead string

	// NotRejoined names the lists that an undo has left without a member whom the undone change had removed. It may be empty.
	NotRejoined string

	// Mail has the details, which a page folds.
	Mail []wording.MailRow

	// Caveats say what could not be checked, and why Postfix may not follow at once.
	Caveats []string
}

// newConfirmation describes the caller's own change at the raft index in the parameter "done". It returns nil if there is none.
func newConfirmation(r *request) *confirmation {
	index := r.number("done")
	if index == 0 {
		return nil
	}
	records, err := r.desk().RecordsAt(index)
	if err != nil || records[0].Token != r.token().Name {
		return nil
	}

	outlook := r.desk().PastOutlook(r.Context(), records)
	done := &confirmation{
		changeView: newChangeView(r, records, 0),
		Lead:       cmp.Or(describeEffects(r, outlook, records), describeRule(r, records)),
		Mail:       wording.MailRows(outlook.Effects, outlook.Expiries),
		Caveats:    delaysOf(r, records),
	}
	for _, warning := range r.config.IgnoredChangeWarnings(tablesOf(records)...) {
		done.Lead = strings.TrimSpace(wording.Warning(warning) + " " + done.Lead)
	}
	if undone := r.number("undone"); undone != 0 && records[0].Way == fsm.WayUndo {
		done.NotRejoined = describeListsNotRejoined(r, undone)
	}
	if outlook.IsPartial {
		done.Caveats = append(done.Caveats, "Not all addresses that this change may affect were traced.")
	}
	if outlook.HasUnsearchedLists {
		done.Caveats = append(done.Caveats, people.UnsearchedLists)
	}
	if r.Form.Has("unchecked") {
		done.Caveats = append(done.Caveats, "Not everything could be checked for problems.")
	}
	return done
}

func tablesOf(records []fsm.TableRecord) []string {
	var names []string
	for _, record := range records {
		if !slices.Contains(names, record.Table) {
			names = append(names, record.Table)
		}
	}
	return names
}

// describeEffects speaks of the address that the page is about, or else of the only one whose entry has changed. Without either, it sums up.
func describeEffects(r *request, outlook people.Outlook, records []fsm.TableRecord) string {
	isChanged := map[string]bool{}
	for _, record := range records {
		isChanged[string(record.Key)] = true
	}
	subject := strings.ToLower(cmp.Or(r.field("address"), r.field("key")))
	var direct []api.Effect
	for _, effect := range outlook.Effects {
		if isChanged[effect.Address] && effect.Address == subject {
			return wording.Confirmation(effect, outlook.Expiries[effect.Address])
		}
		if isChanged[effect.Address] && effect.SameAs == "" {
			direct = append(direct, effect)
		}
	}
	if len(direct) == 1 {
		return wording.Confirmation(direct[0], outlook.Expiries[direct[0].Address])
	}
	return wording.PastSummary(outlook.Effects, outlook.Expiries)
}

// describeRule returns the sentence for a changed transport, or for a changed rule about a sender. Neither gives mail other recipients,
// so no effect shows them. It returns "" for any other change, and for one of many entries.
func describeRule(r *request, records []fsm.TableRecord) string {
	const maxRecords = 2 // A domain can have two spellings.
	record := records[0]
	roles := r.desk().Roles(r.Context())
	isLarge := len(records) > maxRecords || tables.IsAboutTable(record)
	if isLarge || !roles.IsConfigured(record.Table) || slices.Equal(record.Old, record.New) {
		return ""
	}
	use := roles.Of(record.Table)
	switch {
	case use.Keys == catalog.SenderKeys && record.New == nil:
		return fmt.Sprintf("Mail from %.100s no longer has a rule of its own.", record.Key)
	case use.Keys == catalog.SenderKeys:
		return fmt.Sprintf("Mail from %.100s now gets “%.100s”, unless an earlier rule applies.", record.Key, record.New)
	case use.Role == catalog.Transport && record.New == nil:
		return fmt.Sprintf("Mail for %.100s no longer has a route of its own.", record.Key)
	case use.Role == catalog.Transport:
		return fmt.Sprintf("Mail for %.100s now has the route %.100s.", record.Key, record.New)
	default:
		return ""
	}
}

// delaysOf says whether smtpd(8) may keep rejecting what the first entries of a change have made valid.
func delaysOf(r *request, records []fsm.TableRecord) []string {
	for _, record := range records[:min(len(records), previewSize)] {
		addsDomain := record.Old == nil && record.New != nil && mailaddr.IsDomain(string(record.Key)) && r.listsDomains(record.Table)
		if addsDomain && !r.Session.RestartsSMTPServers(record.Table) {
			return []string{"A running SMTP server that has rejected an address of this domain may keep doing so until it exits or Postfix is reloaded."}
		}
		changes := slices.Values([]fsm.Change{record.Change})
		if warnings := r.Session.CachedRejectionWarnings(r.Context(), record.Table, changes); warnings != nil {
			return wording.Warnings(warnings)
		}
	}
	return nil
}
