package console

import (
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/helpdesk/people"
	"postraft/ops/postfix/role"
	"postraft/ops/tables"
)

// blockPage is the form that adds a REJECT entry to a list of senders.
type blockPage struct {
	tableContext
	batchPreview

	// Guessed is true if main.cf does not confirm that the table lists senders. If it lists recipients instead, the
	// entry would bounce all mail to the address, so the page warns about that.
	Guessed bool
}

func (*blockPage) template() string { return "block" }
func (*blockPage) title() string    { return "Block a sender" }

// blockSender shows and processes the form. It fails if the request's table cannot block senders.
func blockSender(r *request) (response, error) {
	table := newTableContext(r)
	if !table.Purpose.Blocks {
		return response{}, api.Errorf(api.Refused, "table %s is not a list of blocked senders", r.Table)
	}
	page := &blockPage{tableContext: table, Guessed: !table.roles.IsConfigured(r.Table)}
	if !r.isPost() {
		return show(page), nil
	}
	return previewOrCommit(r, page)
}

func (p *blockPage) preview(r *request) (*review, error) {
	sender, ok := parseSender(r.field("sender"))
	if !ok {
		return nil, wording.FormError("Enter the sender as name@example.com, or as example.com for a whole domain.")
	}
	action := strings.TrimSpace("REJECT " + r.field("reason"))
	if !isPrintableASCII(action) {
		return nil, wording.FormError("SMTP replies are limited to ASCII. Enter the text without accents or special characters.")
	}
	details, err := detailsOf(r, r.field("expires"), time.Local)
	if err != nil {
		return nil, err
	}

	plan := people.Plan{Intent: people.Intent{BlockedSender: string(dict.Fold([]byte(sender)))}}
	// Folding depends on the table, so the spelling that was typed is passed on as it is.
	for i, spelling := range append([]string{sender}, domains.KeySpellings(sender)[1:]...) {
		key := r.Session.FoldKey(r.Table, []byte(spelling))
		at := api.Place{Table: r.Table, Key: string(key)}
		if i > 0 && r.Session.RequireKey(r.Table, key) != nil {
			plan.Staying = append(plan.Staying, at)
			continue
		}
		plan.Edits = append(plan.Edits, tables.Edit{Table: r.Table, Key: key, Value: []byte(action), Details: details})
		plan.Intent.Added = append(plan.Intent.Added, at)
	}
	current, err := p.previewPlan(r, plan, sender, action, r.field("expires"))
	if err != nil {
		return nil, err
	}
	p.IsSingle = p.Entries <= 1
	return current, nil
}

// parseSender returns the access(5) key for an address or a domain, as a person would type it.
func parseSender(text string) (key string, ok bool) {
	// In access(5), a domain is written without a leading "@".
	key, ok = dict.OneRecipient(strings.TrimPrefix(text, "@"))
	if !ok {
		return "", false
	}
	return key, mailaddr.IsDomain(key) || role.IsAddress(key)
}

// isPrintableASCII reports whether a text can be part of an SMTP reply.
func isPrintableASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool {
		return r < ' ' || r > '~'
	})
}
