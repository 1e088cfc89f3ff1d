package console

import (
	"regexp"
	"strings"

	"postraft/ops/internal/role"
	"postraft/ops/route"
)

// unknownRecipientReply matches the SMTP reply with which Postfix rejects a recipient that no table lists. For an
// unknown sender, the status is 5.1.0 instead.
var unknownRecipientReply = regexp.MustCompile(`^5\d\d 5\.1\.1 .*: User unknown`)

// startPage traces a message. Until an address is entered, it offers the common tasks instead.
type startPage struct {
	Route       *route.Result // nil if no address was entered
	UnknownUser bool          // the message is rejected, and creating an alias would fix that

	// These are the tables in which the caller can create an alias or block a sender.
	Aliases []string
	Senders []string

	Warnings int // number of warnings on the page Relays
}

func (*startPage) template() string { return "mail" }
func (*startPage) title() string    { return "What happens with mail for …?" }

// showStart shows the start page.
func showStart(r *request) (response, error) {
	health, err := r.Session.Health()
	if err != nil {
		return response{}, err
	}
	page := &startPage{Warnings: len(health.Warnings)}
	page.findWritableTables(r)

	mail := route.Mail{
		To:     r.field("address"),
		From:   r.field("from"),
		Client: r.field("client"),
	}
	if mail.To == "" {
		return show(page), nil
	}
	result, err := r.Session.Route(r.Context(), mail)
	if err != nil {
		return show(page), err
	}
	page.Route = &result
	page.UnknownUser = result.Outcome == route.Rejected && unknownRecipientReply.MatchString(result.Reply)
	return show(page), nil
}

// findWritableTables sets Aliases and Senders.
func (p *startPage) findWritableTables(r *request) {
	roles := r.Session.Roles(r.Context())
	for _, table := range r.Session.TableNames() {
		if r.Session.CheckWritable(table) != nil {
			continue
		}
		switch roles.Of(table) {
		case role.Aliases, role.LocalAliases:
			p.Aliases = append(p.Aliases, table)
		case role.SenderAccess:
			p.Senders = append(p.Senders, table)
		}
	}
}

// outcomeTone returns the CSS class for the outcome of a trace. An accepted message is only "good" if it reaches all
// of its recipients.
func outcomeTone(result *route.Result) string {
	switch result.Outcome {
	case route.Unknown:
		return ""
	case route.Rejected:
		return "bad"
	case route.Deferred:
		return "warn"
	}

	if len(result.Recipients) == 0 {
		return "warn"
	}
	for _, recipient := range result.Recipients {
		transport, _, _ := strings.Cut(recipient.Transport, ":")
		if transport == "error" || transport == "retry" || transport == "discard" {
			return "warn"
		}
	}
	return "good"
}
