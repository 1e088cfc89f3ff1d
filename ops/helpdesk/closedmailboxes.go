package helpdesk

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/review"
	"postraft/ops/helpdesk/people"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// This file reports mailboxes whose address is closed: rejected by an entry that was written when its previous owner left. For example:
//
//  1. Ann leaves. A mail panel owns her mailbox, so the departure (people.Departure) cannot delete it. It writes a closing entry instead,
//     "ann@example.com error:5.1.1 User unknown" in transport_maps, or one in relocated_maps.
//  2. The panel deletes the mailbox, and later gives the address to another Ann.
//  3. The closing entry is still there, so her mail bounces.
//
// The entry is not deleted automatically, because a source that loses a mailbox and gets it back would then reopen the address of
// somebody who has left. It is reported instead: to whoever adds the mailbox, and in each check from then on.

const (
	// maxClosedMailboxes limits the mailboxes that one change reports.
	maxClosedMailboxes = 10

	// maxExaminedMailboxes limits the changes that are examined before a commit.
	maxExaminedMailboxes = 10_000

	closedMailboxHint = `if the mailbox is somebody else's now, delete that entry, or use "New person" in the console`
)

// AdviseOnClosedMailboxes returns the adviser that reports the new mailboxes of a change whose address is closed.
func AdviseOnClosedMailboxes(relays *site.Site, logger *slog.Logger) service.NewAdviser {
	return func(session *service.Session, _ service.WriteOptions) service.Adviser {
		return &mailboxAdviser{desk: New(session, relays), logger: logger}
	}
}

type mailboxAdviser struct {
	desk    *Desk
	logger  *slog.Logger
	notices []string // for the latest plan
}

func (a *mailboxAdviser) Inspect(ctx context.Context, plan *tables.Plan) error {
	a.notices = a.desk.closedMailboxesIn(ctx, plan)
	return nil
}

// Report adds notices rather than api.Problems, because a policy that refuses problems would stop the sync of all other mailboxes.
// Nobody may read the reply to a background job, so that logs a warning.
func (a *mailboxAdviser) Report(_ context.Context, result *service.Result) {
	result.Review.Notices = append(result.Review.Notices, a.notices...)
	if len(a.notices) > 0 && a.desk.rights.IsJob() && result.Review.Preview == nil {
		a.logger.Warn("mail for a new mailbox bounces, because a departure has closed its address; find it with: postraft check")
	}
}

// closedMailboxesIn returns a sentence for each mailbox that a plan adds although a departure has closed its address. It delays a commit,
// so it stops after maxExaminedMailboxes changes of a table. A check finds the rest.
func (d *Desk) closedMailboxesIn(ctx context.Context, plan *tables.Plan) []string {
	relays := d.relays.View(ctx)
	var notices []string
	for _, table := range plan.Tables {
		uses := relays.Uses(table.Name)
		listsMailboxes := catalog.HasRole(uses, catalog.Recipients) && !catalog.HasRole(uses, catalog.Aliases)
		if !listsMailboxes {
			continue
		}
		closingTables := d.closingTables(ctx, plan)
		if len(closingTables) == 0 {
			return nil
		}
		examined := 0
		for change := range table.PeekChanges() {
			examined++
			if isNewMailbox := change.Old == nil; isNewMailbox {
				notices = append(notices, d.closedAddressNotices(change.Key, closingTables)...)
			}
			if len(notices) >= maxClosedMailboxes || examined == maxExaminedMailboxes {
				return notices
			}
		}
	}
	return notices
}

// closedAddressNotices returns a sentence for each table that has a closing entry for the address of a new mailbox.
func (d *Desk) closedAddressNotices(address []byte, closingTables map[string][]catalog.Use) []string {
	var notices []string
	for table, uses := range closingTables {
		if people.ClosesAddress(uses, d.Item(table, address).Current().Value) {
			notices = append(notices, fmt.Sprintf("mail for the new mailbox %.200s bounces, because table %s has closed that address; %s",
				address, table, closedMailboxHint))
		}
	}
	return notices
}

// closingTables returns the uses of the tables that can have closing entries, by table name. It leaves out those that the plan changes,
// because a plan that adds a person deletes the closing entry itself.
func (d *Desk) closingTables(ctx context.Context, plan *tables.Plan) map[string][]catalog.Use {
	relays := d.relays.View(ctx)
	usesByTable := map[string][]catalog.Use{}
	for _, name := range d.TableNames() {
		uses := relays.Uses(name)
		isChanged := slices.ContainsFunc(plan.Tables, func(table *tables.TableChange) bool { return table.Name == name })
		if !isChanged && slices.ContainsFunc(uses, people.MayCloseAddresses) {
			usesByTable[name] = uses
		}
	}
	return usesByTable
}

// AuditClosedMailboxes returns the auditor for the mailboxes whose address is closed. One that is known to be newer than its closing entry
// is a problem. Any other may still be that of the person who has left, and gets a remark.
func AuditClosedMailboxes(relays *site.Site) review.Auditor {
	return func(ctx context.Context, session *service.Session, names []string) api.Review {
		return New(session, relays).auditClosedMailboxes(ctx, names)
	}
}

func (d *Desk) auditClosedMailboxes(ctx context.Context, names []string) api.Review {
	var found api.Review
	// After an error, the check itself has already said what it could not read.
	_ = d.WithPeople(ctx, func(directory *people.Directory) error {
		for _, entry := range directory.ClosedMailboxes() {
			if len(names) > 0 && !slices.Contains(names, entry.Table) {
				continue
			}
			problem := api.Problem{Kind: api.MailLost, Table: entry.Table, Key: entry.Key}
			if d.isMailboxNewer(directory.RecipientTables(), entry) {
				problem.Message = "mail for the new mailbox " + entry.Key + " bounces, because this entry has closed the address before"
				problem.Hint = closedMailboxHint
				found.Problems = append(found.Problems, problem)
				continue
			}
			problem.Message = "this entry rejects the mail for " + entry.Key + ", which has a mailbox"
			problem.Hint = "delete the mailbox if its owner has left; " + closedMailboxHint
			found.Remarks = append(found.Remarks, problem)
		}
		return nil
	})
	return found
}

// isMailboxNewer reports whether the history shows that a mailbox was added after the last change of the entry that closes its address.
func (d *Desk) isMailboxNewer(mailboxTables []string, entry api.Place) bool {
	key := []byte(entry.Key)
	closedAt := d.LastChange(entry.Table, key).Index // 0 if it is older than the history
	isLaterAddition := func(record fsm.TableRecord) bool {
		return record.Index > closedAt && record.Old == nil && record.New != nil
	}
	return slices.ContainsFunc(mailboxTables, func(table string) bool {
		records, err := d.Changes(tables.Filter{Table: table, Key: key})
		return err == nil && slices.ContainsFunc(records, isLaterAddition)
	})
}
