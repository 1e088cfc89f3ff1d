package helpdesk

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/helpdesk/people"
	"postraft/ops/postfix/role"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A Holiday is a temporary alias, after which the address works as before.
type Holiday struct {
	Table    string // of aliases; an earlier table is used instead if that has the address
	Address  string
	To       string // a list of recipients
	KeepCopy bool   // the usual recipients get the mail too
	Details  tables.Details
}

// PlanHoliday returns the edits for Batch that start a holiday forward; see people.Directory.PlanForward.
func (d *Desk) PlanHoliday(ctx context.Context, holiday Holiday) (people.Plan, error) {
	forward, err := d.holidayAlias(ctx, holiday)
	if err != nil {
		return people.Plan{}, err
	}
	var plan people.Plan
	err = d.WithPeople(ctx, func(directory *people.Directory) error {
		plan = directory.PlanForward(forward)
		alias := people.Entry{Table: forward.Table, Key: string(forward.Key), Item: d.Item(forward.Table, forward.Key)}
		for _, other := range directory.OtherForwards(alias) {
			plan.Edits = append(plan.Edits, FollowForward(other, joinRecipients([]string{holiday.To}), forward.Expires))
			plan.Intent.Diverted = append(plan.Intent.Diverted, other.Key)
		}
		plan.Intent.StandIns = dict.BareRecipients(holiday.To)
		return nil
	})
	return plan, err
}

// FollowForward returns the edit that gives one of people.Directory.OtherForwards new recipients and a new expiry. Nil recipients end the
// forward, and the zero expiry makes it permanent.
func FollowForward(other people.Entry, recipients []byte, expires time.Time) tables.Edit {
	edit := tables.Edit{Table: other.Table, Key: []byte(other.Key), Value: recipients, If: fsm.IfItem(other.Item)}
	if recipients == nil {
		edit.OnlyTemporary = true
	} else {
		edit.Expires = expires
	}
	return edit
}

func (d *Desk) holidayAlias(ctx context.Context, holiday Holiday) (tables.Edit, error) {
	if err := d.Require(auth.WriteTable, holiday.Table); err != nil {
		return tables.Edit{}, err
	}
	if holiday.Address == "" || holiday.To == "" || holiday.Details.Expires.IsZero() {
		return tables.Edit{}, api.Errorf(api.BadData, "enter the address, where to forward its mail, and the last day")
	}
	key := d.FoldKey(holiday.Table, []byte(holiday.Address))
	table := d.decidingTable(ctx, holiday.Table, key)
	// Without a copy, a forward for somebody who has left only gives their mail another successor.
	if holiday.KeepCopy {
		if err := d.CheckHolidayAddress(ctx, string(key)); err != nil {
			return tables.Edit{}, err
		}
	}
	usual, err := d.UsualAlias(ctx, table, key)
	switch {
	case err != nil:
		return tables.Edit{}, err
	case usual.IsShadowed || d.CheckTemporaryWritable(table) != nil:
		return tables.Edit{}, api.Errorf(api.BadData, "nothing was saved: a table that you cannot change decides where this mail goes, "+
			"so the forward would have no effect; ask your mail administrator")
	case usual.IsUnknown && holiday.KeepCopy:
		return tables.Edit{}, api.Errorf(api.BadData, "nothing was saved: a copy cannot be kept, because a table that you cannot read "+
			"decides where this mail goes now; ask your mail administrator, or name all recipients and keep no copy")
	case len(usual.Values) == 0:
		usual.Values = []string{d.guessRecipients(table, string(key))}
	}

	lists := []string{holiday.To}
	if holiday.KeepCopy {
		lists = append(usual.Values, holiday.To)
	}
	return tables.Edit{Table: table, Key: key, Value: joinRecipients(lists), Details: holiday.Details}, nil
}

// CheckHolidayAddress returns an error if a folded address is that of somebody who has left. A forward for it can keep no copy.
func (d *Desk) CheckHolidayAddress(ctx context.Context, address string) error {
	return d.WithPeople(ctx, func(directory *people.Directory) error {
		if !directory.HasLeft(address) {
			return nil
		}
		return api.Errorf(api.Refused, "the address %s has ended, so a holiday forward would bounce a copy of each message; "+
			"to forward the mail of a person who has left, use “Departing user”", address)
	})
}

// AliasTables returns the tables of virtual_alias_maps that the caller may read, in Postfix's order. After an error, none is known.
func (d *Desk) AliasTables(ctx context.Context) []string {
	var names []string
	d.WithDomains(ctx, func(site domains.Site) error {
		names = site.Tables[domains.AliasMaps]
		return nil
	})
	return names
}

// decidingTable returns the table in which a forward takes effect. That is the chosen one, unless Postfix finds the key in an earlier one.
func (d *Desk) decidingTable(ctx context.Context, chosen string, key []byte) string {
	all := d.AliasTables(ctx)
	for _, earlier := range all[:max(slices.Index(all, chosen), 0)] {
		if d.Item(earlier, key).Current().Value != nil {
			return earlier
		}
	}
	return chosen
}

// joinRecipients returns one list with the recipients of several, each of them once.
func joinRecipients(lists []string) []byte {
	var recipients []string
	seen := map[string]bool{}
	for _, recipient := range role.SplitRecipients(strings.Join(lists, "\n")) {
		if folded := strings.ToLower(recipient); !seen[folded] {
			seen[folded] = true
			recipients = append(recipients, recipient)
		}
	}
	return []byte(strings.Join(recipients, ", "))
}

// guessRecipients returns where a table that no relay is known to use sends the mail for an address without a forward.
func (d *Desk) guessRecipients(table, address string) string {
	if value := d.Item(table, []byte(address)).Permanent.Value; value != nil {
		return string(value)
	}
	user, domain, hasAt := mailaddr.Cut(address)
	if !hasAt {
		return address
	}
	// The new entry hides a catch-all.
	catchAll := string(d.Item(table, []byte("@"+domain)).Current().Value)
	if strings.HasPrefix(catchAll, "@") {
		return user + catchAll
	}
	return cmp.Or(catchAll, address)
}
