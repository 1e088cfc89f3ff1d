package console

import (
	"postraft/ops/internal/role"
	"postraft/ops/route"
)

// startPage traces a message. Until an address is entered, it offers the common tasks instead.
type startPage struct {
	Route       *route.Result // nil if no address was entered
	UnknownUser bool          // the message is rejected, and creating an alias would fix that
	HasOptions  bool          // more than the recipient was entered

	// These are the tables in which the caller can create an alias or block a sender.
	Aliases []string
	Senders []string

	Warnings int // number of warnings on the page Relays
}

func (*startPage) template() string { return "mail" }
func (*startPage) title() string    { return "Trace a message" }

// showStart shows the start page.
func showStart(r *request) (response, error) {
	health, err := r.Session.Health()
	if err != nil {
		return response{}, err
	}
	page := &startPage{Warnings: len(health.Warnings)}
	page.findWritableTables(r)

	mail := route.Mail{
		To:      r.field("address"),
		From:    r.field("from"),
		Client:  r.field("client"),
		Helo:    r.field("helo"),
		Login:   r.field("login"),
		Service: r.field("service"),
	}
	page.HasOptions = mail != route.Mail{To: mail.To}
	if mail.To == "" {
		return show(page), nil
	}
	result, err := r.Session.Route(r.Context(), mail)
	if err != nil {
		return show(page), err
	}
	page.Route = &result
	page.UnknownUser = result.Result == route.Rejected && result.Cause == route.CauseUnknownRecipient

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

// outcomeTone returns the CSS class for the verdict of a trace. An accepted message is only "good" if it reaches all
// of its recipients.
func outcomeTone(result *route.Result) string {
	switch result.Result {
	case route.Unknown:
		return ""
	case route.Rejected:
		return "bad"
	case route.Deferred:
		return "warn"
	}

	if len(result.Destinations) == 0 {
		return "warn"
	}
	for _, dest := range result.Destinations {
		if dest.Status != route.StatusDelivered || dest.Cause != "" {
			return "warn"
		}
	}
	return "good"
}
