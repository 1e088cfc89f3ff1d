package helpdesk

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/site"
	"postraft/ops/route/conf"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// A list can name erin@example.com as erin, erin+press@example.com or erin@old.example. This file has the two ways to replace a
// recipient. Both find all such spellings. Scripts rely on Replace changing only the text that they have given, so it names the others,
// whereas ReplacePerson changes them too.

// A ReplaceResult describes a replacement.
type ReplaceResult struct {
	service.Result

	// Staying has the sorted addresses that still lead to the old recipient, or may, because their entries cannot be changed.
	Staying []string

	// Remarks say in complete sentences what could not be searched.
	Remarks []string

	// Intent is for Outlook.
	Intent people.Intent
}

// Replace replaces or removes a recipient in all values that the caller may change, and reports that in Result.Replaced. Tables that come
// from a source or a watched file are skipped, unless the replacement names them. So are those that only decide who sends as whom, except
// in a removal. Each changed table that main.cf uses for something other than aliases gets a warning.
func (d *Desk) Replace(ctx context.Context, replacement tables.Replacement, opts service.WriteOptions) (service.Result, error) {
	op := d.newReplaceOperation(replacement, nil)
	relays := d.relays.View(ctx)
	op.ServesOnlySenders = func(table string) bool { return conf.ServesOnlySenders(catalog.Users(relays.Uses(table))) }
	mentions, err := d.findMentions(ctx, op)
	if err != nil {
		return service.Result{}, err
	}
	for _, mention := range mentions.Entries {
		op.Spellings.Add(mention.Table, mention.Key, mention.Spellings...)
	}
	result, err := d.submitReplacement(ctx, op, opts)
	if err != nil {
		return service.Result{}, err
	}
	if len(mentions.Unchangeable) > 0 && len(replacement.Tables) == 0 {
		result.Warnings = append(result.Warnings, recipientStaysWarning(mentions.Unchangeable))
	}
	return result, nil
}

// ReplacePerson is Replace for every spelling of the recipient, and only for the tables of aliases.
func (d *Desk) ReplacePerson(ctx context.Context, replacement tables.Replacement, opts service.WriteOptions) (ReplaceResult, error) {
	op := d.newReplaceOperation(replacement, d.Roles(ctx))
	op.ReplacesSpellings = true
	mentions, err := d.findMentions(ctx, op)
	if err != nil {
		return ReplaceResult{}, err
	}
	var intent people.Intent
	if old := dict.BareRecipients(replacement.Old); len(old) == 1 {
		intent = people.Intent{Person: old[0], Leaving: old, Heirs: dict.BareRecipients(replacement.New)}
	}
	staying := mentions.Unchangeable
	for _, mention := range mentions.Entries {
		op.Spellings.Add(mention.Table, mention.Key, mention.Spellings...)
		if replacement.Remove {
			// An alias that has led only to the recipient is deleted, so no list may keep it.
			op.Spellings.Add(mention.Table, mention.Key, mention.Nicknames...)
		}
		if op.SkipReason(mention.Table) != "" && len(mention.Spellings) > 0 {
			staying = append(staying, mention.Key)
		}
	}
	result, err := d.submitReplacement(ctx, op, opts)
	if err != nil {
		return ReplaceResult{}, err
	}
	slices.Sort(staying)
	return ReplaceResult{Result: result, Staying: slices.Compact(staying), Remarks: mentions.Remarks, Intent: intent}, nil
}

// findMentions returns the aliases that lead to the old recipient of a replacement, in any spelling. The search keeps them all in memory,
// so it does not start for a replacement that is too large anyway.
func (d *Desk) findMentions(ctx context.Context, op *tables.ReplaceRecipient) (people.Mentions, error) {
	if err := d.rights.RequireReadable(op.Request.Tables...); err != nil {
		return people.Mentions{}, err
	}
	if err := op.CheckSize(d.node.FSM().State()); err != nil {
		return people.Mentions{}, err
	}
	recipients := dict.BareRecipients(op.Request.Old)
	if len(recipients) != 1 || strings.HasPrefix(recipients[0], "@") {
		return people.Mentions{}, nil // A whole domain has no other spellings, and the operation refuses any other text.
	}
	// A database that hangs must not use up the time for the change itself.
	lookupTime := site.WithinDeadline(ctx, peopleTimeout)
	var mentions people.Mentions
	err := d.withPeopleWithin(ctx, lookupTime, func(directory *people.Directory) error {
		directory.Memory = d.Memory()
		mentions = directory.FindMentions(recipients[0])
		return nil
	})
	if refusal := d.Memory().Err(); refusal != nil {
		return people.Mentions{}, fmt.Errorf("search the aliases for %s: %w", recipients[0], refusal)
	}
	return mentions, err
}

// newReplaceOperation returns an operation without spellings. roles, if not nil, excludes the tables that main.cf uses for something
// other than aliases.
func (d *Desk) newReplaceOperation(replacement tables.Replacement, roles *site.Roles) *tables.ReplaceRecipient {
	return &tables.ReplaceRecipient{
		Request:    replacement,
		Sees:       d.rights.CanSeeKey,
		SkipReason: func(table string) string { return d.replaceSkipReason(replacement, roles, table) },
		Spellings:  tables.Spellings{},
	}
}

// submitReplacement submits an operation, and warns of each table that it changes although that is not one of aliases.
func (d *Desk) submitReplacement(ctx context.Context, op *tables.ReplaceRecipient, opts service.WriteOptions) (service.Result, error) {
	result, err := d.Submit(ctx, op, opts)
	if err != nil {
		return service.Result{}, err
	}
	var changed []string
	for _, entry := range result.Replaced.Changes {
		changed = append(changed, entry.Table)
	}
	for _, table := range slices.Compact(changed) {
		if purpose := otherPurpose(d.relays.View(ctx).Uses(table)); purpose != "" {
			text := "the replacement also changes table " + table + ", which " + purpose
			result.Warnings = append(result.Warnings, api.Warning{Kind: api.WarnNotOnlyAliases, Table: table, Text: text})
		}
	}
	return result, nil
}

func recipientStaysWarning(addresses []string) api.Warning {
	// The warning must fit into a header.
	const maxNamed = 10
	names := strings.Join(addresses[:min(len(addresses), maxNamed)], ", ")
	if len(addresses) > maxNamed {
		names += fmt.Sprintf(" and %d more", len(addresses)-maxNamed)
	}
	return api.Warning{
		Kind: api.WarnRecipientStays,
		Text: fmt.Sprintf("the recipient may still get the mail for %.1000s, through a table that cannot be changed here", names),
	}
}

// otherPurpose says what the values of a table mean besides the recipients of aliases, or returns "".
func otherPurpose(uses []catalog.Use) string {
	hasAliases := slices.ContainsFunc(uses, func(use catalog.Use) bool { return catalog.Of(use).HoldsRecipientLists() })
	purpose := ""
	for _, use := range uses {
		switch entry := catalog.Of(use); {
		case entry.Values == catalog.LoginList:
			return "decides who may send as whom (" + use.Parameter + ")"
		case entry.HoldsRecipientLists(), hasAliases && entry.Values == catalog.Ignored:
		case use.InPipeline && use.Parameter == "local_delivery_status_filter":
			// A migration adds this use, which only tests whether an alias exists; see package lagfilter.
		default:
			purpose = "Postfix uses for " + use.Parameter
		}
	}
	return purpose
}

// replaceSkipReason returns why a replacement leaves a table unchanged, or "" if it does not.
func (d *Desk) replaceSkipReason(replacement tables.Replacement, roles *site.Roles, table string) string {
	if !slices.Contains(replacement.Tables, table) {
		overwriters := d.OverwriteWarnings(table)
		if hasKind(overwriters, api.WarnSourceOwned) {
			return "the table is synchronized from a source; change the address there"
		}
		if hasKind(overwriters, api.WarnWatchedFile) {
			return "the table is imported from a watched file; change the address there"
		}
	}
	if roles != nil && roles.IsConfigured(table) && !roles.Of(table).HoldsRecipientLists() {
		return "Postfix does not use this table for aliases"
	}
	return ""
}

func hasKind(warnings []api.Warning, kind api.WarningKind) bool {
	return slices.ContainsFunc(warnings, func(warning api.Warning) bool { return warning.Kind == kind })
}
