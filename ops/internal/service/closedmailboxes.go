package service

import (
	"context"
	"fmt"
	"slices"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/service/people"
	"postraft/ops/tables"
)

// A departure cannot delete a mailbox that a mail panel owns, so it closes the address with an error transport or a relocation. That
// entry outlives the mailbox. If the panel later gives the address to somebody else, their mail bounces.
//
// The entry is not deleted automatically, because a source that loses a mailbox and gets it back would then reopen the address of
// somebody who has left. This file reports it instead: to whoever adds the mailbox, and in each check from then on.

const (
	// maxClosedMailboxes limits the mailboxes that one change reports.
	maxClosedMailboxes = 10

	closedMailboxHint = `if the mailbox is somebody else's now, delete that entry, or use "New person" in the console`
)

// closedMailboxesIn returns a sentence for each mailbox that a plan adds although a departure has closed its address.
func (s *Session) closedMailboxesIn(ctx context.Context, plan *tables.Plan) []string {
	relays := s.service.site.View(ctx)
	var notices []string
	for _, table := range plan.Tables {
		if !hasRole(relays.Uses(table.Name), catalog.Recipients) || hasRole(relays.Uses(table.Name), catalog.Aliases) {
			continue
		}
		closing := s.closingTables(ctx, plan)
		if len(closing) == 0 {
			return nil
		}
		examined := 0
		for change := range table.PeekChanges() {
			examined++
			for name, uses := range closing {
				if change.Old == nil && people.ClosesAddress(uses, s.Item(name, change.Key).Current().Value) {
					notices = append(notices, fmt.Sprintf("mail for the new mailbox %.200s bounces, because table %s has closed that address; %s",
						change.Key, name, closedMailboxHint))
				}
			}
			if len(notices) >= maxClosedMailboxes || examined == maxValidatedInCommit {
				return notices
			}
		}
	}
	return notices
}

// closingTables returns the uses of the tables in which a departure closes addresses, by table. It leaves out those that a plan changes,
// as an arrival does to reopen an address.
func (s *Session) closingTables(ctx context.Context, plan *tables.Plan) map[string][]catalog.Use {
	relays := s.service.site.View(ctx)
	closing := map[string][]catalog.Use{}
	for _, name := range s.TableNames() {
		uses := relays.Uses(name)
		isChanged := slices.ContainsFunc(plan.Tables, func(table *tables.TableChange) bool { return table.Name == name })
		if !isChanged && (hasRole(uses, catalog.Transport) || hasRole(uses, catalog.Relocated)) {
			closing[name] = uses
		}
	}
	return closing
}

func hasRole(uses []catalog.Use, role catalog.Role) bool {
	return slices.ContainsFunc(uses, func(use catalog.Use) bool { return catalog.Of(use).Role == role })
}

// reportClosedMailboxes adds the results of closedMailboxesIn to the reply. They are no problems, because a policy that refuses problems
// would then stop the sync of all other mailboxes. A job may have no caller, so it logs them too.
func (s *Session) reportClosedMailboxes(review *api.Review, notices []string) {
	review.Notices = append(review.Notices, notices...)
	if len(notices) > 0 && s.rights.IsJob() && review.Preview == nil {
		s.service.logger.Warn("mail for a new mailbox bounces, because a departure has closed its address; find it with: postraft check")
	}
}

// auditClosedMailboxes adds the mailboxes whose address is closed to the result of a check of the named tables, or of all. One that is
// known to be newer than its closing entry is a problem. Any other may still be that of the person who has left, and gets a remark.
func (s *Session) auditClosedMailboxes(ctx context.Context, found *api.Review, names []string) {
	// After an error, the check itself has already said what it could not read.
	_ = s.WithPeople(ctx, func(directory *people.Directory) error {
		for _, closing := range directory.ClosedMailboxes() {
			if len(names) > 0 && !slices.Contains(names, closing.Table) {
				continue
			}
			problem := api.Problem{Kind: api.MailLost, Table: closing.Table, Key: closing.Key}
			if s.isMailboxNewer(directory.RecipientTables(), closing) {
				problem.Message = "mail for the new mailbox " + closing.Key + " bounces, because this entry has closed the address before"
				problem.Hint = closedMailboxHint
				found.Problems = append(found.Problems, problem)
				continue
			}
			problem.Message = "this entry rejects the mail for " + closing.Key + ", which has a mailbox"
			problem.Hint = "delete the mailbox if its owner has left; " + closedMailboxHint
			found.Remarks = append(found.Remarks, problem)
		}
		return nil
	})
}

// isMailboxNewer reports whether the history shows that a mailbox was added after the last change of the entry that closes its address.
func (s *Session) isMailboxNewer(mailboxTables []string, closing api.Place) bool {
	key := []byte(closing.Key)
	closedAt := s.LastChange(closing.Table, key).Index // 0 if it is older than the history
	isLaterAddition := func(record fsm.TableRecord) bool {
		return record.Index > closedAt && record.Old == nil && record.New != nil
	}
	return slices.ContainsFunc(mailboxTables, func(table string) bool {
		records, err := s.Changes(tables.Filter{Table: table, Key: key})
		return err == nil && slices.ContainsFunc(records, isLaterAddition)
	})
}
