package console

import (
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/role"
	"postraft/ops/internal/server/console/wording"
)

// blockPage is the form that adds a REJECT entry to a list of senders.
type blockPage struct {
	tableContext

	// Guessed is true if main.cf does not confirm that the table lists senders. If it lists recipients instead, the
	// entry would bounce all mail to the address, so the page warns about that.
	Guessed bool
}

func (blockPage) template() string { return "block" }
func (blockPage) title() string    { return "Block a sender" }

// newBlockPage returns the form for the request's table. It fails if that table cannot block senders.
func newBlockPage(r *request) (blockPage, error) {
	table := newTableContext(r)
	if !table.Purpose.Blocks {
		return blockPage{}, api.Errorf(api.Refused, "table %s is not a list of blocked senders", r.Table)
	}
	return blockPage{tableContext: table, Guessed: !table.roles.IsConfigured(r.Table)}, nil
}

// showBlockForm shows the empty form.
func showBlockForm(r *request) (response, error) {
	page, err := newBlockPage(r)
	if err != nil {
		return response{}, err
	}
	return show(page), nil
}

// blockSender processes the form. If the sender already has an entry, the person gets to choose between the two.
func blockSender(r *request) (response, error) {
	page, err := newBlockPage(r)
	if err != nil {
		return response{}, err
	}
	sender, ok := parseSender(r.field("sender"))
	if !ok {
		return show(page), wording.FormError("Enter the sender as name@example.com, or as example.com for a whole domain.")
	}
	action := strings.TrimSpace("REJECT " + r.field("reason"))
	if !isPrintableASCII(action) {
		return show(page), wording.FormError("SMTP replies are limited to ASCII. Enter the text without accents or special characters.")
	}

	form := entryForm{tableContext: page.tableContext, Text: action, Note: r.field("note"), Expires: r.field("expires")}
	write := entryWrite{origin: page, form: form, key: r.Session.FoldKey(r.Table, []byte(sender)), value: []byte(action)}
	write.details, err = form.details(r)
	if err != nil {
		return show(page), err
	}
	return write.submit(r)
}

// parseSender returns the access(5) key for an address or a domain, as a person would type it.
func parseSender(text string) (key string, ok bool) {
	// In access(5), a domain is written without a leading "@".
	key, ok = dict.OneRecipient(strings.TrimPrefix(text, "@"))
	if !ok {
		return "", false
	}
	return key, role.IsDomain(key) || role.IsAddress(key)
}

// isPrintableASCII reports whether a text can be part of an SMTP reply.
func isPrintableASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool {
		return r < ' ' || r > '~'
	})
}
