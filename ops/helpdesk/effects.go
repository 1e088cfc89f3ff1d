package helpdesk

import (
	"context"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/relays/site"
	"postraft/ops/service"
)

// maxDraftEntries is the size of the largest change whose effects are traced. A larger one would run out of time.
const maxDraftEntries = 10_000

// maxDraftBytes limits the values of such a change, because each effect lists the recipients of an address.
const maxDraftBytes = 1 << 20

// maxUntracedEntries limits a draft by the entries of tables that no relay is known to use for mail. They can still hold a surprise.
const maxUntracedEntries = 1000

// pastEffectsTimeout limits PastOutlook. A table that hangs must not hold up the confirmation of a change that has been made.
const pastEffectsTimeout = 5 * time.Second

// AdviseOnEffects returns the adviser that adds the effects on mail to the preview of a dry run.
func AdviseOnEffects(relays *site.Site) service.NewAdviser {
	return func(session *service.Session, opts service.WriteOptions) service.Adviser {
		return service.Reporter(func(ctx context.Context, result *service.Result) {
			if opts.DryRun && !opts.SkipEffects {
				New(session, relays).addEffects(ctx, result, people.Intent{})
			}
		})
	}
}

func (d *Desk) addEffects(ctx context.Context, result *service.Result, intent people.Intent) {
	outlook := d.Outlook(ctx, *result, intent)
	preview := result.Review.Preview
	var effects []api.Effect
	for _, effect := range outlook.Effects {
		effect.Expires = outlook.Expiries[effect.Address]
		effects = append(effects, effect)
	}
	for _, domain := range blockedDomains(preview.Effects) {
		if !slices.Contains(blockedDomains(effects), domain) {
			effects = append(effects, api.Effect{Address: domain, Caution: api.BlocksDomain})
		}
	}
	preview.Effects = effects
	preview.MoreEffects = outlook.IsPartial
}

func blockedDomains(effects []api.Effect) []string {
	var blocked []string
	for _, effect := range effects {
		if effect.Caution == api.BlocksDomain {
			blocked = append(blocked, effect.Address)
		}
	}
	return blocked
}

// Outlook returns what the change of a dry run would do to mail, and what of that its intent does not cover. The dry run should have
// SkipEffects, or the mail is traced twice.
func (d *Desk) Outlook(ctx context.Context, result service.Result, intent people.Intent) people.Outlook {
	matters := d.tablesWithEffects(ctx)
	affectsMail := false
	draft := people.Draft{}
	draftBytes := 0
	for table, layer := range result.Preview {
		isDraftable := len(draft) < maxDraftEntries && draftBytes < maxDraftBytes && d.TypeOf(table) == dict.TypeHash
		if matters[table] && !isDraftable {
			return people.Outlook{IsPartial: true}
		}
		if !matters[table] && (!isDraftable || len(draft) >= maxUntracedEntries) {
			continue
		}
		affectsMail = affectsMail || matters[table]
		at := api.Place{Table: table, Key: string(layer.Key)}
		item, isDrafted := draft[at]
		if !isDrafted {
			item = d.Item(table, layer.Key)
		}
		draft[at] = WithLayer(item, layer)
		draftBytes += len(layer.Old) + len(layer.New)
	}
	if len(draft) == 0 {
		return people.Outlook{}
	}

	ctx, cancel := context.WithTimeout(ctx, site.WithinDeadline(ctx, peopleTimeout))
	defer cancel()
	var outlook people.Outlook
	var granted []string
	err := d.WithPeople(ctx, func(directory *people.Directory) error {
		granted = directory.Granted
		// The thorough search is too slow for each saved entry, but worth it when a person's whole mail moves.
		directory.TriesOnlyListedAliases = len(intent.Diverted) == 0
		directory.Senders = tracedSenders(result.Review.Preview)
		outlook = directory.Outlook(ctx, draft, intent)
		return nil
	})
	if err == nil && affectsMail && len(granted) > 0 {
		// The caller's own traces end at the border of their domains.
		err = New(d.Unrestricted(), d.relays).WithPeople(ctx, func(directory *people.Directory) error {
			directory.TriesOnlyListedAliases = true
			outlook.Surprises = append(outlook.Surprises, directory.UnprotectedTwins(ctx, draft, intent, granted)...)
			return ctx.Err()
		})
	}
	outlook.IsPartial = affectsMail && (outlook.IsPartial || err != nil)
	return outlook
}

// tracedSenders returns what the review of a dry run has found out about the site's own senders.
func tracedSenders(preview *api.Preview) people.TracedSenders {
	if preview == nil {
		return people.TracedSenders{}
	}
	return people.TracedSenders{IsKnown: preview.AffectsMail, BlockedDomains: blockedDomains(preview.Effects)}
}

// PastOutlook returns who has gained and who has lost mail by a committed change, as far as the caller may see it.
func (d *Desk) PastOutlook(ctx context.Context, records []fsm.TableRecord) people.Outlook {
	matters := d.tablesWithEffects(ctx)
	before := people.Draft{}
	after := people.Draft{}
	draftBytes := 0
	for _, record := range records {
		if !matters[record.Table] {
			continue
		}
		changes := slices.Values([]fsm.Change{record.Change})
		if record.Whole {
			changes = d.ExpandRecord(record)
		}
		for change := range changes {
			if len(after) == maxDraftEntries || draftBytes >= maxDraftBytes || d.TypeOf(record.Table) != dict.TypeHash {
				return people.Outlook{IsPartial: true}
			}
			at := api.Place{Table: record.Table, Key: string(change.Key)}
			before[at] = change.OldItem()
			after[at] = change.NewItem()
			draftBytes += len(change.Old) + len(change.New)
		}
	}
	if len(after) == 0 {
		return people.Outlook{}
	}

	ctx, cancel := context.WithTimeout(ctx, pastEffectsTimeout)
	defer cancel()
	var outlook people.Outlook
	err := d.WithPeople(ctx, func(directory *people.Directory) error {
		directory.TriesOnlyListedAliases = true
		outlook = directory.PastOutlook(ctx, before, after)
		return nil
	})
	outlook.IsPartial = outlook.IsPartial || err != nil
	return outlook
}

// tablesWithEffects returns the set of the caller's tables whose entries can decide who gets a message.
func (d *Desk) tablesWithEffects(ctx context.Context) map[string]bool {
	relays := d.relays.View(ctx)
	matters := map[string]bool{}
	for _, table := range d.TableNames() {
		hasEffects := people.CanHaveEffects
		if d.TypeOf(table) != dict.TypeHash {
			hasEffects = people.DecidesByRecipient // Patterns for senders give nobody another's mail.
		}
		matters[table] = slices.ContainsFunc(relays.Uses(table), hasEffects)
	}
	return matters
}

// WithLayer returns an item after the change of one of its values, as service.Result.Preview yields it.
func WithLayer(item dict.Item, layer fsm.Change) dict.Item {
	next := layer.NewItem()
	if !next.IsTemporary() && !layer.OldItem().IsTemporary() {
		item.Permanent = next.Permanent
		return item
	}
	next.Permanent = item.Permanent
	return next
}
