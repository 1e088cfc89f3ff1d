package ops

import (
	"regexp"
	"slices"
	"strings"

	"postraft/ops/route"
)

// showMail shows the first page: what happens with a mail, or else the common tasks.
func (s *Server) showMail(c *call) (any, error) {
	var shown struct {
		Route            *route.Result
		Aliases, Senders []string // tables that the caller can change
		Warnings         int
		UnknownUser      bool // an alias would end the rejection
	}
	p := page{"mail", "What happens with mail for …?", &shown}
	usage := s.tableUsage(c)
	for _, t := range usage.state.Tables() {
		if s.checkEditable(c, t.Name) != nil {
			continue
		}
		if purpose := usage.purposeOf(t.Name); purpose.List {
			shown.Aliases = append(shown.Aliases, t.Name)
		} else if purpose.Blocks {
			shown.Senders = append(shown.Senders, t.Name)
		}
	}
	if shown.Warnings = len(s.Status().Warnings); c.field("address") == "" {
		return p, nil
	}
	r, err := s.traceMail(c, route.Mail{To: c.field("address"), From: c.field("from"), Client: c.field("client")})
	if err == nil {
		shown.Route, shown.UnknownUser = &r, r.Outcome == route.Rejected && unknownUser.MatchString(r.Reply)
	}
	return p, err
}

// unknownUser matches Postfix's reply for a recipient that no table has. An unknown sender has the status 5.1.0.
var unknownUser = regexp.MustCompile(`^5\d\d 5\.1\.1 .*: User unknown`)

var stepWords = strings.NewReplacer(
	" check_sender_access", " the list of senders", " check_client_access", " the list of servers",
	" check_helo_access", " the list of server names", " proxy:raft:", " the table ", "postraft does not", "The console does not")

// plainStep takes the commonest of Postfix's names out of a sentence of a route.
func plainStep(text string) string {
	if rest, ok := strings.CutPrefix(text, "proxy:raft:"); ok {
		text = "The table " + rest
	}
	return stepWords.Replace(text)
}

// toneOf returns the class in style.css for an outcome. An accepted mail may still reach nobody.
func toneOf(r *route.Result) string {
	fails := func(to route.Recipient) bool { return noDelivery.MatchString(to.Transport) }
	switch {
	case r.Outcome == route.Unknown:
		return ""
	case r.Outcome == route.Rejected:
		return "bad"
	case r.Outcome == route.Deferred, len(r.Recipients) == 0, slices.ContainsFunc(r.Recipients, fails):
		return "warn"
	}
	return "good"
}

var noDelivery = regexp.MustCompile(`^(error|retry|discard):`)
