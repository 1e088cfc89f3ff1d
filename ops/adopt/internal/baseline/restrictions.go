package baseline

// This file removes what a migration has written into the restrictions of smtpd(8). That is the defer lookup (package stale), or a
// defer_unauth_destination that the record lists as a replacement of the site's own word (migration.Deferral).

import (
	"regexp"

	"postraft/dict"
)

// deferLookup matches the defer lookup with the separators after it. The name of the restriction is missing in proxy_read_maps, and
// optional in two of the lists.
var deferLookup = regexp.MustCompile(
	`((?i:check_recipient_access)[\s,]+)?proxy:` + dict.RaftType + `:` + regexp.QuoteMeta(dict.DeferTable) + `([\s,]+|$)`)

// correctRestrictions prepares the restrictions for a migration, which adds the defer lookup where it is missing.
//
// The site gets its own word back only if the lookup can take its place, or if the operator wants no deferrals at all.
func (b *Baseline) correctRestrictions() {
	wantsRejections := b.Observed.RejectsStaleRecipients()
	canAnswerLookup := b.Observed.DeferLookupObstacle == ""
	if wantsRejections || canAnswerLookup {
		b.undoDeferrals()
	}
	if wantsRejections || !canAnswerLookup {
		b.removeDeferLookups()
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
