package baseline

// A migration starts from the restrictions of smtpd(8) as the operator wrote them. An earlier migration may have changed them in one of
// two ways, so that mail for a new domain is deferred instead of rejected:
//
//   - Older releases replaced reject_unauth_destination with defer_unauth_destination, and listed that in Record.Deferrals.
//   - This release inserts the defer lookup (package stale): check_recipient_access proxy:raft:postraft.defer.
//
// This file undoes whichever of those changes should not stay. For a revert, it also removes the class of the restart stamp.

import (
	"regexp"
	"slices"

	"postraft/dict"
	"postraft/ops/postfix/stamp"
)

// deferLookup matches both forms of the defer lookup, with the separator after it:
//
//	check_recipient_access proxy:raft:postraft.defer,
//	proxy:raft:postraft.defer,      in proxy_read_maps, and in the two restriction lists where that check is the default
var deferLookup = regexp.MustCompile(
	`((?i:check_recipient_access)[\s,]+)?proxy:` + dict.RaftType + `:` + regexp.QuoteMeta(dict.DeferTable) + `(\s*,\s*|\s+|$)`)

// correctRestrictions leaves at most one of the two changes in place. A later step inserts the defer lookup where it is missing.
func (b *Baseline) correctRestrictions() {
	switch {
	case b.Observed.RejectsStaleRecipients():
		// The operator wants no deferrals at all.
		b.undoDeferrals()
		b.removeDeferLookups()
	case b.Observed.DeferLookupObstacle != "":
		// The agent or the front end is too old to answer the lookup, so defer_unauth_destination is still needed.
		b.removeDeferLookups()
	default:
		// The lookup takes the place of defer_unauth_destination.
		b.undoDeferrals()
	}
}

// undoDeferrals puts reject_unauth_destination back, and removes the deferrals from the record.
func (b *Baseline) undoDeferrals() {
	for _, deferral := range b.Record.Deferrals {
		parameter := b.Settings.ByName[deferral.Parameter]
		if parameter == nil {
			continue
		}
		restored := deferral.Undo(parameter.Raw)
		if restored != parameter.Raw {
			b.Settings.Set(parameter, restored)
			b.Reasons = append(b.Reasons, deferral.Parameter+" gets its own reject_unauth_destination back, which an earlier migration has replaced")
		}
	}
	b.Record.Deferrals = nil
}

// removeDeferLookups removes the defer lookup from all parameters, whoever has written it.
func (b *Baseline) removeDeferLookups() {
	for _, parameter := range b.Settings.Parameters {
		without := deferLookup.ReplaceAllString(parameter.Raw, "")
		if without != parameter.Raw {
			b.Settings.Set(parameter, without)
		}
	}
}

// removeRestartStamp removes the restriction class that names the restart stamp, whoever has written it. The site's own classes stay.
func (b *Baseline) removeRestartStamp() {
	for _, parameter := range slices.Clone(b.Settings.Parameters) {
		switch {
		case parameter.Name == stamp.RestartClass:
			b.Settings.Remove(parameter)
		case stamp.HasRestartClass(parameter.Raw): // smtpd_restriction_classes, or a parameter to which it refers
			b.Settings.Set(parameter, stamp.WithoutRestartClass(parameter.Raw))
		}
	}
}
