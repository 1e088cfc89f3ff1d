package service

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/feature/helpdesk/people"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/site"
	"postraft/ops/tables"
)

// maxDraftEntries is the size of the largest change whose effects are traced. Of a larger one, they would show too small a part.
const maxDraftEntries = 10_000

// maxUntracedEntries limits a draft by the entries of tables that no relay is known to use for mail. They can still hold a surprise.
const maxUntracedEntries = 1000

// pastEffectsTimeout limits PastOutlook. A table that hangs must not hold up the confirmation of a change that has been made.
const pastEffectsTimeout = 5 * time.Second

// outlookOf returns what the change of a dry run would do to mail.
func (s *Session) outlookOf(ctx context.Context, result Result, intent people.Intent) people.Outlook {
	matters := s.tablesWithEffects(ctx)
	affectsMail := false
	draft := people.Draft{}
	for table, layer := range result.Preview {
		isDraftable := len(draft) < maxDraftEntries && s.TypeOf(table) == dict.TypeHash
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
			item = s.Item(table, layer.Key)
		}
		draft[at] = WithLayer(item, layer)
	}
	if len(draft) == 0 {
		return people.Outlook{}
	}

	ctx, cancel := context.WithTimeout(ctx, site.WithinDeadline(ctx, peopleTimeout))
	defer cancel()
	var outlook people.Outlook
	var granted []string
	err := s.WithPeople(ctx, func(directory *people.Directory) error {
		granted = directory.Granted
		// The thorough search is too slow for each saved entry, but worth it when a person's whole mail moves.
		directory.TriesOnlyListedAliases = len(intent.Diverted) == 0
		outlook = directory.Outlook(ctx, draft, intent)
		return nil
	})
	if err == nil && affectsMail && len(granted) > 0 {
		// The caller's own traces end at the border of their domains.
		err = s.service.Session(auth.Operator()).WithPeople(ctx, func(directory *people.Directory) error {
			directory.TriesOnlyListedAliases = true
			outlook.Surprises = append(outlook.Surprises, directory.UnprotectedTwins(ctx, draft, intent, granted)...)
			return ctx.Err()
		})
	}
	outlook.IsPartial = affectsMail && (outlook.IsPartial || err != nil)
	return outlook
}

// PastOutlook returns who has gained and who has lost mail by a committed change, as far as the caller may see it.
func (s *Session) PastOutlook(ctx context.Context, records []fsm.TableRecord) people.Outlook {
	matters := s.tablesWithEffects(ctx)
	before := people.Draft{}
	after := people.Draft{}
	for _, record := range records {
		if !matters[record.Table] {
			continue
		}
		changes := slices.Values([]fsm.Change{record.Change})
		if record.Whole {
			changes = s.ExpandRecord(record)
		}
		for change := range changes {
			if len(after) == maxDraftEntries || s.TypeOf(record.Table) != dict.TypeHash {
				return people.Outlook{IsPartial: true}
			}
			at := api.Place{Table: record.Table, Key: string(change.Key)}
			before[at] = change.OldItem()
			after[at] = change.NewItem()
		}
	}
	if len(after) == 0 {
		return people.Outlook{}
	}

	ctx, cancel := context.WithTimeout(ctx, pastEffectsTimeout)
	defer cancel()
	var outlook people.Outlook
	err := s.WithPeople(ctx, func(directory *people.Directory) error {
		directory.TriesOnlyListedAliases = true
		outlook = directory.PastOutlook(ctx, before, after)
		return nil
	})
	outlook.IsPartial = outlook.IsPartial || err != nil
	return outlook
}

// tablesWithEffects returns the set of the caller's tables whose entries can decide who gets a message.
func (s *Session) tablesWithEffects(ctx context.Context) map[string]bool {
	relays := s.service.site.View(ctx)
	matters := map[string]bool{}
	for _, table := range s.TableNames() {
		if slices.ContainsFunc(relays.Uses(table), people.CanHaveEffects) {
			matters[table] = true
		}
	}
	return matters
}

// WithLayer returns an item after the change of one of its values, as Result.Preview yields it.
func WithLayer(item dict.Item, layer fsm.Change) dict.Item {
	next := layer.NewItem()
	if !next.IsTemporary() && !layer.OldItem().IsTemporary() {
		item.Permanent = next.Permanent
		return item
	}
	next.Permanent = item.Permanent
	return next
}

// CachedRejectionWarnings warns if one of some changes of a table lifts a rejection that smtpd(8) may still have in its cache. That cache
// has the results of trivial-rewrite(8), which are the class, the transport and the relocation of an address, but not its aliases.
func (s *Session) CachedRejectionWarnings(ctx context.Context, table string, changes iter.Seq[fsm.Change]) []api.Warning {
	if !s.rights.CanSeeTable(table) {
		return nil
	}
	if warnings := newDomainWarnings(table, s.service.site.View(ctx).Uses(table), changes); warnings != nil {
		return warnings
	}
	uses := s.service.site.View(ctx).Uses(table)
	isRelocated := hasRole(uses, catalog.Relocated)
	if !isRelocated && !hasRole(uses, catalog.Transport) {
		return nil
	}
	rejects := func(value []byte) bool {
		return value != nil && (isRelocated || bytes.HasPrefix(value, []byte("error:")))
	}
	for change := range changes {
		if rejects(change.Old) && !rejects(change.New) {
			return []api.Warning{{
				Kind:  api.WarnCachedRejection,
				Table: table,
				Text:  "a running SMTP server that has rejected one of these addresses may keep doing so until it exits or Postfix is reloaded",
			}}
		}
	}
	return nil
}

// cachedRejectionsOf is CachedRejectionWarnings for a whole plan. Nobody would read the warning of a background job.
func (s *Session) cachedRejectionsOf(ctx context.Context, plan *tables.Plan) []api.Warning {
	if s.rights.IsJob() {
		return nil
	}
	for _, table := range plan.Tables {
		if table.Creates {
			continue // Without the table, lookups have failed and no address was rejected.
		}
		if warnings := s.CachedRejectionWarnings(ctx, table.Name, table.PeekChanges()); warnings != nil {
			return warnings
		}
	}
	return nil
}
